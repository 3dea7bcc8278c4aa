// SPDX-License-Identifier: Apache-2.0
// Defines BasicRedlock, BasicLock and BasicMutex for a custom Transport or Clock. Needed only with the
// compiled library; header-only programs get the definitions anyway.
#pragma once

#include "redlock/async.hpp"
#include "redlock/mutex.hpp"
#include "redlock/observer.hpp"
#include "redlock/redlock.hpp"

#include "redlock/detail/api/async.hpp"
#include "redlock/detail/api/binding.hpp"
#include "redlock/detail/api/lock.hpp"
#include "redlock/detail/api/mutex.hpp"
#include "redlock/detail/api/redlock.hpp"
