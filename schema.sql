-- dblock: the tables of a MySQL or MariaDB store, schema version 1.
-- `dblock init` applies this file; it may be applied any number of times.

-- A row is a lease. The primary key enforces mutual exclusion.
CREATE TABLE IF NOT EXISTS dblock_lock (
  lock_key    VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  slot        SMALLINT UNSIGNED NOT NULL DEFAULT 0, -- 65535 is a block, 1000 to 65534 the state of a scheduled job or an alert
  owner_id    CHAR(36) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, -- UUID, new for each attempt to acquire
  token       BIGINT UNSIGNED NOT NULL AUTO_INCREMENT, -- fencing token: about the time of the grant in microseconds; never UNIQUE
  expire_at   BIGINT NOT NULL, -- milliseconds since 1970 UTC, by the server's clock
  acquired_at DATETIME(3) NOT NULL, -- UTC, for display; never compared
  renewals    INT UNSIGNED NOT NULL DEFAULT 0, -- makes each renewal change the row
  ttl_ms      BIGINT UNSIGNED NOT NULL,
  slots       SMALLINT UNSIGNED NOT NULL DEFAULT 1,
  kind        VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, -- 'run', 'acquire' or 'block'
  host        VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  pid         INT UNSIGNED NOT NULL,
  user_name   VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  command     VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  note        VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL,
  state       VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT 'held', -- 'held', 'revoked', 'released', 'done' or 'blocked'
  revoked_by  VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, -- the operator who revoked the lease
  revoke_reason VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL,
  delay_ms    BIGINT NOT NULL DEFAULT 0, -- how long the slot stays closed after its lease has expired
  keep_until  BIGINT NOT NULL DEFAULT 0, -- the slot stays closed until this time; same unit as expire_at
  done_until  BIGINT NOT NULL DEFAULT 0, -- a success counts until this time; same unit as expire_at
  PRIMARY KEY (lock_key, slot),
  KEY token (token)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- The waiters of each key. These rows never grant a lock.
CREATE TABLE IF NOT EXISTS dblock_waiter (
  place       BIGINT UNSIGNED NOT NULL AUTO_INCREMENT, -- the order of arrival
  waiter_id   CHAR(36) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  lock_key    VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  since       BIGINT NOT NULL, -- like dblock_lock.expire_at
  seen        BIGINT NOT NULL, -- likewise; a waiter with an old value is considered gone
  host        VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  pid         INT UNSIGNED NOT NULL,
  user_name   VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  PRIMARY KEY (place),
  UNIQUE KEY waiter_id (waiter_id),
  KEY lock_key (lock_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- The outcome of each lease, for reporting only.
CREATE TABLE IF NOT EXISTS dblock_history (
  token       BIGINT UNSIGNED NOT NULL,
  owner_id    CHAR(36) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  lock_key    VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  slot        SMALLINT UNSIGNED NOT NULL,
  kind        VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  host        VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  pid         INT UNSIGNED NOT NULL,
  user_name   VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  command     VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  note        VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL,
  outcome     VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, -- 'exited', 'lost', 'expired' and so on
  status      SMALLINT UNSIGNED NULL,
  signal_no   SMALLINT UNSIGNED NULL,
  reason      VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL,
  acquired_at BIGINT NULL,     -- like dblock_lock.expire_at
  ended_at    BIGINT NOT NULL, -- likewise
  waited_ms   BIGINT UNSIGNED NULL,
  held_ms     BIGINT UNSIGNED NOT NULL,
  renewals    BIGINT UNSIGNED NOT NULL,
  hearsay     TINYINT NOT NULL, -- 1: reported by someone other than the holder
  output      TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, -- the last lines of a failed job, if keep-output is set
  due         VARCHAR(32) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, -- the due time of a scheduled run, as in RFC 3339
  directory   TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, -- the working directory of a scheduled or failed run
  details     TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, -- more about such a run, as JSON
  PRIMARY KEY (token, owner_id),
  KEY ended_at (ended_at),
  KEY lock_key (lock_key, ended_at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- Counts of runs skipped because a key was busy, for reporting only.
CREATE TABLE IF NOT EXISTS dblock_skip (
  lock_key    VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  hour_at     BIGINT NOT NULL, -- the beginning of the hour, like dblock_lock.expire_at
  cause       VARCHAR(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, -- 'held', 'closing', 'done' or 'blocked'
  token       BIGINT UNSIGNED NOT NULL, -- the largest token that caused a skip
  skips       BIGINT UNSIGNED NOT NULL,
  in_a_row    BIGINT UNSIGNED NOT NULL, -- skips caused by this token
  last_at     BIGINT NOT NULL, -- like hour_at
  PRIMARY KEY (lock_key, hour_at, cause),
  KEY hour_at (hour_at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS dblock_meta (
  name  VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  value VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
  PRIMARY KEY (name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- In a new database, dblock deletes old history automatically. To enable this in an
-- existing database, run `dblock init --trim-history`.
INSERT INTO dblock_meta (name, value) SELECT 'trim_history', '1' FROM DUAL
  WHERE NOT EXISTS (SELECT 1 FROM dblock_meta) AND NOT EXISTS (SELECT 1 FROM dblock_history)
  ON DUPLICATE KEY UPDATE value = '1';

INSERT INTO dblock_meta (name, value) VALUES ('schema_version', '1')
  ON DUPLICATE KEY UPDATE name = name;

-- In case autocommit is off.
COMMIT AND NO CHAIN NO RELEASE;

-- The account that dblock logs in with, and its minimum privileges. Replace the names.
-- If the server has a password policy, create the account with its password first.
-- CREATE USER IF NOT EXISTS 'USER'@'HOST' ACCOUNT LOCK;
-- GRANT SELECT, INSERT, UPDATE, DELETE ON `DATABASE`.dblock_lock TO 'USER'@'HOST';
-- GRANT SELECT, INSERT, UPDATE, DELETE ON `DATABASE`.dblock_waiter TO 'USER'@'HOST';
-- GRANT SELECT, INSERT, UPDATE, DELETE ON `DATABASE`.dblock_history TO 'USER'@'HOST';
-- GRANT SELECT, INSERT, UPDATE, DELETE ON `DATABASE`.dblock_skip TO 'USER'@'HOST';
-- GRANT SELECT ON `DATABASE`.dblock_meta TO 'USER'@'HOST';
