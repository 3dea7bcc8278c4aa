// SPDX-License-Identifier: Apache-2.0
// The fence for data in PostgreSQL, as statements for any client. Users include <redlock/fencing.hpp>.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

/// PostgreSQL statement that creates the fence table, unless the search_path already has one. It needs a
/// privilege only to create the table. Safe to run at any time, inside or outside a transaction, and from
/// several sessions at once. Warns if a schema outside the search_path has such a table too, because the two
/// share no tokens.
inline constexpr std::string_view postgres_fence_table =
    "DO $$ BEGIN "
    "PERFORM pg_advisory_xact_lock(hashtext('redlock_fence')); "
    // IF NOT EXISTS looks at one schema only, and to_regclass() may answer from a stale cache.
    "BEGIN PERFORM 1 FROM redlock_fence LIMIT 0; "
    "EXCEPTION WHEN insufficient_privilege THEN NULL; "
    "WHEN undefined_table THEN "
    "IF EXISTS (SELECT 1 FROM pg_catalog.pg_class WHERE relname = 'redlock_fence') THEN "
    "RAISE WARNING 'another redlock_fence exists outside the search_path; the new one does not know its "
    "tokens'; "
    "END IF; "
    "CREATE TABLE redlock_fence (resource text PRIMARY KEY, "
    "token bigint NOT NULL CHECK (token BETWEEN 1 AND 9007199254740991)); "
    "END; END $$";

/// PostgreSQL statement that checks and records a token: $1 is the resource, $2 the token. Returns one row if
/// the token is admitted and none if it is late. Run it first in the transaction that writes: it locks the
/// resource's row until commit, which makes check and write atomic. Most clients cut a name at its first NUL,
/// so always pass a digest of such a name. None of these errors admits the token:
/// - 40001: a concurrent commit, at REPEATABLE READ or SERIALIZABLE. Retry the whole transaction.
/// - 40P01: transactions fenced several resources in different orders. Retry likewise.
/// - 23514: the token is 0 or above fencing_token_max.
/// - 22021: the name is not valid in the database's encoding.
/// - 54000: the name is too long (from about 2,600 bytes).
inline constexpr std::string_view postgres_fence =
    "INSERT INTO redlock_fence AS f (resource, token) VALUES ($1, $2) "
    "ON CONFLICT (resource) DO UPDATE SET token = EXCLUDED.token WHERE f.token <= EXCLUDED.token "
    "RETURNING f.token";

}}  // namespace redlock
