# SPDX-License-Identifier: Apache-2.0
# Runs the programs of examples/, and the script that builds and starts them.

function(redlock_example_test name script)
  add_test(NAME ${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS examples TIMEOUT 120 SKIP_RETURN_CODE 77)
endfunction()

# In the gate's build, optimising an example takes longer than running it. The other builds optimise them.
if(REDLOCK_UNITY AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  get_directory_property(examples DIRECTORY "${PROJECT_SOURCE_DIR}/examples" BUILDSYSTEM_TARGETS)
  set_property(TARGET ${examples} APPEND PROPERTY COMPILE_OPTIONS -O0)
endif()

# The gate runs the recipes too.
foreach(name IN ITEMS cache leader prefix production service)
  redlock_example_test(examples.recipe.${name} check_${name}.sh $<TARGET_FILE:example_${name}>)
  set_property(TEST examples.recipe.${name} APPEND PROPERTY LABELS gate)
  add_dependencies(redlock_gate example_${name})
endforeach()
set_property(TEST examples.recipe.leader APPEND PROPERTY LABELS manual)
add_dependencies(redlock_manual example_leader)

if(TARGET redlock_command)
  redlock_example_test(examples.recipe.will check_will.sh $<TARGET_FILE:example_will> $<TARGET_FILE:redlock_command>)
  redlock_example_test(examples.recipe.environments check_environments.sh $<TARGET_FILE:example_service>
                       $<TARGET_FILE:redlock_command>)
  set_property(TEST examples.recipe.will examples.recipe.environments APPEND PROPERTY LABELS gate)
  add_dependencies(redlock_gate example_will)
endif()

foreach(name IN ITEMS cron quickstart stream)
  redlock_example_test(examples.${name} check_${name}.sh $<TARGET_FILE:example_${name}>)
endforeach()
redlock_example_test(examples.run check_run.sh $<TARGET_FILE:example_quickstart> $<TARGET_FILE:example_cron>)
redlock_example_test(examples.build check_build.sh "${CMAKE_CXX_COMPILER}")

# examples/production.cpp, with a line of work that check_copies.py can watch.
if(REDLOCK_PYTHON3)
  add_custom_command(
    OUTPUT observed.cpp
    COMMAND "${REDLOCK_PYTHON3}" "${CMAKE_CURRENT_SOURCE_DIR}/check_copies.py" --write observed.cpp
    DEPENDS check_copies.py "${PROJECT_SOURCE_DIR}/examples/production.cpp"
    VERBATIM)
  redlock_program(redlock_observed COMPILED "${CMAKE_CURRENT_BINARY_DIR}/observed.cpp")
  target_include_directories(redlock_observed PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  # The part "examples" builds the folder examples/, and the gate does not build cron.
  add_dependencies(example_cron redlock_observed)
  foreach(case IN ITEMS faults long_quarantine children late_work)
    redlock_example_test(examples.copies.${case} check_copies.py ${case} $<TARGET_FILE:redlock_observed>
                         $<TARGET_FILE_DIR:example_cron>)
    set_tests_properties(examples.copies.${case} PROPERTIES TIMEOUT 240)
  endforeach()
else()
  redlock_not_built(examples.copies examples python3)
endif()

set(loops "")
foreach(name IN ITEMS example_epoll example_libuv example_accounts)
  if(TARGET ${name})
    list(APPEND loops $<TARGET_FILE:${name}>)
  else()
    redlock_not_built(examples.loops.${name} examples "its event loop")
  endif()
endforeach()
redlock_example_test(examples.loops check_loops.sh ${loops})

if(TARGET example_global_log)
  redlock_example_test(examples.global_log check_global_log.sh $<TARGET_FILE:example_global_log>)
else()
  redlock_not_built(examples.global_log examples spdlog)
endif()

if(TARGET example_transfer)
  redlock_example_test(examples.transfer check_transfer.py $<TARGET_FILE:example_transfer>)
else()
  redlock_not_built(examples.transfer examples libpq)
endif()

if(TARGET example_metrics)
  redlock_example_test(examples.metrics check_metrics.py $<TARGET_FILE:example_metrics>)
  set_property(TEST examples.metrics APPEND PROPERTY LABELS manual)
  add_dependencies(redlock_manual example_metrics)
else()
  redlock_not_built(examples.metrics "examples;manual" prometheus-cpp)
endif()
