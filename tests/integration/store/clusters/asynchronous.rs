//! What happens to locks when a replica is promoted without the last commits.

use std::thread;
use std::time::{Duration, Instant};

use super::pair::Pair;
use super::{JobLog, any, at, diagnose, end, gate, until, wait_for_job};
use crate::support::database::Database;
use crate::support::outcome::status;
use crate::support::server::{Make, Server};
use crate::support::{assert_promise, soak, wait};

/// The grant is lost with the primary, and the promoted replica grants the key again. Only the
/// holder's next renewal detects that. Tokens still rise, so a job that checks its token does no
/// harm.
#[track_caller]
fn a_promotion_that_loses_a_grant_grants_it_again(make: Make) {
    let pair = Pair::start(make);
    let database = Database::new(pair.primary());
    pair.wait_until_level();
    let hosts = format!("{},{}", pair.primary().host(), pair.replica().host());
    let job_log = JobLog::new();

    let first = at(&database, &pair.primary().host())
        .args(["run", "--key", "k", "--", "true"])
        .run();
    first.code(0);
    pair.wait_until_level();
    pair.replica().execute("STOP REPLICA");
    let mut holder = at(&database, &hosts)
        .args(["run", "--key", "k", "--ttl", "12s"])
        .job(&format!(
            "echo $$; {}",
            job_log.job(&until(&gate(&job_log)))
        ))
        .start();
    let job = holder.job();
    wait_for_job(&job_log, &holder);

    pair.primary().kill();
    pair.replica().execute("SET GLOBAL read_only=0");
    let promoted = Instant::now();
    let next = ["acquire", "--key", "k", "--ttl", "60s"];
    at(&database, &hosts).args(next).run().code(0);
    assert!(job.is_alive(), "both have it for a while");
    let rows = pair.replica().try_query(&format!(
        "SELECT token FROM {}.dblock_lock WHERE lock_key='k'",
        database.name()
    ));
    let token: u64 = rows.expect("an answer")[0][0].parse().expect("a number");
    let given = job_log.grants()[0].0;
    assert_promise!(token > given, "{token} after {given}");

    // The holder's renewal finds another owner, and its job is dead at once.
    let lost = end(holder);
    let overlap = promoted.elapsed();
    assert_eq!(status(&lost), 76, "{}", lost.stderr_text());
    assert_promise!(!job.is_alive(), "the job is alive");
    assert!(overlap < Duration::from_secs(12), "{overlap:?}");

    soak::report(&format!(
        "a lossy promotion: two held the key for {overlap:?} with a TTL of 12 s"
    ));
}

#[test]
fn mariadb_promotes_a_replica_that_lacks_a_grant() {
    a_promotion_that_loses_a_grant_grants_it_again(Make::Mariadb);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_promotes_a_replica_that_lacks_a_grant() {
    a_promotion_that_loses_a_grant_grants_it_again(Make::Mysql);
}

/// Statement-based replication must give the same result: a refused attempt, a takeover and a
/// second token draw change both servers alike.
#[track_caller]
fn a_replica_has_the_same_rows(make: Make, format: &str) {
    let pair = Pair::start(make);
    let format = format!("SET GLOBAL binlog_format={format}");
    pair.primary().execute(&format);
    let database = Database::new(pair.primary());
    let hosts = pair.primary().host();
    let call = |words: &[&str]| at(&database, &hosts).args(words).run();
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..15 {
                    let run = ["run", "--key", "busy", "--wait", "60s", "--", "true"];
                    call(&run).code(0);
                    // Taken over by the next one, or busy.
                    call(&["acquire", "--key", "short", "--ttl", "1s"]);
                    call(&["acquire", "--key", "taken", "--ttl", "10m"]);
                }
            });
        }
    });
    pair.wait_until_level();
    for table in [
        "dblock_lock",
        "dblock_history",
        "dblock_skip",
        "dblock_waiter",
    ] {
        let rows = |server: &Server| {
            let all = format!("SELECT * FROM {}.{table} ORDER BY 1, 2, 3", database.name());
            server.try_query(&all).expect("rows")
        };
        let written = rows(pair.primary());
        assert!(table == "dblock_waiter" || !written.is_empty(), "{table}");
        assert_eq!(rows(pair.replica()), written, "{table}");
    }
}

#[test]
fn a_replica_of_mariadb_has_the_same_rows() {
    for format in ["MIXED", "STATEMENT"] {
        a_replica_has_the_same_rows(Make::Mariadb, format);
    }
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_replica_of_mysql_has_the_same_rows() {
    for format in ["MIXED", "STATEMENT"] {
        a_replica_has_the_same_rows(Make::Mysql, format);
    }
}

/// An account that can see the replicas is warned in advance.
#[track_caller]
fn a_replica_that_may_lose_something_is_found(make: Make) {
    let pair = Pair::start(make);
    let database = Database::new(pair.primary());
    pair.wait_until_level();
    let admin = |status| {
        let url = database.url_of(&pair.primary().host());
        let url = url.replace(database.user(), "admin");
        let call = crate::commands::doctor::doctor(&url);
        crate::commands::doctor::findings(call, status)
    };
    let seen = |found: &crate::commands::doctor::Findings, severity: &str, words: &str| {
        let mut found = found.iter();
        found.any(|one| one.0 == "replication" && one.1 == severity && one.2.contains(words))
    };
    wait::until("the replica to be seen", || {
        let found = admin(0);
        wait::check(
            seen(&found, "warning", "1 replica, asynchronous"),
            format!("{found:?}"),
        )
    });
    pair.wait_for_each_other();
    wait::until("the replica to be waited for", || {
        let found = admin(0);
        wait::check(seen(&found, "ok", "semi-synchronous"), format!("{found:?}"))
    });
    // A commit can now take longer than the default timeout.
    for (timeout, is_too_short) in [("5s", true), ("30s", false)] {
        let call = crate::commands::doctor::doctor(&database.url());
        let found = crate::commands::doctor::findings(call.args(["--connect-timeout", timeout]), 0);
        assert_eq!(
            found.iter().any(|one| one.0 == "timeout"),
            is_too_short,
            "{found:?}"
        );
    }
    // The replica itself is read-only.
    let alone = diagnose(&database, &pair.replica().host(), "writable", 78);
    assert!(any(&alone, "failure"), "{alone:?}");
    let both = format!("{},{}", pair.replica().host(), pair.primary().host());
    let both = diagnose(&database, &both, "writable", 0);
    assert!(!any(&both, "failure"), "{both:?}");
}

#[test]
fn mariadb_with_a_replica_that_may_lose_something_is_found() {
    a_replica_that_may_lose_something_is_found(Make::Mariadb);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_with_a_replica_that_may_lose_something_is_found() {
    a_replica_that_may_lose_something_is_found(Make::Mysql);
}
