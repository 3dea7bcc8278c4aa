# SPDX-License-Identifier: Apache-2.0
# Checks the boundary of detail/core/; see docs/internals/core.md. Call it with -DROOT=<include/redlock>.
#
#   - core/ and records/ include only the headers listed here, so they have no I/O, thread or coroutine.
#   - Other folders name no command that changes a lock's keys, and write no request of their own.

cmake_policy(SET CMP0057 NEW) # IN_LIST

set(standard "algorithm|atomic|chrono|cstddef|cstdint|limits|memory|mutex|optional|span|string|string_view|utility|vector")
set(base "assert|clock_base|hash|list|loops|ref|small_vector|stop_token|time_point|timers")
set(vocabulary "events|fwd|options|result|token")
set(allowed "<(${standard})>|\"redlock/(detail/(core|records|protocol)/[a-z_]+|detail/base/(${base})|${vocabulary})[.]hpp\"")

# These only read, or change the queues of waiters and the lists of nodes.
set(harmless announce delist enlist load pass_notice peek permit_delist permit_enlist probe reader_probe time vacancies watch)

file(GLOB protocol "${ROOT}/detail/protocol/*.hpp")
set(builders "")
foreach(header IN LISTS protocol)
  file(READ "${header}" text)
  string(REGEX MATCHALL "inline Command [a-z_]+" found "${text}")
  list(TRANSFORM found REPLACE "inline Command " "")
  list(APPEND builders ${found})
endforeach()
list(TRANSFORM harmless APPEND _command)
list(REMOVE_ITEM builders ${harmless})
if(NOT "release_command" IN_LIST builders)
  message(FATAL_ERROR "found no builders of commands in ${ROOT}")
endif()

file(GLOB_RECURSE headers RELATIVE "${ROOT}" "${ROOT}/*.hpp")
set(problems "")
foreach(header IN LISTS headers)
  set(lines "")
  if(header MATCHES "^detail/(core|records)/")
    file(STRINGS "${ROOT}/${header}" lines REGEX "^ *# *include")
    list(FILTER lines EXCLUDE REGEX "^#include (${allowed})$")
  elseif(NOT header MATCHES "^detail/protocol/")
    set(forbidden ${builders} RequestWriter)
    if(header MATCHES "^detail/check/") # it tries commands on keys that no lock uses
      list(REMOVE_ITEM forbidden question_command)
    elseif(header STREQUAL "detail/transport/wire.hpp") # it writes the login
      list(REMOVE_ITEM forbidden RequestWriter)
    endif()
    list(JOIN forbidden "|" forbidden)
    file(STRINGS "${ROOT}/${header}" lines REGEX "(^|[^a-z_])((${forbidden})([^a-z_]|$)|Command( [a-z_]+)?[{(])")
    list(FILTER lines EXCLUDE REGEX "^ *//|Command replacement_of")
  endif()
  foreach(line IN LISTS lines)
    string(APPEND problems "  ${header}: ${line}\n")
  endforeach()
endforeach()

if(problems)
  message(FATAL_ERROR "these lines cross the boundary of the core:\n${problems}")
endif()
