// SPDX-License-Identifier: Apache-2.0
// Notices a program that mixes two versions of hiredis.
#pragma once

#include <cstddef>
#include <cstring>
#include <stdexcept>
#include <string>

#include "redlock/detail/base/hiredis.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Throws std::logic_error if the headers are hiredis 0.x and the library is 1.x, or the reverse. Their
/// structs differ, so the first reply would corrupt the heap. hiredis has no function that returns its
/// version, but in a new reader the field after `maxbuf` is zero in 0.x and a positive limit in 1.x.
inline void check_hiredis_version() {
#if HIREDIS_MAJOR <= 1
    redisReader* reader = redisReaderCreate();
    if (reader == nullptr) return;  // out of memory, which the connections report
    long long limit = 0;
    const char* bytes = reinterpret_cast<const char*>(reader);
    std::memcpy(&limit, bytes + offsetof(redisReader, maxbuf) + sizeof reader->maxbuf, sizeof limit);
    redisReaderFree(reader);
    const int linked_major = limit == 0 ? 0 : 1;
    if (linked_major == HIREDIS_MAJOR) return;
    throw std::logic_error{
        "redlock: compiled with the headers of hiredis " + std::to_string(HIREDIS_MAJOR) +
        ".x but linked with hiredis " + std::to_string(linked_major) +
        ".x; build redlock, or its C library, with the hiredis that you link (docs/reference/builds.md)"};
#endif
}

}}}  // namespace redlock::detail
