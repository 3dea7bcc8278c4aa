// SPDX-License-Identifier: Apache-2.0
// Paths of the files that tests read. They have their own object file, so that the other objects are
// identical in every checkout and ccache can reuse them.
#pragma once

#include <filesystem>

namespace redlock::test {

[[nodiscard]] std::filesystem::path project_folder();
/// Returns the library to preload that gives a server its own wall clock.
[[nodiscard]] std::filesystem::path clock_shim();
/// Returns the library to preload that lets set_fsync_delay() slow down a server's disk.
[[nodiscard]] std::filesystem::path disk_shim();

}  // namespace redlock::test
