# SPDX-License-Identifier: Apache-2.0
# Adds the tests of shared libraries and signals to redlock_unsanitized_tests.
# The plugin needs its own copy of the library.
add_library(redlock_test_plugin MODULE plugin.cpp)
if(BUILD_SHARED_LIBS)
  redlock_use(redlock_test_plugin)
else()
  redlock_use(redlock_test_plugin COMPILED)
endif()
target_include_directories(redlock_test_plugin PRIVATE ..)
target_compile_options(redlock_test_plugin PRIVATE -O0)
target_link_options(redlock_test_plugin PRIVATE "LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/plugin.map")

add_library(redlock_test_hidden SHARED hidden.cpp)
redlock_use(redlock_test_hidden)
target_compile_options(redlock_test_hidden PRIVATE -O2)
set_target_properties(redlock_test_hidden PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)

target_sources(redlock_unsanitized_tests PRIVATE shared_libraries_test.cpp signals_test.cpp)
target_compile_definitions(redlock_unsanitized_tests PRIVATE "REDLOCK_TEST_PLUGIN=\"$<TARGET_FILE:redlock_test_plugin>\"")
target_link_libraries(redlock_unsanitized_tests PRIVATE redlock_test_hidden ${CMAKE_DL_LIBS})
add_dependencies(redlock_unsanitized_tests redlock_test_plugin)
