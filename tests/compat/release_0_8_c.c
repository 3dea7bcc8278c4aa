/* SPDX-License-Identifier: Apache-2.0
 * A C program of release 0.8, which calls every function of <redlock/c.h>. Never edit this file. Its argument
 * is the URI of a Unix socket. */
#include <redlock/c.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Programs contain these layouts and values, so a later header must keep them. */
#define HOLDS(name, condition) typedef char holds_##name[(condition) ? 1 : -1]
HOLDS(options, offsetof(redlock_options, size) == 0 && offsetof(redlock_options, flags) == 4 &&
                   offsetof(redlock_options, ttl_ms) == 8 && offsetof(redlock_options, wait_ms) == 16 &&
                   offsetof(redlock_options, wait_unreachable_ms) == 24 &&
                   offsetof(redlock_options, renew_limit_ms) == 32 &&
                   offsetof(redlock_options, at_least_ms) == 40);
HOLDS(holder, offsetof(redlock_holder, remaining_ms) == 0 && offsetof(redlock_holder, is_held) == 8 &&
                  offsetof(redlock_holder, owner) == 12 && sizeof(((redlock_holder*)0)->owner) == 1028);
HOLDS(flag, REDLOCK_KEEP_DEADLINE == 4);

/* A later header with another signature conflicts with these. */
/* NOLINTBEGIN(readability-redundant-declaration) */
int redlock_acquire_with(redlock_client*, const char*, const redlock_options*, redlock_lock**,
                         redlock_error*);
int redlock_on_lost(redlock_lock*, void (*)(void*), void*, redlock_error*);
int redlock_detach(redlock_lock*, const char**, redlock_error*);
int redlock_adopt(redlock_client*, const char*, const redlock_options*, redlock_lock**, redlock_error*);
int redlock_inspect(redlock_client*, const char*, redlock_holder*, size_t, redlock_error*);
/* NOLINTEND(readability-redundant-declaration) */

static redlock_error error;

static void check(int is_true, const char* text, int line) {
    if (is_true) return;
    fprintf(stderr, "line %d: expected %s; the last error is %d: %s\n", line, text, error.code,
            error.message);
    exit(1);
}
#define CHECK(condition) check(condition, #condition, __LINE__)

/* The context is the end of a pipe. */
static void note_loss(void* context) { CHECK(write(*(int*)context, "", 1) == 1); }

/* A later library must not write behind this release's struct. */
static redlock_holder holder_of(redlock_client* client, const char* name) {
    struct {
        redlock_holder holder;
        int64_t behind;
    } out = {.behind = -1};
    CHECK(redlock_inspect(client, name, &out.holder, sizeof out.holder, &error) == REDLOCK_OK);
    CHECK(out.behind == -1);
    return out.holder;
}

static void hand_over(redlock_client* client) {
    redlock_lock* first = NULL;
    redlock_lock* second = NULL;
    const char* text = NULL;
    CHECK(redlock_acquire(client, "handed", 20000, 20000, REDLOCK_KEEP_DEADLINE, &first, &error) ==
          REDLOCK_OK);
    CHECK(redlock_detach(first, &text, &error) == REDLOCK_OK && redlock_remaining_ms(first) == 0);
    const redlock_holder holder = holder_of(client, "handed");
    CHECK(holder.is_held == 1 && holder.remaining_ms > 0 && strcmp(holder.owner, "frozen") == 0);
    CHECK(redlock_adopt(client, text, NULL, &second, &error) == REDLOCK_OK);
    redlock_lock_free(first);
    CHECK(redlock_fencing_token(second) > 0 && redlock_extend(second, 20000, &error) == REDLOCK_OK);
    CHECK(redlock_unlock(second, &error) == REDLOCK_OK && holder_of(client, "handed").is_held == 0);
    redlock_lock_free(second);
}

/* A later library must not read behind this release's struct. */
static void use_options(redlock_client* client) {
    struct {
        redlock_options how;
        int64_t behind;
    } in = {REDLOCK_OPTIONS_INIT, -1};
    redlock_lock* lock = NULL;
    int losses[2];
    char byte = 0;
    in.how.wait_ms = in.how.wait_unreachable_ms = 20000;
    in.how.ttl_ms = in.how.at_least_ms = 60000;
    CHECK(redlock_acquire_with(client, "left", &in.how, &lock, &error) == REDLOCK_OK);
    redlock_lock_free(lock);
    CHECK(holder_of(client, "left").remaining_ms > 20000);

    in.how.at_least_ms = 0;
    in.how.flags = REDLOCK_RENEW;
    in.how.ttl_ms = in.how.renew_limit_ms = 500;
    CHECK(pipe(losses) == 0 && redlock_acquire_with(client, "limited", &in.how, &lock, &error) == REDLOCK_OK);
    CHECK(redlock_on_lost(lock, note_loss, &losses[1], &error) == REDLOCK_OK);
    CHECK(read(losses[0], &byte, 1) == 1 && redlock_remaining_ms(lock) == 0);
    redlock_lock_free(lock);
}

int main(int argc, char** argv) {
    const char* const settings[] = {"nodes", argc == 2 ? argv[1] : "", "owner", "frozen", NULL};
    redlock_client* client = NULL;
    CHECK(redlock_version() >= 10100);
    CHECK(redlock_open(settings, NULL, NULL, &client, &error) == REDLOCK_OK);
    hand_over(client);
    use_options(client);
    redlock_shutdown(client);
    redlock_close(client);
    return 0;
}
