# SPDX-License-Identifier: Apache-2.0
# Tests that the library is compiled once per target. check.sh builds only `program`. For the other targets it reads
# chosen.txt, which names the targets that get the source and the targets that get the macro.
cmake_minimum_required(VERSION 3.22)
project(several_targets LANGUAGES CXX)

find_package(redlock REQUIRED)
find_package(redlock REQUIRED) # a second call must be harmless

# The project's cache variables must not influence the choice.
foreach(name IN ITEMS allowed choice is_unity libraries owner sources targets)
  set(${name} exported CACHE STRING "")
endforeach()

foreach(name IN ITEMS a b flagged)
  file(CONFIGURE OUTPUT "${name}.cpp" CONTENT "")
endforeach()
set(a "${CMAKE_CURRENT_BINARY_DIR}/a.cpp")
set(b "${CMAKE_CURRENT_BINARY_DIR}/b.cpp")
set(flagged "${CMAKE_CURRENT_BINARY_DIR}/flagged.cpp")
set_source_files_properties("${flagged}" PROPERTIES COMPILE_OPTIONS -fexceptions)

# user(<name> <type> <linked library> <source>...)
function(user name type library)
  add_library(${name} ${type} ${ARGN})
  target_link_libraries(${name} PUBLIC ${library})
endfunction()

# The linker gets the instances of both targets, because it cannot skip the objects of an object library.
user(objects OBJECT redlock::redlock ../project/other.cpp "${a}")
set_target_properties(objects PROPERTIES REDLOCK_ONCE_PER_TARGET ON)
add_executable(program ../project/main.cpp "${a}")
target_link_libraries(program PRIVATE objects redlock::redlock)
# Use -I instead of -isystem, so that warnings in our headers show.
set_target_properties(objects program PROPERTIES NO_SYSTEM_FROM_IMPORTED ON CXX_VISIBILITY_PRESET hidden)
foreach(name IN ITEMS objects program)
  target_include_directories(${name} SYSTEM PRIVATE "$<TARGET_PROPERTY:hiredis::hiredis,INTERFACE_INCLUDE_DIRECTORIES>")
endforeach()

user(exported STATIC redlock::redlock "${a}" "${b}")
install(TARGETS exported EXPORT targets)
install(EXPORT targets DESTINATION share)
user(with_objects STATIC redlock::redlock "$<TARGET_OBJECTS:objects>" "${a}" "${b}")
user(opted_in SHARED exported "${a}")
set_target_properties(opted_in PROPERTIES REDLOCK_ONCE_PER_TARGET ON)

# The targets below must stay untouched.
user(opted_out STATIC redlock::redlock "${a}" "${b}")
set_target_properties(opted_out PROPERTIES REDLOCK_ONCE_PER_TARGET OFF)
user(one_file STATIC redlock::redlock "${a}")
user(downstream STATIC exported "${a}" "${b}")
user(own_flags STATIC redlock::redlock "${a}" "${flagged}")
user(conditional_file STATIC redlock::redlock "${a}" "${b}" "$<$<BOOL:ON>:${flagged}>")
user(conditional_list STATIC redlock::redlock "${a}" "${b}" "$<$<BOOL:ON>:${flagged};CMakeLists.txt>")
user(object_library OBJECT redlock::redlock "${a}" "${b}")
add_library(conditional_link STATIC "${a}" "${b}")
target_link_libraries(conditional_link PRIVATE "$<$<BOOL:OFF>:m;redlock::redlock;dl>")
user(unity STATIC redlock::redlock "${a}" "${b}")
set_target_properties(unity PROPERTIES UNITY_BUILD ON)
user(precompiles STATIC redlock::redlock "${a}" "${b}")
target_precompile_headers(precompiles PRIVATE <redlock/redlock.hpp>)
user(reuses STATIC precompiles "${a}" "${b}")
target_precompile_headers(reuses REUSE_FROM precompiles)
user(precompiles_too STATIC redlock::redlock "${a}" "${b}")
target_precompile_headers(precompiles_too PRIVATE <redlock/redlock.hpp>)
user(reuses_late STATIC precompiles_too "${a}")
cmake_language(DEFER CALL target_precompile_headers reuses_late REUSE_FROM precompiles_too)
user(copies_macros STATIC redlock::redlock "${a}")
target_compile_definitions(copies_macros PRIVATE "$<TARGET_PROPERTY:exported,COMPILE_DEFINITIONS>")

get_directory_property(targets BUILDSYSTEM_TARGETS)
set(with_source "")
set(with_macro "")
foreach(name IN LISTS targets)
  string(APPEND with_source "$<$<BOOL:$<FILTER:$<TARGET_PROPERTY:${name},SOURCES>,INCLUDE,redlock_instances>>: ${name}>")
  set(flags "$<TARGET_PROPERTY:${name},COMPILE_FLAGS>;$<TARGET_PROPERTY:${name},COMPILE_DEFINITIONS>")
  string(APPEND with_macro "$<$<BOOL:$<FILTER:${flags},INCLUDE,REDLOCK_EXTERN_TEMPLATES>>: ${name}>")
endforeach()
file(GENERATE OUTPUT chosen.txt CONTENT "source:${with_source}\nmacro:${with_macro}\n")
