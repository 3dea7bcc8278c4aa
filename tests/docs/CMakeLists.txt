# SPDX-License-Identifier: Apache-2.0
# Checks the documents against the code, and tests those checks.
add_test(NAME docs.excerpts COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/excerpts.sh")
set_tests_properties(docs.excerpts PROPERTIES LABELS header)

find_program(REDLOCK_PYTHON3 python3)
mark_as_advanced(REDLOCK_PYTHON3)
if(NOT REDLOCK_PYTHON3)
  message(STATUS "Skipping the documentation tests: python3 was not found")
  return()
endif()

function(redlock_docs_test name script)
  add_test(NAME docs.${name} COMMAND "${REDLOCK_PYTHON3}" -B "${script}" ${ARGN})
  set_tests_properties(docs.${name} PROPERTIES LABELS header TIMEOUT 120)
endfunction()

redlock_docs_test(references "${CMAKE_CURRENT_SOURCE_DIR}/check.py")
redlock_docs_test(references_self_test "${CMAKE_CURRENT_SOURCE_DIR}/check_test.py")
redlock_docs_test(code "${CMAKE_CURRENT_SOURCE_DIR}/blocks.py" "${CMAKE_CXX_COMPILER}")
redlock_docs_test(manual "${CMAKE_CURRENT_SOURCE_DIR}/manual.py")
redlock_docs_test(manual_self_test "${CMAKE_CURRENT_SOURCE_DIR}/manual_test.py")
redlock_docs_test(links "${CMAKE_CURRENT_SOURCE_DIR}/links.py")
redlock_docs_test(picture "${PROJECT_SOURCE_DIR}/docs/internals/architecture.py" --check)
redlock_docs_test(picture_self_test "${CMAKE_CURRENT_SOURCE_DIR}/architecture_test.py")
