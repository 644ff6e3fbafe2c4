//! The lines of docs/pipelines.md.

use std::fs;

use nix::sys::signal::Signal::SIGKILL;

use super::{Host, recipe_in};
use crate::support::postgres::{Database, Postgres};
use crate::support::{PASSWORD, wait};

fn line(title: &str) -> &'static str {
    recipe_in(include_str!("../../../docs/pipelines.md"), title)[0]
}

#[test]
fn each_version_is_migrated_once() {
    let host = Host::new(&["migrate", "server"]);
    for version in ["1", "1", "2"] {
        let container = host.call(line("Migrate once")).env("VERSION", version);
        container.run().code(0);
    }
    assert_eq!(
        host.calls(),
        "migrate \nserver \nserver \nmigrate \nserver \n"
    );
}

#[test]
fn two_versions_do_not_migrate_at_once() {
    let host = Host::new(&["server"]);
    let gate = host.store.gate();
    host.program("migrate", &gate.wait());
    let start = |version| {
        host.call(line("Migrate once"))
            .env("VERSION", version)
            .start()
    };
    let first = start("1");
    wait::until("the first migration", || {
        wait::check(!host.calls().is_empty(), first.facts())
    });
    let second = start("2");
    wait::until("the second one to wait", || {
        let rows = host.call("dblock status --json migrate").run().json();
        wait::check(rows[0]["waiters"][0].is_object(), rows.to_string())
    });
    assert_eq!(host.calls(), "migrate \n");
    gate.open();
    first.wait().code(0);
    second.wait().code(0);
    assert_eq!(host.calls().matches("migrate").count(), 2);
}

#[test]
fn next_migration_waits_for_the_statement_of_a_killed_one() {
    let (host, database) = (Host::new(&[]), Database::new(Postgres::shared()));
    let psql = Postgres::program("psql");
    let login = format!("exec {} {} \"$@\"", psql.display(), database.url());
    host.program("psql", &format!("PGPASSWORD='{PASSWORD}' {login}"));
    // The statement lasts until the test lets it go.
    let mut gate = database.connect();
    gate.query("SELECT pg_advisory_lock(2)");
    fs::write(
        host.programs.join("migration.sql"),
        "SELECT pg_advisory_lock(2)",
    )
    .expect("a file");
    let line = line("A migration that").replace("dblock run", "exec dblock run --ttl 2s");
    let await_sessions = |expected: &[&str]| {
        wait::until("the sessions to wait", || {
            let locks = database.query(
                "SELECT objid FROM pg_locks JOIN pg_database ON database = oid \
                 WHERE datname = current_database() AND NOT granted ORDER BY 1",
            );
            wait::check(locks.concat() == expected, format!("{locks:?}"))
        });
    };

    let first = host.call(&line).start();
    await_sessions(&["2"]);
    first.signal(SIGKILL);
    first.wait();
    let second = host.call(&line).start();
    await_sessions(&["1", "2"]);
    drop(gate);
    second.wait().code(0);
}

#[test]
fn old_build_is_not_deployed() {
    let host = Host::new(&["deploy.sh"]);
    for (number, status) in [("10", 0), ("9", 79)] {
        let build = host.call(line("Never deploy"));
        build.env("GITHUB_RUN_NUMBER", number).run().code(status);
    }
    assert_eq!(host.calls(), "deploy.sh \n");
}

#[test]
fn readers_two_locks_and_time_to_stop() {
    let host = Host::new(&["report.sh", "reload.sh", "sync.sh", "apply.sh"]);
    for title in ["Many readers", "Two locks", "Time to stop"] {
        host.call(line(title)).run().code(0).quiet();
    }
    assert_eq!(
        host.calls(),
        "report.sh \nreload.sh \nsync.sh \napply.sh \n"
    );
}
