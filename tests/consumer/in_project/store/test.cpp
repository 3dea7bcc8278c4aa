// SPDX-License-Identifier: Apache-2.0
// Uses the library with the node in its argument.
#include "store.hpp"

int main(int argc, char** argv) { return argc == 2 && take_turns(argv[1]) ? 0 : 1; }
