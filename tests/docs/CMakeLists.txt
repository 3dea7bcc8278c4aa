# SPDX-License-Identifier: Apache-2.0
# Checks the documents against the code, and tests those checks.
add_test(NAME docs.excerpts COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/excerpts.sh")
add_test(NAME docs.site COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/site.sh")
set_tests_properties(docs.excerpts docs.site PROPERTIES LABELS docs)

# These tests of the suites read a document. Each pattern has an entry of its own, which fails if nothing matches.
add_custom_target(redlock_manual)
foreach(program IN ITEMS integration_tests sim_tests command will_holder)
  if(TARGET redlock_${program})
    add_dependencies(redlock_manual redlock_${program})
  endif()
endforeach()
foreach(pattern IN ITEMS ReadmeErrors.* Rights.* FewestRights.* NativeReleases.* RealCluster.needs_the_documented_*
                         FencedPostgres.the_guides_*)
  string(REGEX MATCH "^[A-Za-z]+" group "${pattern}")
  redlock_many_tests(manual.${group} redlock_integration_tests "${pattern}" LABELS manual TIMEOUT 300)
endforeach()
redlock_many_tests(manual.TimelineFiles redlock_sim_tests "TimelineFiles.*" LABELS manual TIMEOUT 60)

add_test(NAME docs.versions COMMAND "${PROJECT_SOURCE_DIR}/tools/release.sh" versions)
set_tests_properties(docs.versions PROPERTIES LABELS docs TIMEOUT 60)

if(NOT REDLOCK_PYTHON3)
  redlock_not_built(docs.scripts docs python3)
  return()
endif()

function(redlock_docs_test name script)
  add_test(NAME docs.${name} COMMAND "${REDLOCK_PYTHON3}" -B "${script}" ${ARGN})
  set_tests_properties(docs.${name} PROPERTIES LABELS docs TIMEOUT 120)
endfunction()

redlock_docs_test(references "${CMAKE_CURRENT_SOURCE_DIR}/check.py")
redlock_docs_test(references_self_test "${CMAKE_CURRENT_SOURCE_DIR}/check_test.py")
redlock_docs_test(code "${CMAKE_CURRENT_SOURCE_DIR}/blocks.py" "${CMAKE_CXX_COMPILER}")
redlock_docs_test(manual "${CMAKE_CURRENT_SOURCE_DIR}/manual.py")
redlock_docs_test(manual_self_test "${CMAKE_CURRENT_SOURCE_DIR}/manual_test.py")
redlock_docs_test(api "${CMAKE_CURRENT_SOURCE_DIR}/api.py")
redlock_docs_test(api_self_test "${CMAKE_CURRENT_SOURCE_DIR}/api_test.py")
redlock_docs_test(links "${CMAKE_CURRENT_SOURCE_DIR}/links.py")
redlock_docs_test(flags "${PROJECT_SOURCE_DIR}/docs/flags.py" --check)
redlock_docs_test(picture "${PROJECT_SOURCE_DIR}/docs/internals/architecture.py" --check)
redlock_docs_test(picture_self_test "${CMAKE_CURRENT_SOURCE_DIR}/architecture_test.py")
