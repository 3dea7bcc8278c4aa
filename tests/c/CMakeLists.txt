# SPDX-License-Identifier: Apache-2.0
# Builds the programs in C and C++11 that the suite "c" runs. The folder above defines the suite.
enable_language(C)

# redlock_as_old_code(<target>): compiles it as C, or as C++11 without exceptions and RTTI.
function(redlock_as_old_code target)
  target_link_libraries(${target} PRIVATE redlock::c redlock_development Threads::Threads)
  target_compile_options(${target} PRIVATE -O0 "$<$<COMPILE_LANGUAGE:CXX>:-fno-exceptions;-fno-rtti>")
  set_target_properties(${target} PROPERTIES CXX_STANDARD 11 CXX_EXTENSIONS OFF)
endfunction()

function(redlock_c_program name source)
  add_executable(redlock_${name} "${source}")
  redlock_as_old_code(redlock_${name})
  set_target_properties(redlock_${name} PROPERTIES OUTPUT_NAME ${name})
  if(REDLOCK_SANITIZE) # the library needs the sanitizer's runtime for C++
    set_target_properties(redlock_${name} PROPERTIES LINKER_LANGUAGE CXX)
  endif()
  add_dependencies(redlock_c_tests redlock_${name})
endfunction()

redlock_c_program(site_loop sites/loop.c)
redlock_c_program(site_mutex sites/mutex.cpp)
redlock_c_program(site_callbacks sites/callbacks.cpp)
redlock_c_program(orders_c "${PROJECT_SOURCE_DIR}/examples/c/orders.c")
set_target_properties(redlock_orders_c PROPERTIES C_STANDARD 99) # proves that c.h is valid C99
redlock_c_program(sessions "${PROJECT_SOURCE_DIR}/examples/c/sessions.c")
redlock_c_program(orders_cxx11 "${PROJECT_SOURCE_DIR}/examples/c/orders.cpp")
target_compile_definitions(redlock_c_tests PRIVATE "REDLOCK_C_PROGRAMS=\"$<TARGET_FILE_DIR:redlock_site_loop>\"")

add_library(redlock_without_exceptions OBJECT without_exceptions.cpp)
redlock_as_old_code(redlock_without_exceptions)
target_sources(redlock_c_tests PRIVATE $<TARGET_OBJECTS:redlock_without_exceptions>)

