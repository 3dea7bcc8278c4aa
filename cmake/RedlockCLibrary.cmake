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
set(libraries hiredis::hiredis Threads::Threads)
if(TARGET redlock::tls)
  target_compile_definitions(redlock_c_objects PRIVATE REDLOCK_C_TLS)
  target_link_libraries(redlock_c_objects PRIVATE redlock::tls)
  list(APPEND libraries OpenSSL::SSL OpenSSL::Crypto)
endif()
if(TARGET redlock_compiled) # saves compiling the library again
  target_compile_definitions(redlock_c_objects PRIVATE REDLOCK_COMPILED)
  list(APPEND objects $<TARGET_OBJECTS:redlock_compiled>)
endif()

add_library(redlock_c SHARED ${objects})
add_library(redlock::c ALIAS redlock_c)
add_library(redlock_c_static STATIC ${objects})
add_library(redlock::c_static ALIAS redlock_c_static)
foreach(target IN ITEMS redlock_c redlock_c_static)
  target_include_directories(${target} INTERFACE "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
                                                 "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
  target_link_libraries(${target} PRIVATE ${libraries})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME redlock-c LINKER_LANGUAGE CXX)
endforeach()

set(exports "${PROJECT_BINARY_DIR}/redlock-c.map")
file(CONFIGURE OUTPUT "${exports}" CONTENT "{ global: redlock_*; local: *; };\n")
target_link_options(redlock_c PRIVATE "LINKER:--version-script=${exports}" LINKER:-z,nodelete)
set_target_properties(redlock_c PROPERTIES SOVERSION 1)
