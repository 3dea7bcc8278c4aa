// SPDX-License-Identifier: Apache-2.0
// The users of main.cpp's Redlock. Each returns true if all its calls succeed.
#pragma once

#include <redlock/fwd.hpp>

bool use_in_face(redlock::Redlock& locks);
[[gnu::visibility("default")]] bool use_in_plugin(redlock::Redlock& locks);
[[gnu::visibility("default")]] bool destroy_in_plugin(redlock::Redlock&& locks);
