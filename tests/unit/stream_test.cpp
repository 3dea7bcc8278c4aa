// SPDX-License-Identifier: Apache-2.0
// A stream's fault gets its cause from the errno, at whichever stage the stream fails.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/transport/stream.hpp"

namespace redlock::detail {
namespace {

class FailingBytes final : public ByteStream {
   public:
    FailingBytes(int number, std::string at_start) : number_{number}, at_start_{std::move(at_start)} {}

    [[nodiscard]] const std::string& error() const noexcept override { return at_start_; }
    [[nodiscard]] int fd() const noexcept override { return -1; }
    [[nodiscard]] int connect_error() override { return number_; }
    [[nodiscard]] std::ptrdiff_t send(std::string_view /*bytes*/) override { return -1; }
    [[nodiscard]] Received receive(std::span<char> /*buffer*/) override {
        return {Received::Kind::end, 0, number_};
    }
    [[nodiscard]] bool has_news() const noexcept override { return true; }
    void abandon() const noexcept override {}

   private:
    int number_;
    std::string at_start_;
};

TEST(StreamFault, R69_has_the_cause_of_its_errno_whatever_the_text_says) {
    for (const auto& [number, cause] :
         {std::pair{EHOSTUNREACH, Cause::no_route}, std::pair{ENETUNREACH, Cause::no_route},
          std::pair{EMFILE, Cause::no_descriptors}, std::pair{ECONNREFUSED, Cause::other}}) {
        const Stream unstarted{std::make_unique<FailingBytes>(number, "in the words of hiredis"), nullptr};
        EXPECT_EQ(unstarted.fault().cause, cause) << number;

        Stream connecting{std::make_unique<FailingBytes>(number, ""), nullptr};
        EXPECT_FALSE(connecting.finish_connect());
        EXPECT_EQ(connecting.fault().cause, cause) << number;

        Stream in_use{std::make_unique<FailingBytes>(number, ""), nullptr};
        EXPECT_EQ(in_use.receive(), Received::Kind::end);
        EXPECT_EQ(in_use.fault().cause, cause) << number;
    }
}

}  // namespace
}  // namespace redlock::detail
