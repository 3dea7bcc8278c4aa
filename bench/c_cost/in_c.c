/* SPDX-License-Identifier: Apache-2.0
 * in_c NODES WAIT RENEW UNLOCK ALSO CYCLES: takes and releases a lock, as in_cxx.cpp does. */
#include <redlock/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <valgrind/callgrind.h>

static void ignore(void* context) { (void)context; }

/* Does what the letter says, between the acquire and the release. */
static int also(char letter, redlock_client* client, const redlock_options* how, redlock_lock** lock,
                redlock_error* error) {
    redlock_holder holder;
    if (letter == 'i') return redlock_inspect(client, "orders/42", &holder, sizeof holder, error);
    if (letter == 'l') return redlock_on_lost(*lock, ignore, NULL, error);
    if (letter != 'h') return REDLOCK_OK;
    redlock_lock* const first = *lock;
    const char* text;
    const int has_failed =
        redlock_detach(first, &text, error) || redlock_adopt(client, text, how, lock, error);
    redlock_lock_free(first);
    return has_failed;
}

int main(int argc, char** argv) {
    if (argc != 7) return 2;
    const char* const settings[] = {"nodes", argv[1], "environment", "no", NULL};
    redlock_options how = REDLOCK_OPTIONS_INIT;
    how.ttl_ms = 60000;
    how.wait_ms = atoi(argv[2]);
    how.flags = atoi(argv[3]) ? REDLOCK_RENEW : 0;
    const int unlocks = atoi(argv[4]);
    const char letter = argv[5][0];
    const int cycles = atoi(argv[6]);
    if (letter == 'o') how.wait_unreachable_ms = how.renew_limit_ms = 600000;
    redlock_client* client;
    redlock_error error;
    if (redlock_open(settings, NULL, NULL, &client, &error)) return fprintf(stderr, "%s\n", error.message), 1;

    for (int cycle = -200; cycle < cycles; ++cycle) {
        if (cycle == 0) CALLGRIND_START_INSTRUMENTATION;
        redlock_lock* lock;
        const int code = letter == 'o' ? redlock_acquire_with(client, "orders/42", &how, &lock, &error)
                                       : redlock_acquire(client, "orders/42", how.ttl_ms, how.wait_ms,
                                                         how.flags, &lock, &error);
        if (code || also(letter, client, &how, &lock, &error) || (unlocks && redlock_unlock(lock, &error)))
            return fprintf(stderr, "%s\n", error.message), 1;
        redlock_lock_free(lock);
    }
    CALLGRIND_STOP_INSTRUMENTATION;
    redlock_close(client);
    return 0;
}
