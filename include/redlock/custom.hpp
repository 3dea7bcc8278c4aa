// SPDX-License-Identifier: Apache-2.0
// Defines BasicRedlock, BasicLock and BasicMutex for a custom Transport or Clock. Needed only with the
// compiled library; header-only programs get the definitions anyway.
#pragma once

#include "redlock/async.hpp"
#include "redlock/mutex.hpp"
#include "redlock/redlock.hpp"

#include "redlock/impl/async.hpp"
#include "redlock/impl/check.hpp"
#include "redlock/impl/endpoint.hpp"
#include "redlock/impl/handoff.hpp"
#include "redlock/impl/lock.hpp"
#include "redlock/impl/mutex.hpp"
#include "redlock/impl/options.hpp"
#include "redlock/impl/redlock.hpp"
#include "redlock/impl/result.hpp"
