// SPDX-License-Identifier: Apache-2.0
// Includes hiredis and the standard headers that a user needs anyway. All costs are relative to this file.
#include <hiredis/hiredis.h>

#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

int main() { return 0; }
