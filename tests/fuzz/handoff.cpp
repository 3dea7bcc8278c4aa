// SPDX-License-Identifier: Apache-2.0
// Fuzzes Handoff::parse with arbitrary text, and with the text of a Handoff that is built from the input.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include "fuzz/fuzz.hpp"
#include "redlock/handoff.hpp"

namespace redlock::test {
namespace {

constexpr std::size_t huge = std::size_t{1} << 18U;

/// Expands an input such as "12*text" by repeating the text after the '*', in this case 2^12 times.
[[nodiscard]] std::string expanded(std::string_view input) {
    const std::size_t mark = input.find('*');
    if (mark == 0 || mark > 2 || input.find_first_not_of("0123456789") != mark) return std::string{input};
    const std::string_view piece = input.substr(mark + 1);
    const std::size_t power = static_cast<std::size_t>(std::stoul(std::string{input.substr(0, mark)}));
    std::string whole;
    for (std::size_t i = 0; i < (std::size_t{1} << std::min<std::size_t>(power, 20)); ++i) {
        if (whole.size() + piece.size() > huge) break;
        whole.append(piece);
    }
    return whole;
}

[[nodiscard]] std::optional<Handoff> read(std::string_view text) {
    try {
        return Handoff::parse(text);
    } catch (const std::invalid_argument& error) {
        // Anyone who knows the token can unlock, and the rejected text may contain a token.
        const std::string_view why = error.what();
        constexpr std::array<std::string_view, 3> reasons{
            "redlock: this is not the text of a Handoff",
            "redlock: this is the text of an empty Handoff: the lock was no longer held",
            "redlock: a token must be 1 to 128 printable characters without spaces"};
        must(std::find(reasons.begin(), reasons.end(), why) != reasons.end(),
             "an error does not echo the input", why);
        return std::nullopt;
    }
}

void must_be_sound(const Handoff& handoff, std::string_view text) {
    const std::string own = handoff.str();
    must(own == text || own + "\n" == text || own + "\r\n" == text, "str() reproduces the parsed text", text);
    must(static_cast<bool>(handoff), "a parsed Handoff is not empty", text);
    must(!handoff.token.str().empty(), "a parsed Handoff has a token", text);
    must(handoff.remaining.count() >= 0, "the remaining validity is not negative", text);
    const auto& fences = handoff.fencing_tokens;
    must(fences.empty() || fences.size() == handoff.resources.size(),
         "there is one fencing token per resource, or none at all", text);
    for (const std::uint64_t fence : fences) {
        must(fence > 0 && fence <= fencing_token_max, "a fencing token is in its range", text);
    }
    for (const std::string& name : handoff.resources) must(!name.empty(), "a resource has a name", text);
}

/// Builds a Handoff as detach() would. The input bytes give the lengths and contents of the names.
[[nodiscard]] Handoff made_of(std::string_view input) {
    Handoff handoff;
    std::array<unsigned char, Token::byte_count> random{};
    std::copy_n(input.begin(), std::min(input.size(), random.size()), random.begin());
    handoff.token = Token{random};
    handoff.remaining = std::chrono::milliseconds{input.size() * 1000 + random[0]};
    const bool is_fenced = random[1] % 2 == 0;
    do {
        const std::size_t size = input.empty() ? 0 : static_cast<unsigned char>(input.front()) % 32U;
        handoff.resources.emplace_back("r");
        handoff.resources.back().append(input.substr(0, size));
        if (is_fenced) handoff.fencing_tokens.push_back(fencing_token_max - handoff.resources.size() + 1);
        input.remove_prefix(std::min(size + 1, input.size()));
    } while (!input.empty());
    return handoff;
}

}  // namespace

void try_input(std::string_view input) {
    const std::string text = expanded(input);
    if (const auto handoff = read(text)) must_be_sound(*handoff, text);

    const Handoff made = made_of(input);
    const auto again = read(made.str());
    must(again.has_value(), "the output of str() can be parsed", made.str());
    must_be_sound(*again, made.str());
    must(again->resources == made.resources && again->token == made.token &&
             again->fencing_tokens == made.fencing_tokens && again->remaining == made.remaining,
         "parsing the output of str() gives the same Handoff", made.str());
}

}  // namespace redlock::test
