// SPDX-License-Identifier: Apache-2.0
// The writer's fence for data in MySQL or MariaDB, as statements for any client. Users include
// <redlock/fencing.hpp>. Each statement ends with a NUL, so you can pass its data() to the C API.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// MySQL and MariaDB statement that creates the fence table, unless the current database has one. It always
/// needs CREATE, and it commits an open transaction. Safe to run from several sessions at once.
inline constexpr std::string_view mysql_fence_table =
    "CREATE TABLE IF NOT EXISTS redlock_fence ("
    // A text column would merge names that differ in case, accents or trailing spaces.
    "resource VARBINARY(3072) NOT NULL PRIMARY KEY, token BIGINT UNSIGNED NOT NULL, "
    // Without strict mode, the server cuts a longer name to the column's size.
    "CONSTRAINT redlock_fence_name_length CHECK (LENGTH(resource) < 3072), "
    "CONSTRAINT redlock_fence_token_range CHECK (token BETWEEN 1 AND 9007199254740991)"
    ") ENGINE = InnoDB ROW_FORMAT = DYNAMIC";

/// MySQL and MariaDB statement that records a token, unless a larger one is there. Its parameters are the
/// resource, the token, and the token again. Run it first in each transaction, before any read: it locks the
/// resource's row until commit. Then run mysql_fence_check, because the number of affected rows does not tell
/// a late token from an equal one. Roll back after any error:
/// - 1213, 1020: a deadlock, or a concurrent commit. Retry the whole transaction.
/// - 1205: another transaction kept the row for innodb_lock_wait_timeout. Retry likewise.
/// - 1406, 3819, 4025: the name has more than 3,071 bytes, or the token is 0 or above fencing_token_max.
inline constexpr std::string_view mysql_fence_record =
    "INSERT INTO redlock_fence (resource, token) VALUES (?, ?) "
    // MySQL warns about VALUES(token), and MariaDB lacks its replacement. The cast keeps a token that is
    // bound as text from being compared as text.
    "ON DUPLICATE KEY UPDATE token = GREATEST(token, CAST(? AS UNSIGNED))";

/// MySQL and MariaDB statement that follows mysql_fence_record in the same transaction. Its parameters are
/// the resource and the token. Returns one row if the token is admitted and none if it is late, at any
/// isolation level.
inline constexpr std::string_view mysql_fence_check =
    // Without FOR UPDATE, it might read an earlier snapshot.
    "SELECT token FROM redlock_fence WHERE resource = ? AND token = CAST(? AS UNSIGNED) FOR UPDATE";

/// MySQL and MariaDB statement that keeps a stalled holder from blocking its successors. Its parameter is a
/// number of seconds, at least 1. If the client is idle for that long, the server rolls back and closes the
/// connection. Run it before the transaction. It saves the session's timeouts in user variables.
inline constexpr std::string_view mysql_idle_limit =
    "SET @redlock_wait = COALESCE(@redlock_wait, @@session.wait_timeout), "
    "SESSION wait_timeout = CAST(? AS UNSIGNED) "
    // Only MariaDB runs this part. Unless they are 0, these replace wait_timeout within a transaction.
    "/*M! , @redlock_idle = COALESCE(@redlock_idle, @@session.idle_transaction_timeout), "
    "@redlock_write = COALESCE(@redlock_write, @@session.idle_write_transaction_timeout), "
    "SESSION idle_transaction_timeout = 0, SESSION idle_write_transaction_timeout = 0 */";

/// MySQL and MariaDB statement that restores the timeouts from before mysql_idle_limit. Run it after COMMIT
/// or ROLLBACK, or the server closes the connection while it is idle in a pool. Does nothing if no limit is
/// set.
inline constexpr std::string_view mysql_idle_limit_reset =
    "SET SESSION wait_timeout = CAST(COALESCE(@redlock_wait, @@session.wait_timeout) AS UNSIGNED), "
    "@redlock_wait = NULL "
    "/*M! , SESSION idle_transaction_timeout = "
    "CAST(COALESCE(@redlock_idle, @@session.idle_transaction_timeout) AS UNSIGNED), "
    "SESSION idle_write_transaction_timeout = "
    "CAST(COALESCE(@redlock_write, @@session.idle_write_transaction_timeout) AS UNSIGNED), "
    "@redlock_idle = NULL, @redlock_write = NULL */";

}}  // namespace redlock
