// SPDX-License-Identifier: Apache-2.0
// The server's side of RESP: reads requests and writes replies.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct ModelReply {
    using Kind = Reply::Kind;
    Kind kind = Kind::nil;
    std::int64_t integer = 0;
    std::string text{};
    std::vector<std::int64_t> elements{};
    bool are_texts = false;             ///< the elements are sent as strings
    bool has_text = false;              ///< the array starts with `text`
    bool is_status = false;             ///< the text is sent as a status
    std::vector<ModelReply> members{};  ///< the elements of the reply to a bundle

    [[nodiscard]] static ModelReply ok() { return {.kind = Kind::text, .text = "OK", .is_status = true}; }
    [[nodiscard]] static ModelReply number(std::int64_t value) { return {Kind::integer, value, {}, {}}; }
    [[nodiscard]] static ModelReply words(std::string value) { return {Kind::text, 0, std::move(value), {}}; }
    [[nodiscard]] static ModelReply error(std::string value) {
        return {Kind::error, 0, std::move(value), {}};
    }
    [[nodiscard]] static ModelReply wrong_type() {
        return error("WRONGTYPE Operation against a key holding the wrong kind of value");
    }
    [[nodiscard]] static ModelReply numbers(std::vector<std::int64_t> values) {
        return {Kind::array, 0, {}, std::move(values)};
    }
    [[nodiscard]] static ModelReply foreign() { return error("FOREIGN it is not one of ours"); }
    [[nodiscard]] static ModelReply wrong_arguments() {
        return error("ERR wrong number of arguments for the script");
    }
    /// Returns the error for a request that Redis supports, but the model does not.
    [[nodiscard]] static ModelReply unsupported(std::string_view what) {
        return error(std::string{"ERR a redlock::testing node does not support "}.append(what));
    }

    /// Adds one resource's notified waiters to the reply of a release. The first turns the reply 1 into [1].
    void add_notified(std::size_t resource, const std::vector<std::int64_t>& waiters) {
        constexpr std::size_t most = 500;
        if (kind != Kind::array && !waiters.empty()) *this = numbers({1});
        for (std::size_t i = 0; i < waiters.size() && elements.size() <= most; ++i) {
            elements.push_back(waiters[i]);
            if (i % 4 == 3) elements.push_back(static_cast<std::int64_t>(resource) + 1);
        }
    }

    /// Adds the reason why one resource cannot be restored. The reply keeps only one reason: the largest
    /// counter, or else the first key that another client holds.
    void add_obstacle(const ModelReply& other) {
        const bool is_counter = other.elements[0] == -1;
        if (kind != Kind::array || (is_counter && (elements[0] != -1 || elements[1] < other.elements[1])))
            *this = other;
    }
};

[[nodiscard]] inline std::string resp_of_bulk(std::string_view text) {
    return std::string{"$"}.append(std::to_string(text.size())).append("\r\n").append(text).append("\r\n");
}
[[nodiscard]] inline std::string resp_of_error(std::string_view text) {
    return std::string{"-"}.append(text).append("\r\n");
}
[[nodiscard]] inline std::string resp_of_number(std::int64_t number) {
    return std::string{":"}.append(std::to_string(number)).append("\r\n");
}
[[nodiscard]] inline std::string resp_of_list(std::initializer_list<std::string_view> words) {
    std::string bytes = "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string_view word : words) bytes += resp_of_bulk(word);
    return bytes;
}
[[nodiscard]] inline std::string resp_of(const ModelReply& reply) {
    using Kind = ModelReply::Kind;
    switch (reply.kind) {
        case Kind::integer: return resp_of_number(reply.integer);
        case Kind::error: return resp_of_error(reply.text);
        case Kind::text: return reply.is_status ? "+" + reply.text + "\r\n" : resp_of_bulk(reply.text);
        case Kind::array: {
            const std::size_t size = reply.elements.size() + reply.members.size() + (reply.has_text ? 1 : 0);
            std::string bytes = "*" + std::to_string(size) + "\r\n";
            if (reply.has_text) bytes += resp_of_bulk(reply.text);
            for (const ModelReply& member : reply.members) bytes += resp_of(member);
            for (const std::int64_t element : reply.elements) {
                bytes += reply.are_texts ? resp_of_bulk(std::to_string(element)) : resp_of_number(element);
            }
            return bytes;
        }
        default: return "$-1\r\n";
    }
}

/// Takes the next request from a RESP stream. Returns false if there is no complete request.
inline bool take_request(std::string_view& stream, std::vector<std::string_view>& words) {
    std::string_view rest = stream;
    const auto header = [&rest](char kind) -> std::int64_t {
        const std::size_t end = rest.find("\r\n");
        if (end == std::string_view::npos || rest.front() != kind) return -1;
        std::int64_t value = -1;
        std::from_chars(rest.data() + 1, rest.data() + end, value);
        rest.remove_prefix(end + 2);
        return value;
    };
    if (rest.empty()) return false;
    const std::int64_t count = header('*');
    words.clear();
    for (std::int64_t i = 0; i < count; ++i) {
        const auto size = static_cast<std::size_t>(rest.empty() ? -1 : header('$'));
        if (size > rest.size() || rest.size() - size < 2) return false;
        words.push_back(rest.substr(0, size));
        rest.remove_prefix(size + 2);
    }
    stream = rest;
    return count > 0;
}

}}}  // namespace redlock::detail
