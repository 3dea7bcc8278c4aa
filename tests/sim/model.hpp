// SPDX-License-Identifier: Apache-2.0
// The simulators run the same model of Redis as <redlock/testing.hpp>.
#pragma once

#include "redlock/detail/testing/model_redis.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock::sim {

using detail::is_bundle;
using detail::members_of;
using detail::ModelChannels;
using detail::ModelRedis;
using detail::ModelReply;
using detail::ModelStore;
using detail::take_request;

}  // namespace redlock::sim
