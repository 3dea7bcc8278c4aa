# SPDX-License-Identifier: Apache-2.0
# Finds hiredis and provides the target hiredis::hiredis, whose header is <hiredis/hiredis.h>. Tries these in
# order:
#
#   1. a library target the project already has (hiredis::hiredis, or hiredis from add_subdirectory);
#   2. the CMake config file of hiredis 1.x (also from vcpkg or Conan), unless hiredis_LIBRARY or
#      hiredis_INCLUDE_DIR is set;
#   3. the header and the library, with hints from pkg-config if it is installed. Debian 12 and Ubuntu
#      22.04 ship hiredis 0.14.1, whose HiredisConfig.cmake defines no target, so they take this route.
#
# Sets hiredis_FOUND and, if it is known, hiredis_VERSION.

include("${CMAKE_CURRENT_LIST_DIR}/RedlockHiredis.cmake")
redlock_alias_hiredis()

if(NOT TARGET hiredis::hiredis AND NOT hiredis_LIBRARY AND NOT hiredis_INCLUDE_DIR)
  find_package(hiredis CONFIG QUIET)
endif()

if(TARGET hiredis::hiredis)
  set(hiredis_FOUND TRUE)
  if(NOT hiredis_FIND_QUIETLY)
    message(STATUS "Found hiredis: target hiredis::hiredis ${hiredis_VERSION}")
  endif()
  return()
endif()

find_package(PkgConfig QUIET)
if(PKG_CONFIG_FOUND)
  pkg_check_modules(redlock_pc_hiredis QUIET hiredis)
endif()

# Two versions may be installed, so look for the headers and the library in the same prefix first.
if(hiredis_INCLUDE_DIR)
  find_library(
    hiredis_LIBRARY
    NAMES hiredis
    PATHS "${hiredis_INCLUDE_DIR}/.."
    PATH_SUFFIXES "lib/${CMAKE_LIBRARY_ARCHITECTURE}" lib64 lib
    NO_DEFAULT_PATH)
endif()
find_library(
  hiredis_LIBRARY
  NAMES hiredis
  HINTS ${redlock_pc_hiredis_LIBDIR} ${redlock_pc_hiredis_LIBRARY_DIRS})
if(hiredis_LIBRARY MATCHES "^(.*)/lib(64|/${CMAKE_LIBRARY_ARCHITECTURE})?/[^/]*$")
  find_path(
    hiredis_INCLUDE_DIR
    NAMES hiredis/hiredis.h
    PATHS "${CMAKE_MATCH_1}/include"
    NO_DEFAULT_PATH)
endif()
find_path(
  hiredis_INCLUDE_DIR
  NAMES hiredis/hiredis.h
  # hiredis.pc names .../include/hiredis, but we include <hiredis/hiredis.h>.
  HINTS ${redlock_pc_hiredis_INCLUDEDIR} ${redlock_pc_hiredis_INCLUDE_DIRS}
        "${redlock_pc_hiredis_INCLUDEDIR}/..")
mark_as_advanced(hiredis_INCLUDE_DIR hiredis_LIBRARY)

set(hiredis_VERSION "")
if(hiredis_INCLUDE_DIR)
  file(STRINGS "${hiredis_INCLUDE_DIR}/hiredis/hiredis.h" redlock_hiredis_lines
       REGEX "^#define HIREDIS_(MAJOR|MINOR|PATCH) +[0-9]+")
  if("${redlock_hiredis_lines}" MATCHES "MAJOR +([0-9]+).*MINOR +([0-9]+).*PATCH +([0-9]+)")
    set(hiredis_VERSION "${CMAKE_MATCH_1}.${CMAKE_MATCH_2}.${CMAKE_MATCH_3}")
  endif()
  unset(redlock_hiredis_lines)
endif()

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(
  hiredis
  REQUIRED_VARS hiredis_LIBRARY hiredis_INCLUDE_DIR
  VERSION_VAR hiredis_VERSION)

if(hiredis_FOUND)
  add_library(hiredis::hiredis UNKNOWN IMPORTED)
  set_target_properties(
    hiredis::hiredis
    PROPERTIES IMPORTED_LOCATION "${hiredis_LIBRARY}"
               INTERFACE_INCLUDE_DIRECTORIES "${hiredis_INCLUDE_DIR}")
endif()
