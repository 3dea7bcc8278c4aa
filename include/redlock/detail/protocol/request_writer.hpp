// SPDX-License-Identifier: Apache-2.0
// Encodes one request in RESP.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Counts the arguments, and remembers which are secret.
class RequestWriter {
   public:
    RequestWriter() { bytes_.append(std::array<char, header_room>{}); }

    /// Begins another request, and keeps the memory.
    void clear() {
        bytes_.truncate(header_room);
        count_ = 0;
        secrets_ = {};
    }

    [[gnu::noinline]] RequestWriter& arg(std::string_view text) {
        begin_argument(text.size());
        bytes_.append(text);
        bytes_.append(line_end);
        return *this;
    }

    RequestWriter& arg(std::int64_t number) { return arg(Part{number}.text()); }

    RequestWriter& arg(std::chrono::milliseconds duration) { return arg(std::int64_t{duration.count()}); }

    /// Writes a key, a token or a waiter's name, which no message may show (R31).
    RequestWriter& secret(std::string_view text) {
        note_secret();
        return arg(text);
    }

    /// Writes each resource's companion_key(), unless the suffix is empty.
    [[gnu::noinline]] void companion_keys(const LockSpec& spec, std::string_view suffix) {
        if (suffix.empty()) return;
        for (const std::string& resource : spec.resources) {
            const auto pieces = companion_key(resource, suffix);
            note_secret();
            begin_argument(pieces[0].size() + pieces[1].size() + pieces[2].size() + pieces[3].size());
            for (const std::string_view piece : pieces) bytes_.append(piece);
            bytes_.append(line_end);
        }
    }

    /// Prepends the number of arguments, and returns the request.
    std::string_view finish() noexcept {
        start_ = header_room;
        bytes_[--start_] = '\n';
        bytes_[--start_] = '\r';
        for (std::uint32_t rest = count_; rest != 0; rest /= 10)
            bytes_[--start_] = static_cast<char>('0' + rest % 10);
        bytes_[--start_] = '*';
        return bytes();
    }

    /// Requires finish().
    [[nodiscard]] std::string_view bytes() const noexcept {
        return {bytes_.begin() + start_, bytes_.size() - start_};
    }

    [[nodiscard]] bool is_secret(std::size_t argument) const noexcept {
        return std::ranges::any_of(secrets_,
                                   [=](Run run) { return run.begin <= argument && argument < run.end; });
    }

   private:
    /// The arguments from `begin` to before `end`.
    struct Run {
        std::uint32_t begin = 0;
        std::uint32_t end = 0;
    };

    static constexpr std::array<char, 2> line_end{'\r', '\n'};
    static constexpr std::uint32_t header_room = 12;  // for nine digits

    /// A request has at most two runs of secrets. Any further secret would just lengthen the second run.
    void note_secret() noexcept {
        Run& run = secrets_[secrets_[0].end == 0 || secrets_[0].end == count_ ? 0 : 1];
        if (run.end == 0) run.begin = count_;
        run.end = count_ + 1;
    }

    void begin_argument(std::size_t size) {
        constexpr std::size_t two_digits_max = 99;
        ++count_;
        if (size <= two_digits_max) {  // nearly always, and several times as fast
            const char tens = static_cast<char>('0' + size / 10);
            const char ones = static_cast<char>('0' + size % 10);
            if (size < 10) return bytes_.append(std::array{'$', ones, '\r', '\n'});
            return bytes_.append(std::array{'$', tens, ones, '\r', '\n'});
        }
        bytes_.push_back('$');
        bytes_.append(Part{size}.text());
        bytes_.append(line_end);
    }

    std::uint32_t start_ = header_room;
    std::uint32_t count_ = 0;
    std::array<Run, 2> secrets_{};
    SmallVector<char, 328> bytes_;  ///< enough for one resource with a name of 40 bytes
};

}}}  // namespace redlock::detail
