// SPDX-License-Identifier: Apache-2.0
// Locks from C99.
//
//     cc orders.c $(pkg-config --cflags --libs redlock-c) -o orders && ./orders [HOST[:PORT]]

// [program]
#include <inttypes.h>
#include <redlock/c.h>
#include <stdio.h>
#include <stdlib.h>

static int fail(const char* message) {
    fprintf(stderr, "%s\n", message);
    return 1;
}

static int ship(const redlock_lock* lock) {
    for (int parcel = 0; parcel < 3; ++parcel) {
        if (redlock_remaining_ms(lock) < 1000) return fail("the lock ran out");
        printf("ships with the fencing token %" PRIu64 "\n", redlock_fencing_token(lock));
    }
    return 0;
}

int main(int argc, char** argv) {
    const char* host = argc > 1 ? argv[1] : "127.0.0.1:6379";
    const char* settings[] = {"host", host, "password", getenv("REDIS_PASSWORD"), NULL};
    redlock_client* client = NULL;  // all threads may share it
    redlock_error error;
    if (redlock_open(settings, NULL, NULL, &client, &error) != REDLOCK_OK) return fail(error.message);

    // The ttl is 10 s, and the call waits up to 15 s.
    redlock_lock* lock = NULL;
    const int code = redlock_acquire(client, "orders/42", 10000, 15000, REDLOCK_RENEW, &lock, &error);
    const int status = code == REDLOCK_OK ? ship(lock) : fail(error.message);
    redlock_lock_free(lock);  // releases it
    redlock_close(client);
    return status;
}
// [program end]
