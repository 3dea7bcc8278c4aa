# SPDX-License-Identifier: Apache-2.0
# The programs that run.sh starts. The cases need root, so they are not entries of ctest.
redlock_program(redlock_network_client COMPILED client.cpp)
redlock_program(redlock_network_referee COMPILED referee.cpp ../chaos/judge.cpp)
foreach(program IN ITEMS redlock_network_client redlock_network_referee)
  target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}/..")
endforeach()
