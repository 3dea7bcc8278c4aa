# SPDX-License-Identifier: Apache-2.0
# `cpack -G DEB` makes redlock-dev; libredlock<major>.<minor> if the compiled library is shared; and redlock-tools if
# the command is built.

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
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/RedlockDebianDocs.cmake")

set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_NAME redlock-dev)
set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_DEPENDS "libhiredis-dev")
set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_SUGGESTS "libssl-dev, libasio-dev, prometheus-cpp-dev")
# Other architectures would not find files in a directory such as lib/x86_64-linux-gnu.
if(NOT TARGET redlock_compiled AND CMAKE_INSTALL_LIBDIR STREQUAL "lib")
  set(CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_ARCHITECTURE all)
endif()
set(CPACK_COMPONENT_REDLOCK-DEV_DESCRIPTION
    "This package contains the C++ headers and the CMake and pkg-config files.\nIt also has alerting rules for Prometheus and a dashboard for Grafana.")

if(redlock_compiled_type STREQUAL "SHARED_LIBRARY")
  list(APPEND CPACK_COMPONENTS_ALL redlock)
  get_target_property(soversion redlock_compiled SOVERSION)
  set(CPACK_DEBIAN_REDLOCK_PACKAGE_NAME "libredlock${soversion}")
  set(CPACK_DEBIAN_REDLOCK_PACKAGE_SECTION libs)
  set(CPACK_DEBIAN_REDLOCK_PACKAGE_SHLIBDEPS ON)
  set(CPACK_COMPONENT_REDLOCK_DESCRIPTION "This package contains the shared library.")
  set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
  set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
  file(WRITE "${PROJECT_BINARY_DIR}/debian/triggers" "activate-noawait ldconfig\n")
  set(CPACK_DEBIAN_REDLOCK_PACKAGE_CONTROL_EXTRA "${PROJECT_BINARY_DIR}/debian/triggers")
  set(CPACK_POST_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/RedlockDebianScripts.cmake")
  string(APPEND CPACK_DEBIAN_REDLOCK-DEV_PACKAGE_DEPENDS ", libredlock${soversion} (= ${PROJECT_VERSION})")
endif()

if(REDLOCK_BUILD_TOOLS)
  list(APPEND CPACK_COMPONENTS_ALL tools)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME redlock-tools)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION admin)
  set(CPACK_DEBIAN_TOOLS_PACKAGE_SHLIBDEPS ON)
  set(CPACK_COMPONENT_TOOLS_DESCRIPTION "This package contains the redlock command, for cron jobs and operators.")
endif()

include(CPack)
