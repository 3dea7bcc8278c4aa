// SPDX-License-Identifier: Apache-2.0
// Hands locks over to other processes, through one file each in a directory. A process claims a file by
// renaming it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <system_error>

#include "chaos/settings.hpp"
#include "redlock/redlock.hpp"

namespace redlock::chaos {

class Mailbox {
   public:
    // The supervisor sends the tokens of killed clients under this number.
    static constexpr std::size_t the_dead = client_count;

    struct Letter {
        Handoff handoff;
        bool is_of_the_dead = false;
    };

    Mailbox(const std::string& directory, std::size_t client)
        : directory_{directory + "/handoffs"}, sender_{std::to_string(client)} {}

    void send(const Handoff& handoff, std::size_t worker, std::uint64_t number) const {
        const auto name = sender_ + "." + std::to_string(worker) + "." + std::to_string(number);
        std::ofstream file{directory_ / ("part." + name)};
        if (!(file << handoff.str()).flush()) throw CannotRun{"cannot write a hand-over: is the disk full?"};
        std::filesystem::rename(directory_ / ("part." + name), directory_ / ("from." + name));
    }

    // Returns a handoff that another client has sent, if there is one.
    [[nodiscard]] std::optional<Letter> receive(std::size_t worker) const {
        for (const auto& entry : std::filesystem::directory_iterator{directory_}) {
            const std::string name = entry.path().filename();
            if (!name.starts_with("from.") || name.starts_with("from." + sender_ + ".")) continue;
            const std::filesystem::path mine = directory_ / ("taken." + std::to_string(worker));
            std::error_code taken_by_another;
            std::filesystem::rename(entry.path(), mine, taken_by_another);
            if (taken_by_another) continue;
            std::ifstream file{mine};
            return Letter{Handoff::parse(std::string{std::istreambuf_iterator<char>{file}, {}}),
                          name.starts_with("from." + std::to_string(the_dead) + ".")};
        }
        return std::nullopt;
    }

   private:
    std::filesystem::path directory_;
    std::string sender_;
};

}  // namespace redlock::chaos
