// SPDX-License-Identifier: Apache-2.0
// What a node has refused for good, and is not asked again with every connection.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "redlock/hiredis/system.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

[[nodiscard]] inline bool begins_with_any(std::string_view text,
                                          std::initializer_list<std::string_view> codes) noexcept {
    for (const std::string_view code : codes) {
        if (text.starts_with(code) && (text.size() == code.size() || text[code.size()] == ' ')) return true;
    }
    return false;
}

/// An error that says "you may not" or "I do not know that", and will say so again. Any other code (BUSY,
/// LOADING, MASTERDOWN) is about the state of the server and is no answer. Proxies leave the code out.
[[nodiscard]] inline bool is_lasting_refusal(std::string_view text) noexcept {
    if (begins_with_any(text, {"NOPERM", "ERR"})) return true;
    for (const char character : text.substr(0, text.find(' '))) {
        if (character < 'A' || character > 'Z') return true;
    }
    return false;
}

/// Whether an error is about rights or about what the server or a proxy can do at all. Other errors may pass,
/// also those with the code ERR: too many clients, a proxy that does not reach its server.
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
    enum class Question : std::uint8_t { info, id, set_name, kill, load, by_name, scripts, subscribe };
    static constexpr std::size_t question_count = 8;

    /// A node that was given a right is asked again after this time, or when its server process is another.
    static constexpr std::chrono::minutes retry_after{10};

    [[nodiscard]] bool forbid(Question question, SteadyTime now) const noexcept {
        return now < until(question);
    }
    [[nodiscard]] SteadyTime until(Question question) const noexcept { return until_[index_of(question)]; }

    void note(Question question, SteadyTime now) noexcept { until_[index_of(question)] = now + retry_after; }

    /// A server process has said which it is. What another has refused does not hold for it.
    void on_server(const std::string& run_id) {
        if (run_id.empty() || run_id == run_id_) return;
        if (!run_id_.empty()) forget();
        run_id_ = run_id;
    }

    /// Whoever logs in. What another user was refused does not hold for this one.
    void on_user(const std::string& user) {
        if (user == user_) return;
        forget();
        user_ = user;
    }

    /// Another server has taken the place, or may have.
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
