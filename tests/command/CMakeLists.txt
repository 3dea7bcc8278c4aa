# SPDX-License-Identifier: Apache-2.0
# Tests the redlock command as a person would use it. Each script is one test.

if(TARGET redlock_command)
  redlock_program(redlock_will_holder COMPILED will_holder.cpp)
  target_compile_options(redlock_will_holder PRIVATE -O0)
  set(more_for_wills $<TARGET_FILE:redlock_will_holder>)
  redlock_program(redlock_guest COMPILED guest.cpp)
  target_compile_options(redlock_guest PRIVATE -O0)
  set(more_for_guest $<TARGET_FILE:redlock_guest>)

  file(GLOB scripts CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" check_*.sh)
  foreach(script IN LISTS scripts)
    string(REGEX REPLACE "^check_|\\.sh$" "" name "${script}")
    add_test(NAME command.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_${name}.sh" $<TARGET_FILE:redlock_command>
                                          ${more_for_${name}})
    set_tests_properties(command.${name} PROPERTIES LABELS command TIMEOUT 120 SKIP_RETURN_CODE 77)
    # reports.sh looks each key of the JSON up in the manual.
    file(STRINGS ${script} reads_manual REGEX "expect_json|docs/")
    if(reads_manual)
      set_property(TEST command.${name} APPEND PROPERTY LABELS manual)
    endif()
  endforeach()
endif()
