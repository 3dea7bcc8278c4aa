# SPDX-License-Identifier: Apache-2.0
# Sets up redlock's own tests, benchmarks and examples. Nothing here reaches a user of the library.

set(REDLOCK_SANITIZE
    ""
    CACHE STRING "Sanitizers for redlock's own programs: 'address', 'address,undefined' or 'thread'")
option(REDLOCK_UNITY "Use unity builds for the tests and the command, which is several times as fast" OFF)
option(REDLOCK_POSIX "Use the portable system calls in redlock's own programs, instead of those of Linux" OFF)
option(REDLOCK_ASSERTIONS "Check the invariants of the library in redlock's own programs" OFF)
option(REDLOCK_WERROR "Treat warnings in redlock's own programs as errors" OFF)

find_program(REDLOCK_CCACHE ccache)
mark_as_advanced(REDLOCK_CCACHE)
if(PROJECT_IS_TOP_LEVEL
   AND REDLOCK_CCACHE
   AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER "${REDLOCK_CCACHE}")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS OFF)

# All our programs link this target to get the warnings and sanitizers.
add_library(redlock_development INTERFACE)
target_compile_options(
  redlock_development INTERFACE -Wall -Wextra -Wpedantic -Wconversion -Wshadow
                                $<$<BOOL:${REDLOCK_WERROR}>:-Werror>)
if(REDLOCK_POSIX)
  target_compile_options(redlock_development INTERFACE -DREDLOCK_POSIX)
endif()
if(REDLOCK_ASSERTIONS)
  target_compile_options(redlock_development INTERFACE -DREDLOCK_ASSERTIONS)
endif()
if(REDLOCK_UNITY)
  # A unity source includes its files by absolute path. Keep that path out of __FILE__, so that checkouts can share
  # ccache results.
  target_compile_options(redlock_development INTERFACE "-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")
endif()
if(REDLOCK_SANITIZE)
  target_compile_options(
    redlock_development INTERFACE "-fsanitize=${REDLOCK_SANITIZE}" -fno-sanitize-recover=all
                                  -fno-omit-frame-pointer)
  target_link_options(redlock_development INTERFACE "-fsanitize=${REDLOCK_SANITIZE}")
  # Instrumented code makes g++ report false uninitialised variables. The other builds keep the warning.
  target_compile_options(redlock_development
                         INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()

# The libraries copy the flags. If they linked the target, we would have to export that too.
foreach(library IN ITEMS redlock_compiled redlock_c_objects redlock_c)
  if(TARGET ${library})
    target_compile_options(${library} PRIVATE $<TARGET_PROPERTY:redlock_development,INTERFACE_COMPILE_OPTIONS>)
    target_link_options(${library} PRIVATE $<TARGET_PROPERTY:redlock_development,INTERFACE_LINK_OPTIONS>)
    set_target_properties(${library} PROPERTIES CXX_COMPILER_LAUNCHER "${CMAKE_CXX_COMPILER_LAUNCHER}")
  endif()
endforeach()

# redlock_use(<target> [COMPILED]): links the header-only library and turns on our warnings. With COMPILED it links the
# compiled library instead, if that is built, and also hiredis, which tests of the internal headers need.
function(redlock_use target)
  set(library redlock::redlock)
  if("COMPILED" IN_LIST ARGN AND TARGET redlock_compiled)
    set(library redlock::compiled hiredis::hiredis)
  endif()
  target_link_libraries(${target} PRIVATE ${library} redlock_development)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF)
endfunction()

# redlock_program(<name> [COMPILED] <source>...): adds an executable and calls redlock_use() on it.
function(redlock_program name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "COMPILED" "" "")
  add_executable(${name} ${arg_UNPARSED_ARGUMENTS})
  redlock_use(${name} ${ARGN})
endfunction()

# redlock_unity(<target>): with REDLOCK_UNITY, compiles the target as one translation unit. Most of a file's compile
# time goes into the headers that all files share. The files of such a target cannot reuse a local name. For the
# largest, the integration suite, g++ needs 2 GiB.
function(redlock_unity target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD "${REDLOCK_UNITY}" UNITY_BUILD_BATCH_SIZE 0)
endfunction()

# redlock_not_built(<test> <labels> <what is missing>): stands in for a test that cannot be built here, and is skipped.
# tests/run.sh notices a label without tests by itself, but not one test that is left out.
function(redlock_not_built name labels missing)
  add_test(NAME ${name} COMMAND sh -c "echo 'skipped: it is not built without ${missing}'; exit 77")
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" SKIP_RETURN_CODE 77)
endfunction()

# redlock_use_libpq(<program>): links PostgreSQL's client library and defines REDLOCK_HAS_LIBPQ. Does nothing if
# libpq is not installed; the program then reports that it was built without it.
function(redlock_use_libpq program)
  find_path(redlock_libpq_INCLUDE libpq-fe.h PATH_SUFFIXES postgresql pgsql)
  find_library(redlock_libpq_LIBRARY pq)
  mark_as_advanced(redlock_libpq_INCLUDE redlock_libpq_LIBRARY)
  if(redlock_libpq_INCLUDE AND redlock_libpq_LIBRARY)
    target_include_directories(${program} SYSTEM PRIVATE "${redlock_libpq_INCLUDE}")
    target_link_libraries(${program} PRIVATE "${redlock_libpq_LIBRARY}")
    target_compile_definitions(${program} PRIVATE REDLOCK_HAS_LIBPQ)
  endif()
endfunction()

# redlock_use_asio(<program>): links Asio, and Boost.Asio if it is installed.
function(redlock_use_asio program)
  target_link_libraries(${program} PRIVATE redlock::asio)
  if(TARGET redlock::boost_asio)
    target_link_libraries(${program} PRIVATE redlock::boost_asio)
  endif()
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang") # Debian 12's Asio does not detect that clang++ has coroutines
    foreach(prefix IN ITEMS ASIO BOOST_ASIO)
      target_compile_definitions(${program} PRIVATE ${prefix}_HAS_CO_AWAIT=1 ${prefix}_HAS_STD_COROUTINE=1)
    endforeach()
  endif()
endfunction()
