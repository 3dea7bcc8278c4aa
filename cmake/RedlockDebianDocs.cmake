# SPDX-License-Identifier: Apache-2.0
# CPack runs this on the staged files. It adds what Debian policy requires of every package: a copyright file, a
# changelog and compressed manual pages.
if(NOT CPACK_GENERATOR STREQUAL "DEB")
  return()
endif()

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
string(TIMESTAMP year "%Y" UTC)
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  string(TOUPPER "CPACK_DEBIAN_${component}_PACKAGE_NAME" name_variable)
  set(share "${CPACK_TEMPORARY_DIRECTORY}/${component}${CPACK_PACKAGING_INSTALL_PREFIX}/share")
  set(doc "${share}/doc/${${name_variable}}")

  if(EXISTS "${share}/doc/redlock") # no two packages may have the same file
    file(RENAME "${share}/doc/redlock" "${doc}")
  endif()
  file(WRITE "${doc}/copyright"
       "Copyright ${year} ${CPACK_PACKAGE_VENDOR}\n\n"
       "License: Apache-2.0. The full text is in /usr/share/common-licenses/Apache-2.0.\n")
  file(WRITE "${doc}/changelog"
       "${${name_variable}} (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium\n\n"
       "  * Build redlock ${CPACK_PACKAGE_VERSION}. NEWS.gz lists the changes.\n\n"
       " -- ${CPACK_PACKAGE_CONTACT}  ${date}\n")
  file(COPY_FILE "${CMAKE_CURRENT_LIST_DIR}/../CHANGELOG.md" "${doc}/NEWS")

  file(GLOB manuals "${share}/man/man1/*.1")
  execute_process(COMMAND gzip -9n "${doc}/changelog" "${doc}/NEWS" ${manuals} COMMAND_ERROR_IS_FATAL ANY)
  # The builder's umask must not reach the package.
  execute_process(COMMAND chmod -R u=rwX,go=rX "${CPACK_TEMPORARY_DIRECTORY}/${component}" COMMAND_ERROR_IS_FATAL ANY)
endforeach()
