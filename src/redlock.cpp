// SPDX-License-Identifier: Apache-2.0
// This is the only source file of the compiled library, redlock::compiled.
#include "redlock/src.hpp"
