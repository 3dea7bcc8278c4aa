# SPDX-License-Identifier: Apache-2.0
# `cpack -G DEB` makes redlock-dev; libredlock<major>.<minor> if the compiled library is shared; libredlock-c1 and
# libredlock-c-dev if the C library is built; and redlock-tools if the command is built.

# The maintainer is the person who builds the packages. The default address is deliberately undeliverable.
if(NOT CPACK_PACKAGE_CONTACT)
  set(CPACK_PACKAGE_CONTACT "redlock local build <nobody@redlock.invalid>")
  if(NOT "$ENV{DEBFULLNAME}" STREQUAL "" AND NOT "$ENV{DEBEMAIL}" STREQUAL "")
    set(CPACK_PACKAGE_CONTACT "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
  endif()
endif()

set(CPACK_PACKAGE_NAME redlock)
set(CPACK_PACKAGE_VENDOR "the authors of redlock")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_RESOURCE_FILE_LICENSE "${PROJECT_SOURCE_DIR}/LICENSE")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION libdevel)
set(CPACK_COMPONENTS_ALL redlock-dev)
set(CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/RedlockDebianDocs.cmake")

set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_NAME redlock-dev)
set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_DEPENDS "libhiredis-dev")
set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_SUGGESTS "libssl-dev, libasio-dev, prometheus-cpp-dev")
# Other architectures would not find files in a directory such as lib/x86_64-linux-gnu.
if(NOT TARGET redlock_compiled AND CMAKE_INSTALL_LIBDIR STREQUAL "lib")
  set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_ARCHITECTURE all)
endif()
set(CPACK_COMPONENT_REDLOCK-DEV_DESCRIPTION
    "This package contains the headers and the CMake and pkg-config files.\nIt also has alerting rules for Prometheus and a dashboard for Grafana.")

set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_POST_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/RedlockDebianScripts.cmake")

# dpkg-shlibdeps reads the system's libstdc++, and asks for one that is too old to start our code. A package may depend
# on libstdc++ only once.
if(NOT REDLOCK_HAS_LIBCXX)
  set(CPACK_DEBIAN_REDLOCK_PACKAGE_BREAKS "libstdc++6 (<< 16)")
  if(NOT redlock_has_static_runtime)
    set(CPACK_DEBIAN_REDLOCK-C_PACKAGE_BREAKS "${CPACK_DEBIAN_REDLOCK_PACKAGE_BREAKS}")
    set(CPACK_DEBIAN_TOOLS_PACKAGE_BREAKS "${CPACK_DEBIAN_REDLOCK_PACKAGE_BREAKS}")
  endif()
endif()

# Makes the component a package that is named after the target's SONAME, and sets redlock_runtime to a dependency on it.
macro(redlock_package_shared_library component target description)
  string(TOUPPER ${component} upper)
  get_target_property(name ${target} OUTPUT_NAME)
  get_target_property(soversion ${target} SOVERSION)
  list(APPEND CPACK_COMPONENTS_ALL ${component})
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME "lib${name}${soversion}")
  set(CPACK_DEBIAN_${upper}_PACKAGE_SECTION libs)
  set(CPACK_DEBIAN_${upper}_PACKAGE_SHLIBDEPS ON)
  set(CPACK_COMPONENT_${upper}_DESCRIPTION "${description}")
  file(WRITE "${PROJECT_BINARY_DIR}/debian/triggers" "activate-noawait ldconfig\n")
  set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA "${PROJECT_BINARY_DIR}/debian/triggers")
  set(redlock_runtime "lib${name}${soversion} (= ${PROJECT_VERSION})")
endmacro()

if(redlock_compiled_type STREQUAL "SHARED_LIBRARY")
  redlock_package_shared_library(redlock redlock_compiled "This package contains the shared library.")
  string(APPEND CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_DEPENDS ", ${redlock_runtime}")
endif()

if(REDLOCK_BUILD_C)
  redlock_package_shared_library(redlock-c redlock_c "This package contains the shared library for C and C++11.")
  list(APPEND CPACK_COMPONENTS_ALL redlock-c-dev)
  set(CPACK_DEBIAN_REDLOCK-C-DEV_PACKAGE_NAME libredlock-c-dev)
  set(CPACK_DEBIAN_REDLOCK-C-DEV_PACKAGE_DEPENDS "${redlock_runtime}, redlock-dev (= ${PROJECT_VERSION})")
  # Static linking needs these too. In Debian 13, libssl-dev needs the last two, but does not depend on them.
  set(libraries ssl z zstd)
  set(packages libssl-dev zlib1g-dev libzstd-dev)
  foreach(library package IN ZIP_LISTS libraries packages)
    if(redlock_pc_private_libs MATCHES "-l${library} ")
      string(APPEND CPACK_DEBIAN_REDLOCK-C-DEV_PACKAGE_DEPENDS ", ${package}")
    endif()
  endforeach()
  set(CPACK_COMPONENT_REDLOCK-C-DEV_DESCRIPTION
      "This package contains the static library for C and C++11, and its CMake and\npkg-config files.")
endif()

if(REDLOCK_BUILD_TOOLS)
  list(APPEND CPACK_COMPONENTS_ALL tools)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME redlock-tools)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION admin)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_SHLIBDEPS ON)
  set(CPACK_COMPONENT_TOOLS_DESCRIPTION "This package contains the redlock command, for cron jobs and operators.")
endif()

include(CPack)
