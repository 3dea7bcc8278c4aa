/* SPDX-License-Identifier: Apache-2.0
 * A call site in C99 that was SET NX with an expiry, in a loop, and a script to release. It locks "lock:7".
 * The arguments are the settings, as in: host 127.0.0.1 port 6379. The exit status is the code. */
#include <inttypes.h>
#include <redlock/c.h>
#include <stdio.h>

static int log_in(redlock_client* locks, int user) {
    char name[32];
    redlock_lock* lock = NULL;
    redlock_error error;
    snprintf(name, sizeof name, "lock:%d", user);
    if (redlock_acquire(locks, name, 10000, 5000, 0, &lock, &error) == REDLOCK_OK) {
        printf("user %d, fencing token %" PRIu64 "\n", user, redlock_fencing_token(lock));
        redlock_unlock(lock, &error);
        redlock_lock_free(lock);
    }
    if (error.code != REDLOCK_OK) fprintf(stderr, "%s\n", error.message);
    return error.code;
}

int main(int argc, char** argv) {
    redlock_client* locks = NULL;
    redlock_error error;
    if (argc < 1) return 2;
    if (redlock_open((const char* const*)argv + 1, NULL, NULL, &locks, &error) != REDLOCK_OK) {
        fprintf(stderr, "%s\n", error.message);
        return error.code;
    }
    const int code = log_in(locks, 7);
    redlock_close(locks);
    return code;
}
