# SPDX-License-Identifier: Apache-2.0
# Creates redlock::asio (for <redlock/asio.hpp>) if standalone Asio is installed, and redlock::boost_asio (for
# <redlock/boost_asio.hpp>) if Boost.Asio is. The project and its installed package both read this file.

foreach(redlock_target IN ITEMS asio boost_asio)
  set(redlock_header asio.hpp)
  if(redlock_target STREQUAL "boost_asio")
    set(redlock_header boost/asio.hpp)
  endif()
  string(TOUPPER "REDLOCK_${redlock_target}_INCLUDE" redlock_include)
  find_path(${redlock_include} ${redlock_header})
  mark_as_advanced(${redlock_include})
  if(${redlock_include} AND NOT TARGET redlock::${redlock_target})
    add_library(redlock::${redlock_target} INTERFACE IMPORTED GLOBAL)
    target_link_libraries(redlock::${redlock_target} INTERFACE redlock::redlock)
    target_include_directories(redlock::${redlock_target} SYSTEM INTERFACE "${${redlock_include}}")
  endif()
endforeach()
unset(redlock_target)
unset(redlock_header)
unset(redlock_include)
