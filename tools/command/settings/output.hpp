// SPDX-License-Identifier: Apache-2.0
// Writes to the caller's output, which may be a full pipe or a paused terminal.
#pragma once

#include <string>
#include <string_view>

namespace command {

/// Blocks until the text is written, or cannot be.
void write_all(int descriptor, std::string_view rest) noexcept;

/// Writes a line to standard error, in one write. Thread-safe.
void write_message(std::string line);

/// From now on write_message() never blocks, because a thread writes the lines. Afterwards, fork only to
/// exec.
void queue_messages() noexcept;

/// Waits for the queued lines, for as long as somebody reads standard error. Once `is_in_hurry` returns true,
/// it waits for at most another second.
void await_messages(bool (*is_in_hurry)()) noexcept;

}  // namespace command
