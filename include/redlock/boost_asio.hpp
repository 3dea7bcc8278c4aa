// SPDX-License-Identifier: Apache-2.0
// <redlock/asio.hpp> for Boost.Asio, with the same names. A source file can include only one of the two.
#pragma once

#if defined(REDLOCK_ASIO) && !defined(REDLOCK_BOOST_ASIO)
#error "a file can include only one of <redlock/asio.hpp> and <redlock/boost_asio.hpp>"
#endif
#ifndef REDLOCK_BOOST_ASIO
#define REDLOCK_BOOST_ASIO
#endif
#include "redlock/asio.hpp"
