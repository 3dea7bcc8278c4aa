// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <redlock/fwd.hpp>

/// Takes one lock twice in the shared library, so it throws redlock::Error.
[[gnu::visibility("default")]] void throw_in_plugin(redlock::Redlock& locks);
