// SPDX-License-Identifier: Apache-2.0
#include "support/places.hpp"

namespace redlock::test {

std::filesystem::path project_folder() { return REDLOCK_PROJECT_FOLDER; }
std::filesystem::path clock_shim() { return REDLOCK_CLOCK_SHIM; }
std::filesystem::path disk_shim() { return clock_shim().replace_filename("libredlock_disk_shim.so"); }

}  // namespace redlock::test
