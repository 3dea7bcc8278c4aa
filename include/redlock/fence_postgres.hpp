// SPDX-License-Identifier: Apache-2.0
// The fence for data in PostgreSQL, as statements for any client. Users include <redlock/fencing.hpp>.
// Each statement ends with a NUL, so you can pass its data() to libpq.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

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
/// the token is admitted and none if it is late. Run it first in each transaction that reads or writes: it
/// locks the resource's row until commit, which makes check and write atomic. Most clients cut a name at its
/// first NUL, so always pass a digest of such a name. None of these errors admits the token:
/// - 40001: a concurrent commit, at REPEATABLE READ or SERIALIZABLE. Retry the whole transaction.
/// - 40P01: transactions fenced several resources in different orders. Retry likewise.
/// - 23514: the token is 0 or above fencing_token_max.
/// - 22021: the name is not valid in the database's encoding.
/// - 54000: the name is too long (from about 2,600 bytes).
///
/// A holder that stalls before its commit blocks its successors. To bound that, precede the statement with
/// SET LOCAL idle_in_transaction_session_timeout; see docs/guide/fencing-postgres.md.
inline constexpr std::string_view postgres_fence =
    "INSERT INTO redlock_fence AS f (resource, token) VALUES ($1, $2) "
    "ON CONFLICT (resource) DO UPDATE SET token = EXCLUDED.token WHERE f.token <= EXCLUDED.token "
    "RETURNING f.token";

/// PostgreSQL statement that prepares the fence table for readers; run it after postgres_fence_table. It adds
/// two columns and a trigger, and keeps all rows. The first time, run it as the table's owner, with CREATE on
/// the schema; it waits for all transactions that use the table. Later runs need no privilege and wait for no
/// reader or writer. Safe to run inside or outside a transaction, and from several sessions at once.
///
/// If `read_token` equals `token`, a reader has set `token`, and `written_token` is the largest token that
/// wrote. Otherwise a writer has set `token`. If a writer uses the same token as the last reader, the row
/// would not change, so the trigger clears `read_token`.
inline constexpr std::string_view postgres_read_setup =
    "DO $$ DECLARE home text; BEGIN "
    "PERFORM pg_advisory_xact_lock(hashtext('redlock_fence')); "
    // A query of the catalog would use the transaction's snapshot, and miss another session's setup.
    "BEGIN PERFORM read_token FROM redlock_fence LIMIT 0; "
    "EXCEPTION WHEN insufficient_privilege THEN NULL; "
    "WHEN undefined_column THEN "
    "ALTER TABLE redlock_fence ADD COLUMN read_token bigint, ADD COLUMN written_token bigint; "
    "home := (pg_identify_object('pg_catalog.pg_class'::regclass, 'redlock_fence'::regclass, 0)).schema; "
    "EXECUTE 'CREATE OR REPLACE FUNCTION ' || home || '.redlock_fence_written() RETURNS trigger "
    "LANGUAGE plpgsql AS $f$ BEGIN NEW.read_token := NULL; RETURN NEW; END $f$'; "
    "EXECUTE 'CREATE TRIGGER redlock_fence_written BEFORE UPDATE OF token ON redlock_fence FOR EACH ROW "
    "WHEN (OLD.read_token = NEW.token) EXECUTE PROCEDURE ' || home || '.redlock_fence_written()'; "
    "END; END $$";

/// PostgreSQL statement that records a reader's token, so that writers with smaller tokens are late: $1 is
/// the resource, $2 the token. It returns no rows; postgres_read_check decides whether the reader is late.
/// Run and commit it before the first read, once per token. If it raises the token, it waits for an open
/// writer and locks the resource's row until commit. Otherwise it locks nothing. It has the errors of
/// postgres_fence.
inline constexpr std::string_view postgres_read_begin =
    "INSERT INTO redlock_fence AS f (resource, token, read_token, written_token) "
    "SELECT $1::text, $2::bigint, $2, 0 "
    "WHERE $2 < 1 OR NOT EXISTS (SELECT 1 FROM redlock_fence WHERE resource = $1 AND token >= $2) "
    "ON CONFLICT (resource) DO UPDATE SET token = EXCLUDED.token, read_token = EXCLUDED.token, "
    "written_token = CASE WHEN f.read_token = f.token THEN f.written_token ELSE f.token END "
    "WHERE f.token < EXCLUDED.token";

/// PostgreSQL statement that validates the reads since postgres_read_begin, with the same $1 and $2. Run it
/// after the reads and before you use their results, at any isolation level. Returns one row if they are
/// valid. Returns none if a larger token has written, or if the stored token is smaller because you did not
/// run postgres_read_begin. It locks no row and needs only SELECT.
inline constexpr std::string_view postgres_read_check =
    "SELECT token FROM redlock_fence WHERE resource = $1 AND $2::bigint BETWEEN "
    "CASE WHEN read_token = token THEN greatest(written_token, 1) ELSE token END AND token";

}}  // namespace redlock
