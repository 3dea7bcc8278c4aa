// SPDX-License-Identifier: Apache-2.0
// Includes the header without using it, like a file whose own header mentions a lock.
#include <redlock/redlock.hpp>

int main() { return 0; }
