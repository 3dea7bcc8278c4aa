// SPDX-License-Identifier: Apache-2.0
// Remembers the commands that a node refuses, so that not every login sends them again.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "redlock/detail/transport/system.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Shared by all connections of a node.
class Refusals {
   public:
    enum class Question : std::uint8_t {
        info,
        id,
        set_name,
        kill,
        load,
        by_name,
        scripts,
        subscribe,
        config
    };
    static constexpr std::size_t question_count = 9;

    /// A refused command is tried again after this time, or as soon as the server process changes.
    static constexpr std::chrono::minutes retry_after{10};

    [[nodiscard]] bool forbid(Question question, SteadyTime now) const noexcept {
        return now < until(question);
    }
    [[nodiscard]] SteadyTime until(Question question) const noexcept { return until_[index_of(question)]; }

    void note(Question question, SteadyTime now) noexcept { until_[index_of(question)] = now + retry_after; }

    /// Call with the run ID of each login. Forgets the refusals of a different server process.
    void on_server(const std::string& run_id) {
        if (run_id.empty() || run_id == run_id_) return;
        if (!run_id_.empty()) forget();
        run_id_ = run_id;
    }

    /// Call with the user of each login. Forgets the refusals of a different user.
    void on_user(const std::string& user) {
        if (user == user_) return;
        forget();
        user_ = user;
    }

    /// Call if the server may have been replaced.
    void forget() noexcept { until_.fill({}); }

   private:
    [[nodiscard]] static constexpr std::size_t index_of(Question question) noexcept {
        return static_cast<std::size_t>(question);
    }

    std::array<SteadyTime, question_count> until_{};
    std::string run_id_;
    std::string user_;
};

}}}  // namespace redlock::detail
