// SPDX-License-Identifier: Apache-2.0
// Helpers that let a protected resource reject late holders by their fencing token.
//
// A holder may be paused until its lock has expired, and write afterwards. No lock can prevent that, but the
// resource can, if every write carries a fencing token and the resource remembers the largest one it has
// seen. The check and the write must be one atomic step, and the remembered token must be durable. This check
// is called a *fence*, and a token that it refuses is *late*, or *stale*.
//
// If you read before you write, pass the fence before the read too. Otherwise a late holder can still write
// between your read and your write, and you would overwrite its update.
//
// For readers, a resource also remembers the largest token that wrote. It refuses a read below that token,
// and a write below the largest token that read or wrote.
#pragma once

#include "redlock/fence_guard.hpp"
#include "redlock/fence_mysql.hpp"
#include "redlock/fence_postgres.hpp"
#include "redlock/fence_redis.hpp"
