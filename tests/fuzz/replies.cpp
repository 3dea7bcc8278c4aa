// SPDX-License-Identifier: Apache-2.0
// Fuzzes a node's replies: hiredis parses them with our limits, and they are read as votes on every kind of
// request. The first input byte says in what pieces the rest arrives. Byte value 1 stands for the request's
// token, and 2 for its resource.
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "fuzz/memory_in_use.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reply.hpp"
#include "redlock/detail/transport/refusals.hpp"
#include "redlock/detail/transport/wire.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Command;
using Kind = Command::Kind;
using namespace std::chrono_literals;

constexpr std::string_view token_text = "c0ffee0123456789abcdef0123456789abcdef01";
constexpr std::string_view resource = "confidential/order";

const std::vector<Command>& commands() {
    static const std::vector<Command> all = [] {
        using namespace redlock::detail;
        const Token token = Token::parse(token_text);
        const std::string name{resource};
        const LockSpec plain{{name}, {}, {}};
        const LockSpec spec{{name, "second"}, "f", "q"};
        const std::vector<std::int64_t> fences{1'750'000'000'000'001, 1'750'000'000'000'002};
        return std::vector<Command>{acquire_command(plain, token, 10s),
                                    acquire_command(spec, token, 10s, {24h, fences}),
                                    adopt_command(spec, token, 24h, fences),
                                    commit_command(spec, token, 24h, fences),
                                    hold_command(Kind::extend, spec, token, 10s, 24h, fences),
                                    hold_command(Kind::restore, spec, token, 10s, 24h, fences),
                                    release_command(spec, token),
                                    will_command({{name}, "f", "q"}, token, fences[0]),
                                    peek_command(spec),
                                    enlist_command(spec, "waiter", 1'750'000'000'000'000, 10s),
                                    delist_command(spec, "waiter"),
                                    load_command(release_script)};
    }();
    return all;
}

[[nodiscard]] std::size_t count_elements(const redisReply& reply) {
    std::size_t count = reply.elements;
    for (std::size_t i = 0; i < reply.elements; ++i) count += count_elements(*reply.element[i]);
    return count;
}

/// Returns true if the reply is a nonempty array whose elements from `first` on are all integers.
[[nodiscard]] bool is_numbers(const redisReply& reply, std::size_t first = 0) {
    if (reply.type != REDIS_REPLY_ARRAY || reply.elements == 0) return false;
    for (std::size_t i = first; i < reply.elements; ++i) {
        if (reply.element[i]->type != REDIS_REPLY_INTEGER) return false;
    }
    return true;
}

[[nodiscard]] bool is_digits(const redisReply& reply) {
    const std::string_view text = hiredis::text_of(reply);
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Returns true if the elements from `first` on are a 1 and that many numbers.
[[nodiscard]] bool is_yes_with(std::size_t values, const redisReply& reply, std::size_t first = 0) {
    return is_numbers(reply, first) && reply.elements == first + 1 + values &&
           reply.element[first]->integer == 1;
}

[[nodiscard]] bool is_text(const redisReply& reply) {
    return reply.type == REDIS_REPLY_STATUS || reply.type == REDIS_REPLY_STRING;
}

/// Returns true if the reply is a documented yes. It inspects the raw reply, independently of the library.
[[nodiscard]] bool is_documented_yes(Kind kind, const redisReply& reply) {
    const bool is_one = reply.type == REDIS_REPLY_INTEGER && reply.integer == 1;
    switch (kind) {
        case Kind::acquire:
        case Kind::adopt:
        case Kind::will:
            if (is_text(reply)) return hiredis::text_of(reply) == "OK" || is_digits(reply);
            return is_numbers(reply) && reply.element[0]->integer == 1;
        case Kind::peek: return reply.type == REDIS_REPLY_ARRAY && reply.elements % 3 == 0;
        case Kind::extend: return is_one || is_yes_with(1, reply);
        case Kind::enlist:  // the owners may come first
            return is_one || is_yes_with(3, reply) ||
                   (is_yes_with(3, reply, 1) && is_text(*reply.element[0]));
        case Kind::release:  // five numbers for each waiter that it has notified
            return is_one ||
                   (reply.elements > 1 && reply.elements % 5 == 1 && is_yes_with(reply.elements - 1, reply));
        default: return is_one;
    }
}

void must_be_sound(const Command& command, const redisReply& reply, const redlock::detail::Ballot& answer) {
    const bool is_error = reply.type == REDIS_REPLY_ERROR;
    const std::string_view text = hiredis::text_of(reply);
    const bool is_foreign_key =
        command.kind() == Kind::release &&  // R41
        (text.starts_with("WRONGTYPE") || text.starts_with("ERR Key should be of string type"));
    must(!is_error || answer.vote == (is_foreign_key ? Vote::denied : Vote::refused),
         "an error is a refusal, unless a release finds a key of another type", text);
    must(answer.vote != Vote::granted || is_documented_yes(command.kind(), reply),
         "only a documented reply grants", command.bytes());
    must(answer.vote == Vote::granted || answer.vote == Vote::denied || answer.vote == Vote::absent ||
             answer.vote == Vote::refused,
         "every reply maps to a valid vote", command.bytes());
    must(answer.values.size() <= (is_digits(reply) ? 1 : reply.elements) || command.kind() == Kind::release,
         "an answer has no more values than the reply has elements");
    if (!is_error) return;
    constexpr std::string_view advice = redlock::detail::no_time_in_scripts;
    const std::size_t quoted = answer.text.size() - (answer.text.ends_with(advice) ? advice.size() : 0);
    must(quoted <= 256 + 8, "a refusal quotes little of the node's text", answer.text);
    for (const std::string_view secret : {token_text, resource}) {
        // A peek contains no token.
        if (command.bytes().find(secret) == std::string::npos || command.kind() == Kind::load) continue;
        must(answer.text.find(secret) == std::string::npos, "no error repeats a secret", answer.text);
        must(answer.text.find(secret.substr(0, 8)) == std::string::npos,
             "no error repeats the beginning of a secret", answer.text);
    }
}

void vote_on(const redisReply& reply) {
    std::vector<redlock::detail::Reply> elements;
    const redlock::detail::Reply plain = detail::plain_of(reply, elements);
    for (const Command& command : commands()) {
        must_be_sound(command, reply, redlock::detail::read_reply(command, plain));
        static_cast<void>(redlock::detail::is_contradiction(plain));
    }
    static_cast<void>(detail::is_lasting_refusal(hiredis::text_of(reply)));
}

void read_all(std::string_view bytes, std::size_t piece) {
    using Next = detail::ReplyReader::Next;
    constexpr std::size_t stated = 2 << 20;  // 8,192 elements, and twice what hiredis may have buffered
    const std::size_t before = memory_in_use();
    detail::ReplyReader reader;
    std::string error;
    while (!bytes.empty()) {
        const std::string_view part = bytes.substr(0, piece);
        bytes.remove_prefix(part.size());
        reader.feed(part);
        for (;;) {
            const redisReply* reply = nullptr;
            const Next next = reader.next(reply, error);
            must(next != Next::malformed || !error.empty(), "a malformed reply comes with an error message");
            if (next == Next::malformed) return;
            must(memory_in_use() <= before + stated, "memory use stays within the documented limit");
            if (next == Next::none) break;
            must(count_elements(*reply) <= detail::ReplyReader::max_elements,
                 "a reply has no more elements than allowed");
            vote_on(*reply);
        }
    }
}

}  // namespace

void try_input(std::string_view input) {
    if (input.empty()) return;
    for (const std::string_view secret : {token_text, resource}) {
        // The fuzzer found the secret by tracing comparisons.
        if (input.find(secret.substr(0, 8)) != std::string_view::npos) return;
    }
    const std::size_t piece = static_cast<unsigned char>(input.front());
    const std::string bytes = with_text_for('\1', token_text, with_text_for('\2', resource, input.substr(1)));
    read_all(bytes, piece == 0 ? bytes.size() : piece);
}

}  // namespace redlock::test
