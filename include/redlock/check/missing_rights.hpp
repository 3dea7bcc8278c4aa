// SPDX-License-Identifier: Apache-2.0
// What a user lacks on a node, how bad that is, and what permits it.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/check/questions.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

class MissingRights {
   public:
    /// `loss`: what is so without it.
    void lacks(std::string_view right, Denial denial, Severity severity, std::string_view loss) {
        if (denial == Denial::none || denial == Denial::key) return;
        worst_ = std::max(worst_, severity);
        add(losses_, std::string{loss});
        if (denial == Denial::unknown_command) return add(unknown_, std::string{right});
        const bool is_channel = denial == Denial::channel;
        add(missing_, is_channel ? "the channels redlock:*" : std::string{right});
        add(grants_, is_channel ? "&redlock:*" : joined({"+", right}));
    }
    void lacks_key(const std::string& key) {
        worst_ = Severity::error;
        lacks_keys_ = true;
        add(losses_, "this resource is not locked there");
        add(missing_, joined({"the key ", in_quotes(key)}));
        add(grants_, joined({"~", pattern_of(key)}));
    }

    [[nodiscard]] bool empty() const noexcept { return losses_.empty(); }
    [[nodiscard]] Severity worst() const noexcept { return worst_; }
    [[nodiscard]] std::string what() const {
        return both(missing_.empty() ? "" : joined({"the user has no rights to ", list_of(missing_, ", ")}),
                    unknown_.empty() ? "" : joined({"it does not know ", list_of(unknown_, ", ")}));
    }
    [[nodiscard]] std::string why() const { return joined({"as it is, ", list_of(losses_, "; ")}); }
    [[nodiscard]] std::string remedy() const {
        const std::string_view patterns = "; for all names of a kind by patterns, as ~orders/* ~{orders/*";
        return both(grants_.empty()
                        ? ""
                        : joined({"ACL SETUSER <user> ", list_of(grants_, " "), lacks_keys_ ? patterns : ""}),
                    unknown_.empty() ? "" : "do not rename or disable these commands");
    }

   private:
    static void add(std::vector<std::string>& list, std::string word) {
        if (std::find(list.begin(), list.end(), word) == list.end()) list.push_back(std::move(word));
    }

    [[nodiscard]] static std::string list_of(const std::vector<std::string>& words,
                                             std::string_view separator) {
        std::string list;
        for (const std::string& word : words) list.append(list.empty() ? "" : separator).append(word);
        return list;
    }

    [[nodiscard]] static std::string both(const std::string& one, const std::string& other) {
        return joined({one, one.empty() || other.empty() ? "" : "; ", other});
    }

    /// That matches this key, and can be typed. A blank would end the rule, and what follows might be one of
    /// its own.
    [[nodiscard]] static std::string pattern_of(std::string_view key) {
        std::string pattern;
        for (const char letter : key) {
            if (letter <= ' ' || letter > '~' || letter == '\'' || letter == '"') {
                pattern.push_back('?');
                continue;
            }
            if (std::string_view{"*?[]\\"}.find(letter) != std::string_view::npos) pattern.push_back('\\');
            pattern.push_back(letter);
        }
        return pattern;
    }

    Severity worst_ = Severity::note;
    bool lacks_keys_ = false;
    std::vector<std::string> missing_{};
    std::vector<std::string> unknown_{};  ///< commands that the server does not know
    std::vector<std::string> grants_{};
    std::vector<std::string> losses_{};
};

}}}  // namespace redlock::detail
