# SPDX-License-Identifier: Apache-2.0
# The libstdc++ of GCC 16 is newer than that of most systems. So the command and the C library carry a private copy.
include(CheckCXXSourceCompiles)
include(CheckCXXSymbolExists)

check_cxx_symbol_exists(_LIBCPP_VERSION cstddef REDLOCK_HAS_LIBCXX)

# A sanitizer must intercept the calls into the runtime, so it needs the shared one.
string(TOUPPER "CMAKE_CXX_FLAGS_${CMAKE_BUILD_TYPE}" config_flags)
get_directory_property(directory_options COMPILE_OPTIONS)
string(REGEX MATCHALL "-fsanitize=[a-z,-]+" redlock_sanitizers
             "${CMAKE_CXX_FLAGS} ${${config_flags}} ${directory_options} -fsanitize=${REDLOCK_SANITIZE}")

# A packager whose system has the compiler's runtime may set REDLOCK_STATIC_RUNTIME=OFF.
set(redlock_has_static_runtime FALSE)
if(NOT REDLOCK_HAS_LIBCXX AND NOT redlock_sanitizers AND NOT APPLE)
  block()
    set(CMAKE_REQUIRED_LIBRARIES -static-libstdc++ gcc_s)
    check_cxx_source_compiles("int main() { delete new int; }" REDLOCK_STATIC_RUNTIME)
  endblock()
  set(redlock_has_static_runtime "${REDLOCK_STATIC_RUNTIME}")
endif()

# Links the runtime into a program or a shared library. The unwinder stays shared, because a process must have only one.
function(redlock_carry_runtime target)
  if(redlock_has_static_runtime)
    target_link_options(${target} PRIVATE -static-libstdc++ -static-libgcc)
    target_link_libraries(${target} PRIVATE -l:libstdc++.a -lgcc -lgcc_s) # new arithmetic helpers come from libgcc.a
  endif()
endfunction()

# Links the objects and the runtime into one object, in which only the listed functions are global. No symbol or section
# of it can then meet one of the program's own libstdc++.
function(redlock_bundle_runtime output objects functions)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS}")
  if(CMAKE_CXX_COMPILER_TARGET AND CMAKE_CXX_COMPILE_OPTIONS_TARGET)
    list(APPEND flags "${CMAKE_CXX_COMPILE_OPTIONS_TARGET}${CMAKE_CXX_COMPILER_TARGET}")
  endif()
  # A libstdc++ that was built for an old glibc refers to these weakly. A program linked with -static would lack them.
  set(threads cond_broadcast cond_destroy cond_signal cond_wait create detach getspecific join key_create key_delete
              mutex_lock mutex_unlock once rwlock_rdlock rwlock_unlock rwlock_wrlock setspecific)
  list(JOIN threads ", pthread_" threads)
  file(CONFIGURE OUTPUT "${output}.cpp" CONTENT "asm(\".globl pthread_${threads}\");\n")
  list(TRANSFORM functions PREPEND --keep-global-symbol= OUTPUT_VARIABLE keep)
  list(TRANSFORM objects REPLACE "^[$]<TARGET_OBJECTS:(.*)>$" "\\1" OUTPUT_VARIABLE targets)
  add_custom_command(
    OUTPUT "${output}"
    COMMAND "${CMAKE_CXX_COMPILER}" ${flags} -w -fuse-ld=bfd -r -nostdlib -Wl,--force-group-allocation ${objects}
            "${output}.cpp" -fno-lto -l:libstdc++.a -lgcc -o "${output}.all"
    # objcopy makes GNU's unique symbols local only once they are weak.
    COMMAND "${CMAKE_OBJCOPY}" --wildcard --weaken-symbol=_Z* "${output}.all"
    # Unlike ThreadSanitizer, AddressSanitizer works with a library that lacks it.
    COMMAND "${CMAKE_OBJCOPY}" ${keep} --remove-section=.gnu.warning.__asan_init "${output}.all" "${output}"
    DEPENDS ${objects} ${targets}
    BYPRODUCTS "${output}.all"
    COMMAND_EXPAND_LISTS VERBATIM)
  # The steps above need machine code.
  foreach(target IN LISTS targets)
    target_compile_options(${target} PRIVATE -fno-lto)
  endforeach()
endfunction()
