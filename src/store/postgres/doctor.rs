//! The checks of `dblock doctor` for PostgreSQL. Pure.

use crate::store::sql::BEFORE_GRANTS;
use crate::store::{Finding, WRITABLE};

/// Facts about a server that every account can read.
#[derive(Debug)]
pub(super) struct ServerFacts {
    pub(super) version: String,
    /// The name of the product, if it only speaks PostgreSQL's protocol.
    pub(super) imitation: Option<String>,
    pub(super) is_standby: bool,
    pub(super) is_read_only: bool,
    pub(super) is_pooled: bool,
    pub(super) is_pgpool: bool,
    pub(super) has_fsync: bool,
    pub(super) is_neon: bool,
    pub(super) encoding: String,
    /// The setting `synchronous_standby_names`.
    pub(super) synchronous: String,
    /// The names of the connected standbys, unless they are hidden.
    pub(super) standbys: Option<Vec<String>>,
    pub(super) quotas: Vec<Quota>,
    /// The open transactions that hold back vacuum, oldest first.
    pub(super) transactions: Vec<OpenTransaction>,
    /// The transactions whose row locks block other sessions.
    pub(super) blockers: Vec<OpenTransaction>,
    /// The names of the triggers on the lock table.
    pub(super) triggers: Vec<String>,
    /// The names of the foreign keys from and to the lock table.
    pub(super) foreign_keys: Vec<String>,
    pub(super) missing_rights: Vec<MissingRights>,
}

/// A limit on connections.
#[derive(Debug)]
pub(super) struct Quota {
    /// `server`, `role` or `database`.
    pub(super) scope: String,
    pub(super) used: u64,
    pub(super) limit: u64,
}

impl Quota {
    fn percent_used(&self) -> u64 {
        self.used.saturating_mul(100) / self.limit.max(1)
    }
}

/// Another session's open transaction.
#[derive(Debug)]
pub(super) struct OpenTransaction {
    /// Its session and activity, as far as the account can see.
    pub(super) description: String,
    /// The statement that ends it.
    pub(super) ending: String,
    /// How long the transaction has been open. Seeing this for another role requires
    /// `pg_read_all_stats`.
    pub(super) seconds: Option<u64>,
    /// Number of writing transactions that have begun since.
    pub(super) age: u64,
}

/// The privileges that the account lacks on the schema or on a table.
#[derive(Debug)]
pub(super) struct MissingRights {
    pub(super) description: String,
    pub(super) grant: String,
    pub(super) prevents_locks: bool,
}

/// Runs the checks that apply to this server.
pub(super) fn findings_from_facts(facts: &ServerFacts) -> Vec<Finding> {
    type Check = fn(&ServerFacts) -> Finding;
    let checks: [(Check, bool); _] = [
        (check_version, true),
        (check_writable, true),
        (check_durability, true),
        (check_replication, !facts.is_standby),
        (check_encoding, true),
        (check_pool, facts.is_pooled || facts.is_pgpool),
        (check_connections, true),
        (check_transactions, !facts.is_standby),
        (check_contention, !facts.is_standby),
        (check_triggers, true),
        (check_foreign_keys, !facts.foreign_keys.is_empty()),
        (check_rights, true),
    ];

    checks
        .iter()
        .filter(|(_, applies)| *applies)
        .map(|(check, _)| check(facts))
        .collect()
}

fn check_version(facts: &ServerFacts) -> Finding {
    judge_version(facts.imitation.as_deref(), &facts.version)
}

fn judge_version(imitation: Option<&str>, version: &str) -> Finding {
    let product = imitation.unwrap_or("PostgreSQL");
    Finding::fine("version", format!("{product} {version}")).fail_if(
        imitation.is_some(),
        "dblock refuses to use this server, because locks on it might not be exclusive",
        "use a real PostgreSQL server, or another supported store",
    )
}

fn check_writable(facts: &ServerFacts) -> Finding {
    let (seen, remedy) = match (facts.is_standby, facts.is_read_only) {
        (false, false) => return Finding::fine(WRITABLE, "the server accepts writes"),
        (true, _) => (
            "the server is a standby",
            "put the primary in the URL, or list every host that can become primary",
        ),
        (false, true) => (
            "default_transaction_read_only is on",
            "find out why this setting is on, then reset it for the role,\n\
             the database or the server",
        ),
    };
    Finding::failure(
        WRITABLE,
        seen,
        "locks cannot be acquired on this server",
        remedy,
    )
}

/// `synchronous_commit` does not matter, because each of dblock's transactions turns it on.
fn check_durability(facts: &ServerFacts) -> Finding {
    let fsync = if facts.has_fsync { "on" } else { "off" };
    if facts.is_neon {
        let seen =
            format!("fsync={fsync}, which does not matter: Neon has its own storage servers");
        return Finding::fine("durability", seen);
    }
    Finding::fine("durability", format!("fsync={fsync}")).warn_if(
        !facts.has_fsync,
        "a power failure can lose commits, so a lock could be granted again while it is still held",
        "set fsync=on",
    )
}

fn check_replication(facts: &ServerFacts) -> Finding {
    let Some(standbys) = &facts.standbys else {
        return Finding::warning(
            "replication",
            "this account cannot check whether the server has standbys",
            "after a failover to an asynchronous standby, a lock could be granted again while it \
             is still held",
            "run 'dblock doctor' with an account that can read pg_stat_replication",
        );
    };

    let count = match standbys.len() {
        0 => "no standbys".to_owned(),
        1 => "1 standby".to_owned(),
        count => format!("{count} standbys"),
    };
    let (needed, present) = standby_counts(&facts.synchronous, standbys);
    let is_asynchronous = needed == 0 && !standbys.is_empty();
    let seen = match needed {
        0 if is_asynchronous => format!("{count}, asynchronous"),
        0 => format!("{count} are connected"),
        _ => format!("{count}, synchronous_standby_names='{}'", facts.synchronous),
    };

    Finding::fine("replication", seen)
        .fail_if(
            present < needed,
            "commits are waiting for a standby that is not connected, so no lease can be granted \
             or renewed",
            "start the standby, or correct synchronous_standby_names",
        )
        .warn_if(
            is_asynchronous,
            "a failover can lose commits, so a lock could be granted again while it is still held",
            "set synchronous_standby_names, and promote only synchronous standbys\n\
             (with Patroni, set both synchronous_mode and synchronous_mode_strict);\n\
             alternatively, have the jobs check their fencing tokens when they write",
        )
}

/// Returns how many standbys a commit waits for, and how many of those connected qualify. The
/// server's own verdict, `sync_state`, is hidden from ordinary accounts.
fn standby_counts(setting: &str, standbys: &[String]) -> (usize, usize) {
    // The setting is either like `ANY 2 (a, b, c)`, or a bare list, of which one is needed.
    let setting = setting.trim();
    let (prefix, list) = setting
        .strip_suffix(')')
        .and_then(|rest| rest.split_once('('))
        .unwrap_or(("", setting));

    let needed = match prefix.trim_matches(|c: char| !c.is_ascii_digit()).parse() {
        Ok(count) => count,
        Err(_) if list.is_empty() => 0,
        Err(_) => 1,
    };
    let present = standbys
        .iter()
        .filter(|standby| is_listed(standby, list))
        .count();
    (needed, present)
}

fn is_listed(standby: &str, list: &str) -> bool {
    list.split(',')
        .map(|name| name.trim().trim_matches('"'))
        .any(|name| name == "*" || name.eq_ignore_ascii_case(standby))
}

fn check_encoding(facts: &ServerFacts) -> Finding {
    Finding::fine("encoding", &facts.encoding).fail_if(
        // `SQL_ASCII` stores any bytes unchanged.
        !matches!(&*facts.encoding, "UTF8" | "SQL_ASCII"),
        "keys and commands may contain characters that this encoding cannot store, so dblock \
         refuses to use the database",
        "keep the locks in a database that was created with ENCODING 'UTF8'",
    )
}

fn check_pool(facts: &ServerFacts) -> Finding {
    let seen = if facts.is_pooled {
        "the connection goes through a pooler, so waiting runs have to poll for the lock"
    } else {
        "the connection goes through Pgpool-II"
    };
    let advice = "if a job uses up the pool's connections, dblock cannot renew the lease and has \
        to stop the job; to prevent this, give dblock its own pool or account";
    Finding::fine("pool", format!("{seen}; {advice}"))
}

fn check_connections(facts: &ServerFacts) -> Finding {
    let Some(quota) = facts.quotas.iter().max_by_key(|quota| quota.percent_used()) else {
        return Finding::fine(
            "connections",
            "no connection limit is visible to this account",
        );
    };

    let Quota { scope, used, limit } = quota;
    let seen = format!("{used} of the {scope}'s {limit} connections are in use");
    Finding::fine("connections", seen).warn_if(
        quota.percent_used() >= 80,
        "if the connections run out, no job can start, and running jobs may be stopped",
        match scope.as_str() {
            "server" => {
                "raise max_connections, or find out which clients are using the connections"
            }
            _ => "raise CONNECTION LIMIT, or find out which clients are using the connections",
        },
    )
}

fn check_transactions(facts: &ServerFacts) -> Finding {
    let old = facts.transactions.iter().find(|open| match open.seconds {
        Some(seconds) => seconds >= 3600,
        None => open.age >= 100_000,
    });
    let Some(old) = old else {
        return Finding::fine("transactions", "no old transactions are visible");
    };

    let seen = format!(
        "an old transaction is still open: {}; {} newer transactions have started \
        since it began",
        old.description, old.age
    );
    let why = "while this transaction is open, the lock table grows and renewals slow down";
    Finding::warning("transactions", seen, why, advice_to_end_transaction(old))
}

fn check_contention(facts: &ServerFacts) -> Finding {
    let Some(blocker) = facts.blockers.first() else {
        return Finding::fine(
            "contention",
            "no sessions appear to be waiting for locked rows",
        );
    };
    let why = "this transaction has locked a row that other sessions are waiting for, which can \
        delay or stop a job";
    Finding::warning(
        "contention",
        &blocker.description,
        why,
        advice_to_end_transaction(blocker),
    )
}

fn advice_to_end_transaction(transaction: &OpenTransaction) -> String {
    let statement = &transaction.ending;
    format!("let that transaction finish, or end it as an administrator:\n{statement}")
}

fn check_triggers(facts: &ServerFacts) -> Finding {
    if facts.triggers.is_empty() {
        return Finding::fine("triggers", "none on dblock.lock");
    }
    let seen = format!(
        "found triggers on dblock.lock: {}",
        facts.triggers.join(", ")
    );
    let why = "triggers run on every lock operation, and can delay it or make it fail";
    Finding::warning("triggers", seen, why, "drop them")
}

fn check_foreign_keys(facts: &ServerFacts) -> Finding {
    let seen = format!(
        "found foreign keys to or from dblock.lock: {}",
        facts.foreign_keys.join(", ")
    );
    let why = "foreign keys can prevent locks from being acquired or released";
    Finding::failure("references", seen, why, "drop them")
}

fn check_rights(facts: &ServerFacts) -> Finding {
    let missing = &facts.missing_rights;
    if missing.is_empty() {
        return Finding::fine("rights", "no privileges are missing");
    }

    let descriptions: Vec<_> = missing.iter().map(|rights| &*rights.description).collect();
    let grants: Vec<_> = missing.iter().map(|rights| &*rights.grant).collect();
    let seen = descriptions.join("; ");
    let remedy = format!("{BEFORE_GRANTS}\n{}", grants.join("\n"));

    if missing.iter().any(|rights| rights.prevents_locks) {
        let why = "locks cannot be acquired, released or cleaned up";
        return Finding::failure("rights", seen, why, remedy);
    }
    let why = "locks work, but waiting runs may not be served in order, or the history may not be \
        recorded";
    Finding::warning("rights", seen, why, remedy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity;

    #[test]
    fn each_form_of_synchronous_standby_names_is_understood() {
        let standbys = ["db2", "DB-3"].map(String::from);
        for (setting, expected) in [
            ("", (0, 0)),
            ("*", (1, 2)),
            ("db4", (1, 0)),
            ("db4, DB2", (1, 1)),
            ("2(db2,db4)", (2, 1)),
            ("FIRST 1 (db2, \"db-3\")", (1, 2)),
            (" any 3 ( * ) ", (3, 2)),
        ] {
            assert_eq!(standby_counts(setting, &standbys), expected, "{setting}");
        }
    }

    #[test]
    fn reports_merely_compatible_servers() {
        for (imitation, version, expected) in [
            (None, "13.9 (Debian 13.9-1)", Severity::Ok),
            (None, "19beta1", Severity::Ok),
            (Some("YugabyteDB"), "15.2-YB-2.25", Severity::Failure),
        ] {
            assert_eq!(judge_version(imitation, version).severity, expected);
        }
    }
}
