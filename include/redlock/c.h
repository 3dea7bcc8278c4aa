/* SPDX-License-Identifier: Apache-2.0 */
/** @file
 * Locks for C99, on one Redis or Valkey server or on a majority of several. Link redlock::c, or use
 * `pkg-config redlock-c`. docs/guide/c.md has a whole program.
 *
 *     const char* settings[] = {"host", host, "port", port, "password", password, NULL};
 *     redlock_client* client;
 *     redlock_lock* lock;
 *     redlock_error error;
 *
 *     if (redlock_open(settings, NULL, NULL, &client, &error) != REDLOCK_OK) die(error.message);
 *     if (redlock_acquire(client, "orders/42", 10000, 2000, REDLOCK_RENEW, &lock, &error) == REDLOCK_OK) {
 *         pay(redlock_fencing_token(lock));
 *         redlock_lock_free(lock);
 *     }
 *     redlock_close(client);
 *
 * Releases: later ones only add functions, settings, options, flags and codes. You need not recompile.
 * Strings:  they end with NUL, and are copied. You free nothing but the two kinds of handle.
 * NULL:     every function accepts a NULL handle. One that returns a code says that it is invalid.
 * Threads:  any threads may use a handle at the same time, until one closes or frees it. No call is a
 *           cancellation point. A call needs up to 64 KiB of stack. The library's own threads receive no
 *           signals.
 * Signals:  a handler may call only redlock_shutdown().
 * Forks:    a child must open its own client. Its calls on inherited handles fail as invalid. It may close
 *           and free them, which releases nothing.
 * Memory:   if it runs out, a call fails with REDLOCK_SYSTEM. If that happens while a thread runs the I/O or
 *           waits for it, the process aborts, because other calls would be stranded. */
#ifndef REDLOCK_C_H
#define REDLOCK_C_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The version of this interface, as major * 10000 + minor * 100 + patch. The minor version rises whenever a
 * release adds to it. */
#define REDLOCK_C_VERSION 10100

/** Returns the REDLOCK_C_VERSION of the library that is running. */
int redlock_version(void);

/** Every other function that returns an int returns one of these codes. Treat an unknown one as a failure. */
enum {
    REDLOCK_OK = 0,               /**< success */
    REDLOCK_CONTENDED = 1,        /**< somebody else holds the lock */
    REDLOCK_UNREACHABLE = 2,      /**< the servers are down, late, refusing or in quarantine */
    REDLOCK_TOO_SLOW = 3,         /**< the lock was granted so late that no time was left */
    REDLOCK_CANCELLED = 4,        /**< see redlock_shutdown() */
    REDLOCK_LOST = 5,             /**< the lock has expired or is gone, so somebody else may have held it */
    REDLOCK_UNKNOWN = 6,          /**< no answer: the call may or may not have taken effect */
    REDLOCK_INVALID_ARGUMENT = 7, /**< this call can never succeed */
    REDLOCK_SYSTEM = 100,         /**< no memory, thread or descriptor; an unreadable file; other hiredis */
    REDLOCK_LOGIN_REFUSED = 101 /**< the user, the password or the database is wrong, or a right is missing */
};

/** Each call overwrites this; pass NULL if the code is enough. The message is one line of UTF-8 without
 * secrets, and is empty after a success. A longer one is cut and ends in "...". Its wording may change. */
typedef struct redlock_error {
    int code;           /**< what the call returns */
    char message[1020]; /**< ends with NUL */
} redlock_error;

typedef struct redlock_client redlock_client; /**< the connections to the servers */
typedef struct redlock_lock redlock_lock;     /**< one grant of a lock */

/** Receives warnings and errors, such as a failed server or a lost lock. `priority` is that of syslog(3), and
 * `line` has no newline. It runs on a thread of the library, or inside redlock_open(). Calls for one client
 * never overlap. It must not acquire or adopt a lock, and must return normally. */
typedef void (*redlock_log_fn)(void* context, int priority, const char* line);

/** Creates a client. Use one for the whole process. It connects on first use, and reconnects by itself.
 *
 * `settings` has names and values in turn, and then NULL. Never leave a value out. The usual names are:
 *
 *   host, port, db  one server; the defaults are 6379 and 0. A host that begins with '/' is a socket
 *   nodes           in place of those three: URIs with commas between, also of Sentinel or a cluster
 *   user, password  the login, taken literally. An empty password means none
 *   quarantine      a time with its unit: no new locks for that long after a server may have forgotten
 *                   some. The default is "30s", and "0" suits a server for tests
 *   tls             "yes" encrypts the connection to `host`, if the library was built with TLS
 *   tls_verify      "no" accepts any certificate, so anybody on the network can pose as the server
 *   owner           the holder's name, which other clients see; by default host:pid
 *
 * docs/guide/connect.md lists the others, and the variables that apply if a setting is missing. If
 * `settings` is NULL, all come from variables such as REDLOCK_NODES. A NULL value counts as empty. An unknown
 * name is an error, and so is an empty or NULL part of the address.
 *
 * If `log` is NULL, the lines go to standard error. After a failure, *client is NULL. */
int redlock_open(const char* const* settings, redlock_log_fn log, void* log_context, redlock_client** client,
                 redlock_error* error);

/** Makes the calls that acquire or adopt a lock fail with REDLOCK_CANCELLED: those that are waiting, and all
 * later ones. Held locks are still renewed, and you can extend and release them. Never blocks, and is safe in
 * a signal handler. */
void redlock_shutdown(redlock_client* client);

/** Frees the client. If other threads use it, call redlock_shutdown(), join them, and then close it. Keep
 * your signal handler from using it afterwards. Its locks stay valid, and are renewed, until you free them.
 *
 * Waits about a second at most for releases that are under way. It also waits for a log function that is
 * running, so hold no mutex that the function needs. The function is not called afterwards. */
void redlock_close(redlock_client* client);

/** As `wait_ms`: wait until the lock is acquired, or until redlock_shutdown(). */
#define REDLOCK_FOREVER INT64_MAX

/* The flags of redlock_acquire(). */
#define REDLOCK_RENEW 1U         /**< renew the lock in the background until it is released */
#define REDLOCK_IGNORE_CANCEL 2U /**< redlock_shutdown() does not affect this call */
#define REDLOCK_KEEP_DEADLINE 4U /**< never wait for a quarantine beyond `wait_ms`; since 1.1 */

/** Takes the lock `name`, which is its Redis key. So it excludes code that sets that key with SET NX PX. It
 * is not recursive. A name has up to 65,536 bytes; on a cluster, it must contain the URI's hash tag.
 *
 * The lock expires after `ttl_ms`, unless it is renewed or extended. The ttl is from 3 ms to a year.
 *
 * The call keeps trying for `wait_ms`, whether the lock is held or the servers fail. The wait is from 0 to
 * ten years, or REDLOCK_FOREVER. With 0 it tries once, which may take about two seconds if a server hangs.
 * Until the servers have accepted this client's login once, REDLOCK_LOGIN_REFUSED ends the wait at once.
 * A missing right always does.
 *
 * If the client is new, or has not tried to lock for the time of the quarantine, the call also waits out a
 * quarantine that it finds. That takes about 30 s on a new server.
 *
 * After a failure, *lock is NULL. */
int redlock_acquire(redlock_client* client, const char* name, int64_t ttl_ms, int64_t wait_ms, uint32_t flags,
                    redlock_lock** lock, redlock_error* error);

/** All that a call for a lock can set; since 1.1. Start from the defaults, and then assign the fields:
 *
 *     redlock_options how = REDLOCK_OPTIONS_INIT;
 *     how.wait_ms = 2000;
 *
 * Later releases append fields whose default is 0. An earlier library refuses the call if you set one. */
typedef struct redlock_options {
    uint32_t size;   /**< REDLOCK_OPTIONS_INIT sets it */
    uint32_t flags;  /**< those of redlock_acquire(); none by default */
    int64_t ttl_ms;  /**< as in redlock_acquire(); 10 s by default */
    int64_t wait_ms; /**< likewise; 0 by default */
    /** Ends the wait with REDLOCK_UNREACHABLE once the servers have been down, silent or in quarantine for
     * this long. The call still waits for a holder, and never beyond `wait_ms`. With 0, it ends at the first
     * refusal, or after about 50 ms of silence. While the holder is a thread of this client, the call may
     * wait for it without asking the servers. The default is REDLOCK_FOREVER. */
    int64_t wait_unreachable_ms;
    /** With REDLOCK_RENEW: the lock expires this long after it was acquired or adopted, even if your thread
     * hangs. Only redlock_extend() can prolong it further. It is at least `ttl_ms`. The default is
     * REDLOCK_FOREVER. */
    int64_t renew_limit_ms;
    /** If you release the lock earlier than this after it was acquired, its key stays until then, unless a
     * server loses its data. With `ttl_ms`, the most, it is left to expire. The default is 0. */
    int64_t at_least_ms;
} redlock_options;

/** The defaults, as an initializer. */
#define REDLOCK_OPTIONS_INIT {sizeof(redlock_options), 0, 10000, 0, REDLOCK_FOREVER, REDLOCK_FOREVER, 0}

/** Like redlock_acquire(), with all options; since 1.1. If `options` is NULL, the defaults apply. */
int redlock_acquire_with(redlock_client* client, const char* name, const redlock_options* options,
                         redlock_lock** lock, redlock_error* error);

/** Returns how long you may still rely on the lock: 0 if it is lost, released or NULL. It asks no server and
 * never blocks, so test it before each piece of work. */
int64_t redlock_remaining_ms(const redlock_lock* lock);

/** Returns the fencing token, or 0 for NULL. Each holder of a name gets a larger one. Send it with every
 * write, and have your data store refuse smaller ones. */
uint64_t redlock_fencing_token(const redlock_lock* lock);

/** Makes the lock last `ttl_ms` from now. Blocks as one try does. After REDLOCK_LOST, stop your work. After
 * REDLOCK_UNKNOWN or REDLOCK_SYSTEM, go by redlock_remaining_ms().
 *
 * Call it in place of "GET and compare": it fails if your key was deleted or replaced. If a server has lost
 * all its data, it puts the key back, and only the quarantine has kept others out meanwhile. */
int redlock_extend(redlock_lock* lock, int64_t ttl_ms, redlock_error* error);

/** Learns that a lock is lost. It may block and may call anything, even redlock_lock_free(), but must return
 * normally. Calls for different locks may overlap. */
typedef void (*redlock_lost_fn)(void* context);

/** Has `function` called once if the lock expires, or if a renewal or an extension finds it gone; since 1.1.
 * A release does not call it. It runs on a thread of the library, or inside this call if the lock is lost
 * already. A lock takes one function.
 *
 * Freeing the lock cancels a call that has not begun, even after REDLOCK_LOST. After a pause of the process
 * the call comes late, so test redlock_remaining_ms() too. */
int redlock_on_lost(redlock_lock* lock, redlock_lost_fn function, void* context, redlock_error* error);

/** Releases the lock, and waits for the answer as one try does. Use it if you want to learn of REDLOCK_LOST.
 * Whatever it returns, you do not hold the lock afterwards, and must still free the handle. */
int redlock_unlock(redlock_lock* lock, redlock_error* error);

/** Frees the handle. If the lock is still held, sends the release without waiting for the answer. The last
 * lock of a closed client waits as redlock_close() does.
 *
 * It waits for a function of redlock_on_lost() that runs on another thread, so hold no mutex that the
 * function needs. The function is not called afterwards. */
void redlock_lock_free(redlock_lock* lock);

/** Gives the lock up without releasing it; since 1.1. Renewals end, and the key stays until it expires or
 * somebody adopts it. Fails with REDLOCK_LOST if you do not hold the lock. You must still free the handle.
 *
 * Sets *text to what redlock_adopt() needs, or to NULL after a failure; `text` may be NULL. The text is
 * printable if the name is, has spaces, and is valid until you free the handle. Protect it like a password.
 */
int redlock_detach(redlock_lock* lock, const char** text, redlock_error* error);

/** Takes over a lock from redlock_detach(), in any process; since 1.1. A line end after `text` does no harm.
 * You then hold the lock for `ttl_ms`. If its key has more time left, it keeps that until you release the
 * lock, even if you shorten the lock with redlock_extend().
 *
 * It blocks as one try does, whatever the two waits say. Like redlock_acquire(), it may wait out a
 * quarantine, unless you set `wait_unreachable_ms` or REDLOCK_KEEP_DEADLINE. Fails with REDLOCK_LOST if the
 * lock has expired or was released, and with REDLOCK_UNKNOWN if the servers do not answer. After a failure,
 * *lock is NULL.
 *
 * Adopt a text once: two adopters would both hold the lock. To pass it on, detach it again. The fencing token
 * may change, so read it from the new handle. */
int redlock_adopt(redlock_client* client, const char* text, const redlock_options* options,
                  redlock_lock** lock, redlock_error* error);

/** Who held a lock when the servers were asked; since 1.1. Later releases may append fields. */
typedef struct redlock_holder {
    int64_t remaining_ms; /**< until the key expires; 0 if it is free, and REDLOCK_FOREVER if it has no ttl */
    int is_held;          /**< 0 or 1 */
    /** The setting `owner` of the client that acquired it; ends with NUL. It is empty if the lock is free,
     * but also if readers or other code hold it. Another client's owner is shortened if it has over 87 bytes.
     */
    char owner[1028];
} redlock_holder;

/** Asks the servers who holds the lock `name`, and changes nothing; since 1.1. Pass `sizeof *holder` as
 * `size`. Blocks as one try does. Fails with REDLOCK_UNREACHABLE if the servers cannot tell: they are down,
 * they disagree, or they have no key and a quarantine has begun. After such a failure, *holder is all zeros.
 *
 * If a server has lost its data before this client's first call, a held lock may seem free until its holder
 * has put it back. */
int redlock_inspect(redlock_client* client, const char* name, redlock_holder* holder, size_t size,
                    redlock_error* error);

#ifdef __cplusplus
}
#endif

#endif
