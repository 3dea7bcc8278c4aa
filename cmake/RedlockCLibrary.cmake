# SPDX-License-Identifier: Apache-2.0
# Prebuilds the C library from one object: redlock::c is shared, and redlock::c_static is static.

add_library(redlock_c_objects OBJECT src/redlock_c.cpp)
target_compile_definitions(redlock_c_objects PRIVATE REDLOCK_C_EXPORT)
set_target_properties(
  redlock_c_objects
  PROPERTIES CXX_EXTENSIONS OFF
             CXX_VISIBILITY_PRESET hidden
             VISIBILITY_INLINES_HIDDEN ON
             POSITION_INDEPENDENT_CODE ON)
target_link_libraries(redlock_c_objects PRIVATE redlock)
set(objects $<TARGET_OBJECTS:redlock_c_objects>)
if(TARGET redlock_compiled) # saves compiling the library again
  target_compile_definitions(redlock_c_objects PRIVATE REDLOCK_COMPILED)
  list(APPEND objects $<TARGET_OBJECTS:redlock_compiled>)
endif()

set(header "${PROJECT_SOURCE_DIR}/include/redlock/c.h")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${header}")
file(STRINGS "${header}" declarations REGEX "^[a-z][^(]*[ *]redlock_[a-z0-9_]+[(]")
string(REGEX MATCHALL "redlock_[a-z0-9_]+[(]" functions "${declarations}")
string(REPLACE "(" "" functions "${functions}")

add_library(redlock_c SHARED ${objects})
redlock_carry_runtime(redlock_c)
# A C compiler does not link the C++ runtime, and CMake adds it only in a project that enables CXX.
set(redlock_cxx_runtime stdc++ m)
if(redlock_has_static_runtime)
  redlock_bundle_runtime("${PROJECT_BINARY_DIR}/redlock-c.o" "${objects}" "${functions}")
  set(objects "${PROJECT_BINARY_DIR}/redlock-c.o")
  set(redlock_cxx_runtime m)
elseif(REDLOCK_HAS_LIBCXX)
  set(redlock_cxx_runtime c++ m)
endif()
add_library(redlock_c_static STATIC ${objects})
foreach(library IN LISTS redlock_cxx_runtime)
  target_link_libraries(redlock_c_static PRIVATE "$<$<NOT:$<LINK_LANGUAGE:CXX>>:-l${library}>")
endforeach()

foreach(name IN ITEMS c c_static)
  add_library(redlock::${name} ALIAS redlock_${name})
  target_include_directories(redlock_${name} INTERFACE "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
                                                       "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
  target_link_libraries(redlock_${name} PRIVATE hiredis::hiredis Threads::Threads)
  set_target_properties(redlock_${name} PROPERTIES EXPORT_NAME ${name} OUTPUT_NAME redlock-c LINKER_LANGUAGE CXX)
endforeach()

set(redlock_c_has_tls FALSE)
if(TARGET redlock::tls)
  set(redlock_c_has_tls TRUE)
  target_compile_definitions(redlock_c_objects PRIVATE REDLOCK_C_TLS)
  target_link_libraries(redlock_c_objects PRIVATE redlock::tls)
  target_link_libraries(redlock_c PRIVATE OpenSSL::SSL OpenSSL::Crypto)
  # find_package(redlock) looks for OpenSSL only if a project asks for the component tls.
  target_link_libraries(redlock_c_static PRIVATE "$<IF:$<TARGET_EXISTS:OpenSSL::SSL>,OpenSSL::SSL,ssl>"
                                                 "$<IF:$<TARGET_EXISTS:OpenSSL::Crypto>,OpenSSL::Crypto,crypto>")
endif()

# The shared library exports only the functions of c.h. Hidden visibility leaves the standard library's templates.
set(exports "${PROJECT_BINARY_DIR}/redlock-c.exports")
# Its threads may outlive their client, so dlclose() must not unload it. macOS never unloads a library that has
# thread-local variables, as ours does.
if(APPLE)
  string(REGEX REPLACE "([a-z0-9_]+);?" "_\\1\n" text "${functions}")
  include(CheckLinkerFlag)
  check_linker_flag(CXX LINKER:-exported_symbol,_main REDLOCK_CAN_LIST_EXPORTS) # the linker of zig cannot
  if(REDLOCK_CAN_LIST_EXPORTS)
    target_link_options(redlock_c PRIVATE "LINKER:-exported_symbols_list,${exports}")
  endif()
else()
  set(text "{ global: ${functions}; local: *; };\n")
  target_link_options(redlock_c PRIVATE "LINKER:--version-script,${exports}" LINKER:-z,nodelete)
endif()
file(CONFIGURE OUTPUT "${exports}" CONTENT "${text}")
set_target_properties(redlock_c PROPERTIES SOVERSION 1 LINK_DEPENDS "${exports}")
