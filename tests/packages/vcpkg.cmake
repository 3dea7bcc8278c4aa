# SPDX-License-Identifier: Apache-2.0
# Runs the port as vcpkg does, with stubs that mimic vcpkg's functions. Call it with -DOUT=<new folder>, and
# optionally with -DFEATURES=<list> and with -DPORT_DIR=<a release's port whose URL starts with file://>.
cmake_minimum_required(VERSION 3.22)

get_filename_component(project "${CMAKE_CURRENT_LIST_DIR}/../.." ABSOLUTE)
set(CURRENT_PORT_DIR "${project}/packaging/vcpkg/ports/redlock")
if(PORT_DIR)
  set(CURRENT_PORT_DIR "${PORT_DIR}")
endif()
set(CURRENT_PACKAGES_DIR "${OUT}/packages/redlock")
if(NOT OUT OR EXISTS "${OUT}")
  message(FATAL_ERROR "OUT must name a new folder")
endif()

function(run)
  execute_process(COMMAND ${ARGN} RESULT_VARIABLE status)
  if(status)
    message(FATAL_ERROR "${status}: ${ARGN}")
  endif()
endfunction()

function(vcpkg_download_distfile result)
  cmake_parse_arguments(arg "" "URLS;FILENAME;SHA512" "" ${ARGN})
  if(NOT arg_URLS MATCHES "^file://")
    message(FATAL_ERROR "this test downloads only local files, not ${arg_URLS}")
  endif()
  file(DOWNLOAD "${arg_URLS}" "${OUT}/${arg_FILENAME}" EXPECTED_HASH "SHA512=${arg_SHA512}")
  set(${result} "${OUT}/${arg_FILENAME}" PARENT_SCOPE)
endfunction()

function(vcpkg_extract_source_archive result)
  cmake_parse_arguments(arg "" "ARCHIVE" "" ${ARGN})
  file(ARCHIVE_EXTRACT INPUT "${arg_ARCHIVE}" DESTINATION "${OUT}/source")
  file(GLOB top "${OUT}/source/*")
  set(${result} "${top}" PARENT_SCOPE)
endfunction()

function(vcpkg_check_features)
  cmake_parse_arguments(arg "" "OUT_FEATURE_OPTIONS" "FEATURES" ${ARGN})
  set(options "")
  while(arg_FEATURES)
    list(POP_FRONT arg_FEATURES feature option)
    if(feature IN_LIST FEATURES)
      list(APPEND options "-D${option}=ON")
    else()
      list(APPEND options "-D${option}=OFF")
    endif()
  endwhile()
  set(${arg_OUT_FEATURE_OPTIONS} "${options}" PARENT_SCOPE)
endfunction()

function(vcpkg_cmake_configure)
  cmake_parse_arguments(arg "" "SOURCE_PATH" "OPTIONS" ${ARGN})
  foreach(kind IN ITEMS Release Debug)
    set(prefix "${CURRENT_PACKAGES_DIR}")
    if(kind STREQUAL "Debug")
      string(APPEND prefix "/debug")
    endif()
    run("${CMAKE_COMMAND}" -S "${arg_SOURCE_PATH}" -B "${OUT}/${kind}" -DCMAKE_BUILD_TYPE=${kind}
        "-DCMAKE_INSTALL_PREFIX=${prefix}" -DCMAKE_INSTALL_LIBDIR=lib -DBUILD_SHARED_LIBS=OFF ${arg_OPTIONS})
  endforeach()
endfunction()

function(vcpkg_cmake_install)
  foreach(kind IN ITEMS Release Debug)
    run("${CMAKE_COMMAND}" --build "${OUT}/${kind}" --target install)
  endforeach()
endfunction()

# The real function moves the CMake files of both builds to share/<package>, beside what is there.
function(vcpkg_cmake_config_fixup)
  cmake_parse_arguments(arg "" "PACKAGE_NAME;CONFIG_PATH" "" ${ARGN})
  if(NOT EXISTS "${CURRENT_PACKAGES_DIR}/${arg_CONFIG_PATH}/redlock-config.cmake")
    message(FATAL_ERROR "there is no CMake package in ${arg_CONFIG_PATH}")
  endif()
  file(COPY "${CURRENT_PACKAGES_DIR}/${arg_CONFIG_PATH}/"
       DESTINATION "${CURRENT_PACKAGES_DIR}/share/${arg_PACKAGE_NAME}")
  file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/lib/cmake" "${CURRENT_PACKAGES_DIR}/debug/lib/cmake")
  # Like the real function, adjust the files: their path to the prefix is now shorter.
  file(GLOB files "${CURRENT_PACKAGES_DIR}/share/${arg_PACKAGE_NAME}/*.cmake")
  foreach(file IN LISTS files)
    file(READ "${file}" text)
    string(REGEX REPLACE "(PACKAGE_PREFIX_DIR \"[^\"]*)/\\.\\./\\.\\./\\.\\./?\"" "\\1/../../\"" text "${text}")
    string(
      REPLACE
        "get_filename_component(_IMPORT_PREFIX \"\${CMAKE_CURRENT_LIST_FILE}\" PATH)\nget_filename_component(_IMPORT_PREFIX \"\${_IMPORT_PREFIX}\" PATH)"
        "get_filename_component(_IMPORT_PREFIX \"\${CMAKE_CURRENT_LIST_FILE}\" PATH)" text "${text}")
    file(WRITE "${file}" "${text}")
  endforeach()
endfunction()

# The real function fails if a .pc file requires a package that the port does not depend on.
function(vcpkg_fixup_pkgconfig)
  file(GLOB files "${CURRENT_PACKAGES_DIR}/lib/pkgconfig/*.pc")
  foreach(file IN LISTS files)
    file(STRINGS "${file}" openssl REGEX "^Requires.*libssl")
    if(openssl AND NOT "tls" IN_LIST FEATURES)
      message(FATAL_ERROR "${file} requires OpenSSL without the feature tls")
    endif()
  endforeach()
endfunction()

function(vcpkg_install_copyright)
  cmake_parse_arguments(arg "" "" "FILE_LIST" ${ARGN})
  configure_file("${arg_FILE_LIST}" "${CURRENT_PACKAGES_DIR}/share/redlock/copyright" COPYONLY)
endfunction()

file(READ "${CURRENT_PORT_DIR}/vcpkg.json" manifest)
string(JSON PORT GET "${manifest}" name)
string(JSON VERSION GET "${manifest}" version)
include("${CURRENT_PORT_DIR}/portfile.cmake")

# vcpkg makes these checks after each build.
foreach(unwanted IN ITEMS debug/include debug/share lib/cmake)
  if(EXISTS "${CURRENT_PACKAGES_DIR}/${unwanted}")
    message(FATAL_ERROR "${unwanted} must not be there")
  endif()
endforeach()
foreach(wanted IN ITEMS share/${PORT}/copyright share/${PORT}/usage share/${PORT}/rules.yml
                        share/${PORT}/dashboard.json include/redlock lib/pkgconfig/redlock.pc)
  if(NOT EXISTS "${CURRENT_PACKAGES_DIR}/${wanted}")
    message(FATAL_ERROR "${wanted} is missing")
  endif()
endforeach()

set(modules redlock)
set(with_tls OFF)
if("tls" IN_LIST FEATURES)
  list(APPEND modules redlock-tls)
  set(with_tls ON)
endif()
set(ENV{PKG_CONFIG_PATH} "${CURRENT_PACKAGES_DIR}/lib/pkgconfig:$ENV{PKG_CONFIG_PATH}")
execute_process(COMMAND pkg-config --cflags --libs ${modules} OUTPUT_VARIABLE flags COMMAND_ERROR_IS_FATAL ANY)
if(NOT flags MATCHES "/packages/redlock/.*include.*-lhiredis" OR (with_tls AND NOT flags MATCHES "-lssl"))
  message(FATAL_ERROR "pkg-config gives: ${flags}")
endif()

run("${CMAKE_COMMAND}" -S "${project}/packaging/conan/test_package" -B "${OUT}/user"
    "-DCMAKE_PREFIX_PATH=${CURRENT_PACKAGES_DIR}" -DCMAKE_BUILD_TYPE=Debug -DWITH_TLS=${with_tls})
run("${CMAKE_COMMAND}" --build "${OUT}/user")
run("${OUT}/user/example")
