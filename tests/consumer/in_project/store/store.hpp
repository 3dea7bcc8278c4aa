// SPDX-License-Identifier: Apache-2.0
// A library whose users see nothing of redlock.
#pragma once

/// Returns true if threads that share a Redlock for this node get the same lock, one after the other.
bool take_turns(const char* node);
