/* SPDX-License-Identifier: Apache-2.0
 * in_c NODES WAIT RENEW UNLOCK CYCLES: takes and releases a lock, as in_cxx.cpp does. */
#include <redlock/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <valgrind/callgrind.h>

int main(int argc, char** argv) {
    if (argc != 6) return 2;
    const char* const settings[] = {"nodes", argv[1], "environment", "no", NULL};
    const int wait = atoi(argv[2]);
    const uint32_t flags = atoi(argv[3]) ? REDLOCK_RENEW : 0;
    const int unlocks = atoi(argv[4]);
    const int cycles = atoi(argv[5]);
    redlock_client* client;
    redlock_error error;
    if (redlock_open(settings, NULL, NULL, &client, &error)) return fprintf(stderr, "%s\n", error.message), 1;

    for (int cycle = -200; cycle < cycles; ++cycle) {
        if (cycle == 0) CALLGRIND_START_INSTRUMENTATION;
        redlock_lock* lock;
        if (redlock_acquire(client, "orders/42", 60000, wait, flags, &lock, &error) ||
            (unlocks && redlock_unlock(lock, &error)))
            return fprintf(stderr, "%s\n", error.message), 1;
        redlock_lock_free(lock);
    }
    CALLGRIND_STOP_INSTRUMENTATION;
    redlock_close(client);
    return 0;
}
