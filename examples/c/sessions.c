// SPDX-License-Identifier: Apache-2.0
// A server that forks four workers, and locks a session for each request:  sessions PORT [LIMIT_MS]
// A request has two lines: the session's ID, and its new data. REDLOCK_NODES names Redis.
//
//     printf '42\ncart=3\n' | nc 127.0.0.1 PORT
#define _POSIX_C_SOURCE 200809L  // NOLINT(*-identifier*)

#include <arpa/inet.h>
#include <inttypes.h>
#include <redlock/c.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { worker_count = 4 };
static int listener = -1;
static int64_t limit_ms = 60000;

// Stands in for your handler. It hangs for as long as the client does.
static void run_request(FILE* request, char data[static 100]) {
    if (fscanf(request, "%99s", data) != 1) data[0] = '\0';
}

// Stands in for your data store.
static void save(const char* name, const char* data, uint64_t fencing_token) {
    printf("%s is %s, with the fencing token %" PRIu64 "\n", name, data, fencing_token);
    fflush(stdout);
}

// [worker]
static int handle(redlock_client* client, FILE* request) {
    char id[65], name[80], data[100];
    if (fscanf(request, "%64s", id) != 1) return 400;
    snprintf(name, sizeof name, "session/%s", id);

    redlock_options how = REDLOCK_OPTIONS_INIT;
    how.ttl_ms = 3000;              // a worker that crashes keeps the session this long
    how.flags = REDLOCK_RENEW;      // a slow one keeps it longer,
    how.renew_limit_ms = limit_ms;  // but one that hangs loses it at the time limit
    how.wait_ms = 10000;            // wait for other requests of this session,
    how.wait_unreachable_ms = 500;  // but hardly for Redis
    redlock_lock* lock = NULL;
    redlock_error error;
    int code = redlock_acquire_with(client, name, &how, &lock, &error);
    if (code == REDLOCK_CONTENDED) return 409;
    if (code != REDLOCK_OK) {
        fprintf(stderr, "%s\n", error.message);
        return 503;
    }

    run_request(request, data);
    code = redlock_extend(lock, how.ttl_ms, NULL);  // asks Redis whether the lock is still ours
    if (code == REDLOCK_OK) save(name, data, redlock_fencing_token(lock));
    redlock_lock_free(lock);
    return code == REDLOCK_OK ? 200 : 500;
}

static int work(void) {
    redlock_client* client = NULL;  // open it after the fork
    redlock_error error;
    if (redlock_open(NULL, NULL, NULL, &client, &error) != REDLOCK_OK) {
        fprintf(stderr, "%s\n", error.message);
        return 1;
    }
    for (FILE* request = NULL; (request = fdopen(accept(listener, NULL, NULL), "r")) != NULL; fclose(request))
        dprintf(fileno(request), "%d\n", handle(client, request));
    redlock_close(client);  // before the exit, so that the last release arrives
    return 0;
}
// [worker end]

// On Linux, this ends the accept() of every worker.
static void stop(int number) {
    (void)number;
    shutdown(listener, SHUT_RDWR);
}

int main(int argc, char** argv) {
    if (argc < 2 || argc > 3) {
        fprintf(stderr, "usage: sessions PORT [LIMIT_MS]\n");
        return 2;
    }
    if (argc == 3) limit_ms = strtoll(argv[2], NULL, 10);
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)strtol(argv[1], NULL, 10)),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (const struct sockaddr*)&address, sizeof address) != 0 || listen(listener, 64) != 0) {
        perror("cannot listen");
        return 1;
    }
    const struct sigaction on_stop = {.sa_handler = stop, .sa_flags = SA_RESTART};
    sigaction(SIGTERM, &on_stop, NULL);
    sigaction(SIGINT, &on_stop, NULL);
    signal(SIGPIPE, SIG_IGN);

    for (int i = 0; i < worker_count; ++i) {
        if (fork() == 0) return work();
    }
    int failures = 0;
    for (int status = 0; wait(&status) > 0;) failures += status != 0;
    return failures != 0;
}
