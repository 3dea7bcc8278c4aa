// SPDX-License-Identifier: Apache-2.0
// The Lua script with which a holder watches its nodes (R64).
#pragma once

#include <string_view>

#include "redlock/detail/protocol/lua.hpp"
#include "redlock/detail/protocol/reader_scripts.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// KEYS: one resource, and its set of readers if it is read. ARGV: token, mode. Returns 1 if the token holds
/// the resource, and 0 otherwise. The script writes nothing, so it costs the node no fsync.
inline constexpr std::string_view watch_text = R"(
return holds(look(1)) and 1 or 0)";
inline constexpr Script watch_script{19, {lua::ask, lua::clock, lua::reading_in, lua::resources, watch_text}};

}}}  // namespace redlock::detail
