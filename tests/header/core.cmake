# SPDX-License-Identifier: Apache-2.0
# Checks the boundary of detail/core/; see docs/internals/core.md. Call it with -DROOT=<include/redlock>.
#
#   - core/, records/ and protocol/ include only the headers listed here, so they have no I/O, thread or coroutine.
#   - Other folders name no command that changes a lock's keys, and write no request of their own.

cmake_minimum_required(VERSION 4.4)

set(standard algorithm array atomic charconv chrono cstddef cstdint cstdio initializer_list limits memory mutex optional span
             stop_token string string_view system_error utility vector)
set(base as_size assert clock_base fields format hash list loops ref scrub sha1 small_vector time_point timers wording)
set(vocabulary events fwd options result tls/session token version)
foreach(name IN ITEMS standard base vocabulary)
  list(JOIN ${name} "|" ${name})
endforeach()
set(allowed "<(${standard})>|redlock/(detail/(core|records|protocol)/[a-z_]+|detail/base/(${base})|${vocabulary})[.]hpp")

# These only read, or change the queues of waiters and the lists of nodes.
set(harmless announce delist enlist info load pass_notice peek permit_delist permit_enlist probe reader_probe time vacancies watch witness)

# Sets `found` to the matches of `pattern` in a header, outside its comments.
function(find_in header pattern)
  file(READ "${ROOT}/${header}" text)
  string(REGEX REPLACE "//[^\n]*" "" text "${text}")
  string(REPLACE ";" " " text "${text}")
  string(REGEX MATCHALL "${pattern}" matches "${text}")
  set(found "${matches}" PARENT_SCOPE)
endfunction()

file(GLOB protocol RELATIVE "${ROOT}" "${ROOT}/detail/protocol/*.hpp")
set(builders "")
foreach(header IN LISTS protocol)
  find_in("${header}" "inline Command [a-z_]+")
  list(TRANSFORM found REPLACE "inline Command " "")
  list(APPEND builders ${found})
endforeach()
list(TRANSFORM harmless APPEND _command)
list(REMOVE_ITEM builders ${harmless})
if(NOT "release_command" IN_LIST builders)
  message(FATAL_ERROR "found no builders of commands in ${ROOT}")
endif()

file(GLOB_RECURSE headers RELATIVE "${ROOT}" "${ROOT}/*.hpp")
foreach(header IN LISTS headers)
  if(header MATCHES "^detail/(core|records|protocol)/")
    find_in("${header}" "# *include *[<\"][^>\"]*[>\"]")
    list(FILTER found EXCLUDE REGEX "${allowed}")
    set(remedy "Move that code out of the core. If the header has no I/O, list it in tests/header/core.cmake.")
  else()
    set(forbidden ${builders} RequestWriter)
    if(header MATCHES "^detail/check/") # it tries commands on keys that no lock uses
      list(REMOVE_ITEM forbidden question_command)
    elseif(header STREQUAL "detail/transport/wire.hpp") # it writes the login
      list(REMOVE_ITEM forbidden RequestWriter)
    endif()
    list(JOIN forbidden "|" forbidden)
    find_in("${header}" "[^a-z_]((${forbidden})[^a-z_]|Command( [a-z_]+)?[{(])")
    list(FILTER found EXCLUDE REGEX "Command replacement_of") # a function, which calls Requests
    string(CONCAT remedy "Build the request in core/requests.hpp. If it changes no lock's keys, "
                         "list it as harmless in tests/header/core.cmake.")
  endif()
  if(found)
    list(JOIN found ", " found)
    message(SEND_ERROR "${header} crosses the boundary of the core: ${found}\n${remedy}")
  endif()
endforeach()
