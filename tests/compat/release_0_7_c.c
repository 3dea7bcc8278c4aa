/* SPDX-License-Identifier: Apache-2.0
 * A C program of release 0.7, which uses every name of <redlock/c.h>. Never edit this file. Its argument is
 * the URI of a Unix socket. */
#include <redlock/c.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

/* Programs contain these layouts and values, so a later header must keep them. */
#define HOLDS(name, condition) typedef char holds_##name[(condition) ? 1 : -1]
HOLDS(size_of_error, sizeof(redlock_error) == 1024);
HOLDS(place_of_code, offsetof(redlock_error, code) == 0 && sizeof(((redlock_error*)0)->code) == 4);
HOLDS(place_of_message,
      offsetof(redlock_error, message) == 4 && sizeof(((redlock_error*)0)->message) == 1020);
HOLDS(codes, REDLOCK_OK == 0 && REDLOCK_CONTENDED == 1 && REDLOCK_UNREACHABLE == 2 && REDLOCK_TOO_SLOW == 3 &&
                 REDLOCK_CANCELLED == 4 && REDLOCK_LOST == 5 && REDLOCK_UNKNOWN == 6 &&
                 REDLOCK_INVALID_ARGUMENT == 7 && REDLOCK_SYSTEM == 100 && REDLOCK_LOGIN_REFUSED == 101);
HOLDS(flags_and_waits, REDLOCK_RENEW == 1 && REDLOCK_IGNORE_CANCEL == 2 && REDLOCK_FOREVER == INT64_MAX);
HOLDS(version, REDLOCK_C_VERSION / 10000 == 1);

/* A later header with another signature conflicts with these. */
/* NOLINTBEGIN(readability-redundant-declaration) */
int redlock_version(void);
int redlock_open(const char* const*, void (*)(void*, int, const char*), void*, redlock_client**,
                 redlock_error*);
void redlock_shutdown(redlock_client*);
void redlock_close(redlock_client*);
int redlock_acquire(redlock_client*, const char*, int64_t, int64_t, uint32_t, redlock_lock**, redlock_error*);
int64_t redlock_remaining_ms(const redlock_lock*);
uint64_t redlock_fencing_token(const redlock_lock*);
int redlock_extend(redlock_lock*, int64_t, redlock_error*);
int redlock_unlock(redlock_lock*, redlock_error*);
void redlock_lock_free(redlock_lock*);
/* NOLINTEND(readability-redundant-declaration) */

/* Before each call, all of this gets a byte that is never part of UTF-8. */
enum { unwritten = 0xff };
static struct {
    redlock_error error;
    unsigned char behind[64];
} out;
static redlock_error* const error = &out.error;

static void check(int is_true, const char* text, int line) {
    if (is_true) return;
    fprintf(stderr, "line %d: expected %s; the last error is %d: %.1020s\n", line, text, error->code,
            error->message);
    exit(1);
}
#define CHECK(condition) check(condition, #condition, __LINE__)

static int has_reported(int code) {
    const char* const end = memchr(error->message, 0, sizeof error->message);
    for (size_t i = 0; i < sizeof out.behind; ++i)
        if (out.behind[i] != unwritten) return 0;
    return error->code == code && end != NULL && (end == error->message) == (code == REDLOCK_OK) &&
           strchr(error->message, unwritten) == NULL;
}
#define GIVES(code, call) (memset(&out, unwritten, sizeof out), CHECK((call) == (code) && has_reported(code)))

/* The context is the end of a pipe. */
static void note_warning(void* context, int priority, const char* line) {
    CHECK((priority == LOG_WARNING || priority == LOG_ERR) && line[0] != '\0');
    CHECK(write(*(int*)context, line, 1) == 1);
}

static void lock_and_unlock(redlock_client* client) {
    redlock_lock* lock = NULL;
    GIVES(REDLOCK_OK, redlock_acquire(client, "plain", 20000, 20000, 0, &lock, error));
    const uint64_t token = redlock_fencing_token(lock);
    CHECK(token > 0 && redlock_remaining_ms(lock) > 0 && redlock_remaining_ms(lock) <= 20000);
    redlock_lock* other = lock;
    GIVES(REDLOCK_CONTENDED, redlock_acquire(client, "plain", 20000, 0, 0, &other, error));
    CHECK(other == NULL);
    GIVES(REDLOCK_OK, redlock_extend(lock, 600000, error));
    CHECK(redlock_remaining_ms(lock) > 20000);
    GIVES(REDLOCK_OK, redlock_unlock(lock, error));
    CHECK(redlock_remaining_ms(lock) == 0);
    redlock_lock_free(lock);

    GIVES(REDLOCK_OK, redlock_acquire(client, "plain", 600000, 20000, 0, &lock, error));
    CHECK(redlock_fencing_token(lock) > token);
    redlock_lock_free(lock);
    CHECK(redlock_acquire(client, "plain", 20000, 20000, 0, &lock, NULL) == REDLOCK_OK);
    redlock_lock_free(lock);
}

static void outlive_the_ttl(redlock_client* client) {
    redlock_lock* renewed = NULL;
    redlock_lock* expiring = NULL;
    redlock_lock* next = NULL;
    GIVES(REDLOCK_OK, redlock_acquire(client, "renewed", 2000, 20000, REDLOCK_RENEW, &renewed, error));
    GIVES(REDLOCK_OK, redlock_acquire(client, "expiring", 2000, 20000, 0, &expiring, error));
    GIVES(REDLOCK_OK, redlock_acquire(client, "expiring", 20000, REDLOCK_FOREVER, 0, &next, error));
    CHECK(redlock_remaining_ms(expiring) == 0 && redlock_remaining_ms(renewed) > 0);
    GIVES(REDLOCK_LOST, redlock_extend(expiring, 20000, error));
    redlock_lock_free(next);
    redlock_lock_free(expiring);
    redlock_lock_free(renewed);
}

static void shut_down(redlock_client* client) {
    redlock_lock* lock = NULL;
    redlock_shutdown(client);
    GIVES(REDLOCK_CANCELLED, redlock_acquire(client, "last", 20000, 20000, 0, &lock, error));
    GIVES(REDLOCK_OK, redlock_acquire(client, "last", 20000, 20000, REDLOCK_IGNORE_CANCEL, &lock, error));
    redlock_close(client);
    GIVES(REDLOCK_OK, redlock_unlock(lock, error));
    redlock_lock_free(lock);
}

static void fail_to_lock(const char* const* settings, int code) {
    redlock_client* client = NULL;
    redlock_lock* lock = NULL;
    int warnings[2];
    char first = 0;
    CHECK(pipe(warnings) == 0);
    GIVES(REDLOCK_OK, redlock_open(settings, note_warning, &warnings[1], &client, error));
    GIVES(code, redlock_acquire(client, "never", 20000, 0, 0, &lock, error));
    CHECK(read(warnings[0], &first, 1) == 1);
    redlock_close(client);
}

int main(int argc, char** argv) {
    const char* const uri = argc == 2 ? argv[1] : "unix://";
    const char* const path = uri + strlen("unix://");
    char missing[256];
    const char* const settings[] = {"nodes", uri, "owner", "frozen", "environment", "no", NULL};
    const char* const misspelt[] = {"hots", path, NULL};
    const char* const stranger[] = {"host", path, "user", "nobody", "password", "wrong", NULL};
    const char* const absent[] = {"host", missing, NULL};
    redlock_client* client = (redlock_client*)missing; /* a failure must overwrite it */
    redlock_lock* lock = NULL;

    CHECK(redlock_version() >= REDLOCK_C_VERSION && redlock_version() / 10000 == 1);
    GIVES(REDLOCK_INVALID_ARGUMENT, redlock_open(misspelt, NULL, NULL, &client, error));
    CHECK(client == NULL);
    GIVES(REDLOCK_OK, redlock_open(settings, NULL, NULL, &client, error));
    GIVES(REDLOCK_INVALID_ARGUMENT, redlock_acquire(client, "plain", 20000, -1, 0, &lock, error));
    lock_and_unlock(client);
    outlive_the_ttl(client);
    shut_down(client);

    snprintf(missing, sizeof missing, "%s.missing", path);
    fail_to_lock(absent, REDLOCK_UNREACHABLE);
    fail_to_lock(stranger, REDLOCK_LOGIN_REFUSED);
    return 0;
}
