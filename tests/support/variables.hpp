// SPDX-License-Identifier: Apache-2.0
// Sets variables of the environment for one scope.
#pragma once

#include <cstdlib>
#include <map>
#include <string>
#include <utility>

namespace redlock::test {

// Create it before the Redlocks: no thread may read the environment while it changes.
class Variables {
   public:
    explicit Variables(std::map<std::string, std::string> values) : values_{std::move(values)} {
        for (const auto& [name, value] : values_) ::setenv(name.c_str(), value.c_str(), 1);
    }
    Variables(const Variables&) = delete;
    Variables& operator=(const Variables&) = delete;
    ~Variables() {
        for (const auto& [name, value] : values_) ::unsetenv(name.c_str());
    }

   private:
    std::map<std::string, std::string> values_;
};

}  // namespace redlock::test
