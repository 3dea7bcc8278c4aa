// SPDX-License-Identifier: Apache-2.0
// Remembers the commands that a node refuses, so that not every login sends them again.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "redlock/detail/hiredis/system.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

[[nodiscard]] inline bool begins_with_any(std::string_view text,
                                          std::initializer_list<std::string_view> codes) noexcept {
    for (const std::string_view code : codes) {
        if (text.starts_with(code) && (text.size() == code.size() || text[code.size()] == ' ')) return true;
    }
    return false;
}

/// Returns true for an error that means "not allowed" or "unknown", and so will recur. Other codes (BUSY,
/// LOADING, MASTERDOWN) describe a passing state of the server. Proxies leave the code out.
[[nodiscard]] inline bool is_lasting_refusal(std::string_view text) noexcept {
    if (begins_with_any(text, {"NOPERM", "ERR"})) return true;
    for (const char character : text.substr(0, text.find(' '))) {
        if (character < 'A' || character > 'Z') return true;
    }
    return false;
}

/// Returns true if an error is about permissions, or about what the server or a proxy supports. Other errors
/// may be transient even if their code is ERR: too many clients, or a proxy that cannot reach its server.
[[nodiscard]] inline bool is_about_rights(std::string_view text) noexcept {
    constexpr std::array<std::string_view, 9> phrases{"unknown",       "Unknown",       "unsupported",
                                                      "not supported", "not allowed",   "not permitted",
                                                      "disabled",      "no permission", "invalid request"};
    if (!is_lasting_refusal(text) || text.find("max number of clients") != std::string_view::npos)
        return false;
    return text.starts_with("NOPERM") ||
           std::any_of(phrases.begin(), phrases.end(),
                       [=](std::string_view phrase) { return text.find(phrase) != std::string_view::npos; });
}

/// Shared by all connections of a node.
class Refusals {
   public:
    enum class Question : std::uint8_t { info, id, set_name, kill, load, by_name, scripts, subscribe, mark };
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

}}}  // namespace redlock::hiredis
