# SPDX-License-Identifier: Apache-2.0
# Installs the prebuilt C library as two components: redlock-c for running programs, and redlock-c-dev for building
# them. Its headers are in redlock-dev, which thus stays independent of the architecture.

# Lists the linker flags of the libraries that libredlock-c.a needs. With Requires.private, pkg-config would give their
# compiler flags to every user, and those of hiredis change the size of off_t.
function(redlock_list_static_dependencies result)
  set(modules hiredis)
  if(redlock_c_has_tls)
    list(APPEND modules libssl libcrypto)
  endif()
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(redlock_pc_c QUIET ${modules})
  endif()
  if(redlock_pc_c_FOUND)
    set(flags ${redlock_pc_c_STATIC_LDFLAGS})
  else()
    list(TRANSFORM modules REPLACE "^(lib)?(.+)$" "-l\\2" OUTPUT_VARIABLE flags)
  endif()
  foreach(directory IN LISTS CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    list(REMOVE_ITEM flags "-L${directory}")
  endforeach()
  list(TRANSFORM redlock_cxx_runtime PREPEND -l OUTPUT_VARIABLE runtime)
  list(APPEND flags ${runtime} -pthread)
  list(TRANSFORM flags REPLACE " " "\\\\ ")
  list(JOIN flags " " text)
  set(${result} "${text}" PARENT_SCOPE)
endfunction()

redlock_list_static_dependencies(redlock_pc_private_libs)
foreach(file IN ITEMS redlock-c.pc redlock-c-prebuilt.cmake)
  configure_file("${PROJECT_SOURCE_DIR}/cmake/${file}.in" "${PROJECT_BINARY_DIR}/${file}" @ONLY)
endforeach()

# Users may install the headers from the preset "install" without building anything.
install(CODE [[if(EXISTS "$<TARGET_FILE:redlock_c>" AND EXISTS "$<TARGET_FILE:redlock_c_static>")]] ALL_COMPONENTS)
install(
  TARGETS redlock_c redlock_c_static
  EXPORT redlock-c-targets
  LIBRARY COMPONENT redlock-c NAMELINK_COMPONENT redlock-c-dev
  ARCHIVE COMPONENT redlock-c-dev)
redlock_export(redlock-c redlock-c-dev)
install(FILES "${PROJECT_BINARY_DIR}/redlock-c-prebuilt.cmake" DESTINATION "${REDLOCK_INSTALL_CMAKEDIR}" COMPONENT redlock-c-dev)
install(FILES "${PROJECT_BINARY_DIR}/redlock-c.pc" DESTINATION "${REDLOCK_INSTALL_PKGCONFIGDIR}" COMPONENT redlock-c-dev)
install(CODE [[else()
  message(STATUS "Skipping libredlock-c, which has not been built")
endif()]] ALL_COMPONENTS)
