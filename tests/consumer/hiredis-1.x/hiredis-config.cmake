# SPDX-License-Identifier: Apache-2.0
# Imitates the CMake package of hiredis 1.x: it defines hiredis::hiredis on top of the system's hiredis, whatever
# version that is.
find_path(consumer_hiredis_include hiredis/hiredis.h REQUIRED)
find_library(consumer_hiredis_library hiredis REQUIRED)
add_library(hiredis::hiredis UNKNOWN IMPORTED)
set_target_properties(
  hiredis::hiredis PROPERTIES IMPORTED_LOCATION "${consumer_hiredis_library}"
                              INTERFACE_INCLUDE_DIRECTORIES "${consumer_hiredis_include}")
