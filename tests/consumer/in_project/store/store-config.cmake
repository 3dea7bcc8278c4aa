# SPDX-License-Identifier: Apache-2.0
include(CMakeFindDependencyMacro)
find_dependency(redlock COMPONENTS compiled)
include("${CMAKE_CURRENT_LIST_DIR}/store-targets.cmake")
