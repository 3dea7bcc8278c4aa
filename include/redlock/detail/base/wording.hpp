// SPDX-License-Identifier: Apache-2.0
// Rewrites a message so that it names what its reader sets, such as a variable, in place of an option.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Replaces phrases. Leaves URIs and text in single quotes unchanged, so put names and paths in quotes.
class Wording {
   public:
    struct Phrase {
        std::string_view ours;  ///< a literal
        std::string theirs;
    };
    using Phrases = std::vector<Phrase>;

    /// The first phrase that matches wins.
    explicit Wording(Phrases phrases) noexcept : phrases_{std::move(phrases)} {}

    [[nodiscard]] std::string of(std::string_view text) const {
        std::string whole;
        while (!text.empty()) {
            const Phrase* const phrase = phrase_at(text);
            const std::size_t length = phrase != nullptr ? phrase->ours.size() : length_to_keep(text);
            whole.append(phrase != nullptr ? std::string_view{phrase->theirs} : text.substr(0, length));
            text.remove_prefix(length);
        }
        return whole;
    }

   private:
    [[nodiscard]] static bool is_in_word(std::string_view text, std::size_t at) noexcept {
        const char c = at < text.size() ? text[at] : ' ';
        return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
    }

    [[nodiscard]] const Phrase* phrase_at(std::string_view text) const noexcept {
        for (const Phrase& phrase : phrases_) {
            if (text.starts_with(phrase.ours) && !is_in_word(text, phrase.ours.size())) return &phrase;
        }
        return nullptr;
    }

    /// Returns the length of the name in single quotes at the front, or else of the first word or separator.
    [[nodiscard]] static std::size_t length_to_keep(std::string_view text) noexcept {
        if (text.starts_with('\'')) {
            for (std::size_t at = 1; at < text.size() && text[at] != '\n'; ++at) {
                if (text[at] == '\'' && !is_in_word(text, at + 1)) return at + 1;
            }
        }
        return std::clamp<std::size_t>(text.find_first_of(" \n\"("), 1, text.size());
    }

    Phrases phrases_;
};

/// Does nothing without a wording.
inline void reword(const Wording* wording, std::string& text) {
    if (wording != nullptr && !text.empty()) text = wording->of(text);
}

}}}  // namespace redlock::detail
