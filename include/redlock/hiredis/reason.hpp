// SPDX-License-Identifier: Apache-2.0
// Why there is no connection.
#pragma once

#include <string>

#include "redlock/nodes/transport.hpp"
#include "redlock/result.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// Why something failed, as a vote, as text, and for check().
struct Reason {
    Vote vote = Vote::unreachable;
    std::string text;
    detail::Cause cause = detail::Cause::other;
};

}}}  // namespace redlock::hiredis
