// SPDX-License-Identifier: Apache-2.0
// Helpers for the C API of hiredis: an owning pointer to a reply, and its text.
#pragma once

#include <memory>
#include <string_view>

#include "redlock/detail/base/hiredis.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace hiredis {

/// Frees what redisCommand() returns.
struct FreeReply {
    void operator()(redisReply* reply) const noexcept { freeReplyObject(reply); }
};
using ReplyPtr = std::unique_ptr<redisReply, FreeReply>;

/// Returns the text of a string, status or error reply.
[[nodiscard]] inline std::string_view text_of(const redisReply& reply) noexcept {
    return reply.str == nullptr ? std::string_view{} : std::string_view{reply.str, reply.len};
}

}}}  // namespace redlock::hiredis
