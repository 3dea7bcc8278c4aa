// SPDX-License-Identifier: Apache-2.0
// A shared library that is built with hidden visibility.
#include "redlock/result.hpp"

namespace redlock::test {

[[gnu::visibility("default")]] void throw_from_hidden_library() { throw Error{Failure{errc::contended}}; }

}  // namespace redlock::test
