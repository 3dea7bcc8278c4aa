/* SPDX-License-Identifier: Apache-2.0
 * Calls the C library without opening a connection. A client for a TLS node opens only if it has TLS. */
#include <redlock/c.h>
#include <stdio.h>

int main(void) {
    const char* const settings[] = {"nodes", "rediss://redis.invalid", NULL};
    redlock_client* client = NULL;
    const int code = redlock_open(settings, NULL, NULL, &client, NULL);
    redlock_close(client);
    printf("redlock for C %s TLS\n", code == REDLOCK_OK ? "with" : "without");
    return code != REDLOCK_OK && code != REDLOCK_INVALID_ARGUMENT;
}
