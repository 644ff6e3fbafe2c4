-- dblock: the tables of a PostgreSQL store, schema version 1.
-- `dblock init` applies this file; it may be applied any number of times.

CREATE SCHEMA IF NOT EXISTS dblock;

-- A row is a slot with its latest lease. The primary key enforces mutual exclusion.
CREATE TABLE IF NOT EXISTS dblock.lock (
  lock_key      text COLLATE "C" NOT NULL,
  slot          integer NOT NULL DEFAULT 0, -- 65535 is a block, 1000 to 65534 the state of a scheduled job or an alert
  owner_id      text COLLATE "C" NOT NULL, -- UUID, new for each attempt to acquire
  token         bigint NOT NULL, -- fencing token: about the time of the grant in microseconds
  state         text NOT NULL DEFAULT 'held', -- 'held', 'revoked', 'released', 'done' or 'blocked'
  expire_at     bigint NOT NULL, -- milliseconds since 1970 UTC, by the server's clock; 0: the slot is vacant
  delay_ms      bigint NOT NULL DEFAULT 0, -- how long the slot stays closed after its lease has expired
  keep_until    bigint NOT NULL DEFAULT 0, -- the slot stays closed until this time
  done_until    bigint NOT NULL DEFAULT 0, -- a success counts until this time
  acquired_at   bigint NOT NULL,
  ttl_ms        bigint NOT NULL,
  renewals      bigint NOT NULL DEFAULT 0,
  slots         integer NOT NULL DEFAULT 1,
  kind          text NOT NULL, -- 'run', 'acquire' or 'block'
  host          text NOT NULL,
  pid           bigint NOT NULL,
  user_name     text NOT NULL,
  command       text NOT NULL,
  note          text,
  revoked_by    text,
  revoke_reason text,
  PRIMARY KEY (lock_key, slot),
  UNIQUE (lock_key, slot, owner_id) -- makes a takeover wait for a fence, while renewals pass
) WITH (fillfactor=50, autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=500);

-- The waiters of each key, in order. These rows never grant a lock.
CREATE TABLE IF NOT EXISTS dblock.waiter (
  waiter_id text COLLATE "C" NOT NULL,
  place     bigint NOT NULL GENERATED ALWAYS AS IDENTITY, -- the order of arrival
  lock_key  text COLLATE "C" NOT NULL,
  since     bigint NOT NULL,
  seen      bigint NOT NULL,
  host      text NOT NULL,
  pid       bigint NOT NULL,
  user_name text NOT NULL,
  backend   integer, -- the server process that listens for it; NULL: it polls; 0: it missed its turn
  PRIMARY KEY (waiter_id)
) WITH (fillfactor=50);
CREATE INDEX IF NOT EXISTS waiter_place ON dblock.waiter (lock_key, place);

-- The outcome of each lease, for reporting only.
CREATE TABLE IF NOT EXISTS dblock.history (
  token       bigint NOT NULL,
  owner_id    text COLLATE "C" NOT NULL,
  lock_key    text COLLATE "C" NOT NULL,
  slot        integer NOT NULL,
  kind        text NOT NULL,
  host        text NOT NULL,
  pid         bigint NOT NULL,
  user_name   text NOT NULL,
  command     text NOT NULL,
  note        text,
  outcome     text NOT NULL, -- 'exited', 'lost', 'expired' and so on
  status      integer,
  signal_no   integer,
  reason      text,
  acquired_at bigint,
  ended_at    bigint NOT NULL,
  waited_ms   bigint,
  held_ms     bigint NOT NULL,
  renewals    bigint NOT NULL,
  hearsay     boolean NOT NULL, -- reported by someone other than the holder
  output      text, -- the last lines of a failed job, if keep-output is set
  due         text, -- the due time of a scheduled run, as in RFC 3339
  directory   text, -- the working directory of a scheduled or failed run
  details     text, -- more about such a run, as JSON
  PRIMARY KEY (token, owner_id)
);
CREATE INDEX IF NOT EXISTS history_end ON dblock.history (ended_at);
CREATE INDEX IF NOT EXISTS history_key ON dblock.history (lock_key, ended_at);

-- Counts of runs skipped because a key was busy, for reporting only.
CREATE TABLE IF NOT EXISTS dblock.skip (
  lock_key text COLLATE "C" NOT NULL,
  hour_at  bigint NOT NULL, -- the beginning of the hour
  cause    text COLLATE "C" NOT NULL, -- 'held', 'closing', 'done' or 'blocked'
  token    bigint NOT NULL, -- the largest token that caused a skip
  skips    bigint NOT NULL,
  in_a_row bigint NOT NULL, -- skips caused by this token
  last_at  bigint NOT NULL,
  PRIMARY KEY (lock_key, hour_at, cause)
);
CREATE INDEX IF NOT EXISTS skip_hour ON dblock.skip (hour_at);

-- A job that uses the fence under another account needs these privileges:
--   GRANT USAGE ON SCHEMA dblock TO "ACCOUNT";
--   GRANT SELECT, UPDATE (note) ON dblock.lock TO "ACCOUNT";

-- The account that dblock logs in with, and its minimum privileges.
-- CREATE ROLE "USER" LOGIN;
-- GRANT USAGE ON SCHEMA dblock TO "USER";
-- GRANT SELECT, INSERT, UPDATE, DELETE ON dblock.lock, dblock.waiter, dblock.history, dblock.skip TO "USER";
