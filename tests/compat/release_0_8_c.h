/* SPDX-License-Identifier: Apache-2.0
 * What <redlock/c.h> declares in release 0.8. Never edit this file. */
#ifndef REDLOCK_C_H
#define REDLOCK_C_H

#include <stddef.h>
#include <stdint.h>

#define REDLOCK_C_VERSION 10100
#define REDLOCK_FOREVER INT64_MAX
#define REDLOCK_RENEW 1U
#define REDLOCK_IGNORE_CANCEL 2U
#define REDLOCK_KEEP_DEADLINE 4U
#define REDLOCK_OPTIONS_INIT {sizeof(redlock_options), 0, 10000, 0, REDLOCK_FOREVER, REDLOCK_FOREVER, 0}

enum {
    REDLOCK_OK = 0,
    REDLOCK_CONTENDED = 1,
    REDLOCK_UNREACHABLE = 2,
    REDLOCK_TOO_SLOW = 3,
    REDLOCK_CANCELLED = 4,
    REDLOCK_LOST = 5,
    REDLOCK_UNKNOWN = 6,
    REDLOCK_INVALID_ARGUMENT = 7,
    REDLOCK_SYSTEM = 100,
    REDLOCK_LOGIN_REFUSED = 101
};

typedef struct redlock_error {
    int code;
    char message[1020];
} redlock_error;

typedef struct redlock_options {
    uint32_t size;
    uint32_t flags;
    int64_t ttl_ms;
    int64_t wait_ms;
    int64_t wait_unreachable_ms;
    int64_t renew_limit_ms;
    int64_t at_least_ms;
} redlock_options;

typedef struct redlock_holder {
    int64_t remaining_ms;
    int is_held;
    char owner[1028];
} redlock_holder;

typedef struct redlock_client redlock_client;
typedef struct redlock_lock redlock_lock;
typedef void (*redlock_log_fn)(void* context, int priority, const char* line);
typedef void (*redlock_lost_fn)(void* context);

int redlock_version(void);
int redlock_open(const char* const* settings, redlock_log_fn log, void* log_context, redlock_client** client,
                 redlock_error* error);
void redlock_shutdown(redlock_client* client);
void redlock_close(redlock_client* client);
int redlock_acquire(redlock_client* client, const char* name, int64_t ttl_ms, int64_t wait_ms, uint32_t flags,
                    redlock_lock** lock, redlock_error* error);
int64_t redlock_remaining_ms(const redlock_lock* lock);
uint64_t redlock_fencing_token(const redlock_lock* lock);
int redlock_extend(redlock_lock* lock, int64_t ttl_ms, redlock_error* error);
int redlock_unlock(redlock_lock* lock, redlock_error* error);
void redlock_lock_free(redlock_lock* lock);
int redlock_acquire_with(redlock_client* client, const char* name, const redlock_options* options,
                         redlock_lock** lock, redlock_error* error);
int redlock_on_lost(redlock_lock* lock, redlock_lost_fn function, void* context, redlock_error* error);
int redlock_detach(redlock_lock* lock, const char** text, redlock_error* error);
int redlock_adopt(redlock_client* client, const char* text, const redlock_options* options,
                  redlock_lock** lock, redlock_error* error);
int redlock_inspect(redlock_client* client, const char* name, redlock_holder* holder, size_t size,
                    redlock_error* error);

#endif
