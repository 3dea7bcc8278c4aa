// SPDX-License-Identifier: Apache-2.0
// For the source of a compiled library. GNU's linkers print the section .gnu.warning.NAME if a program
// refers to NAME, and every program with a sanitizer refers to its init function.
#pragma once

#if defined(__ELF__) && !__has_feature(thread_sanitizer)
asm(R"(.pushsection .gnu.warning.__tsan_init
.string "redlock is built without -fsanitize=thread and will show false races; see docs/reference/builds.md"
.popsection)");
#endif
#if defined(__ELF__) && !__has_feature(address_sanitizer) && !defined(REDLOCK_C_EXPORT)
asm(R"(.pushsection .gnu.warning.__asan_init
.string "redlock is built without -fsanitize=address and is not checked; see docs/reference/builds.md"
.popsection)");
#endif
