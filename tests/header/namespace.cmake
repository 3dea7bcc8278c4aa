# SPDX-License-Identifier: Apache-2.0
# Checks that every header declares its names in the versioned inline namespace, so that two versions can coexist in
# one process. Call it with -DROOT=<include/redlock>.

file(STRINGS "${ROOT}/version.hpp" major REGEX "define REDLOCK_VERSION_MAJOR ")
file(STRINGS "${ROOT}/version.hpp" minor REGEX "define REDLOCK_VERSION_MINOR ")
string(REGEX REPLACE "[^0-9]" "" major "${major}")
string(REGEX REPLACE "[^0-9]" "" minor "${minor}")
set(wanted "namespace redlock { inline namespace v${major}_${minor} {")

file(GLOB_RECURSE headers RELATIVE "${ROOT}" "${ROOT}/*.hpp")
set(problems "")
set(count 0)
foreach(header IN LISTS headers)
  file(STRINGS "${ROOT}/${header}" lines REGEX "^namespace redlock")
  foreach(line IN LISTS lines)
    math(EXPR count "${count} + 1")
    if(NOT line MATCHES "^${wanted}")
      string(APPEND problems "  ${header}: ${line}\n")
    endif()
  endforeach()
endforeach()

if(problems OR count EQUAL 0)
  message(FATAL_ERROR "found ${count} namespaces; these do not start with ${wanted}:\n${problems}")
endif()
