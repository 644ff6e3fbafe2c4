//! The lines of docs/pipelines.md.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::SIGKILL;

use super::{Host, recipe_in};
use crate::support::ports::free_port;
use crate::support::postgres::{Database, Postgres};
use crate::support::store::TestStore;
use crate::support::{PASSWORD, wait};

fn line(title: &str) -> &'static str {
    recipe_in(include_str!("../../../docs/pipelines.md"), title)[0]
}

#[test]
fn the_recipe_of_earlier_manuals_still_migrates_each_version_once() {
    let host = Host::new(&["migrate", "server"]);
    let line = "dblock run --key migrate-$VERSION --once --pass-credentials -- \
                dblock run --key migrate --wait -- ./migrate && exec ./server";
    for version in ["1", "1", "2"] {
        host.call(line).env("VERSION", version).run().code(0);
    }
    assert_eq!(
        host.calls(),
        "migrate \nserver \nserver \nmigrate \nserver \n"
    );
}

#[test]
fn a_later_version_ends_the_problem_of_a_failed_migration() {
    let host = Host::new(&["server"]);
    host.program("migrate", "[ $VERSION != 2 ]");
    let container = |version| {
        host.call(line("Migrate once"))
            .env("VERSION", version)
            .run()
    };
    container("2").code(1);
    container("2").code(1);
    let alert = host.call("dblock alert").run();
    assert!(alert.text().contains("dblock resolve migrate"), "{alert:?}");
    container("3").code(0);
    host.call("dblock status --check").run().code(0);
    assert_eq!(host.calls().matches("server").count(), 1);
}

#[test]
fn containers_wait_for_a_database_that_is_starting() {
    let host = Host::with(TestStore::on_one_server(), &["migrate", "server"]);
    let (url, proxy) = host.store.proxy();
    let call = |script| host.call(script).env("DBLOCK_URL", &url);
    for script in ["dblock init --connect-timeout 2m", line("Migrate once")] {
        proxy.refuse();
        let goal = proxy.connections() + 4;
        let container = call(script).start();
        wait::until("several attempts", || {
            wait::check(proxy.connections() >= goal, container.facts())
        });
        proxy.pass();
        container.wait().code(0);
    }
    assert_eq!(host.calls(), "migrate \nserver \n");

    let closed = host.store.database().url_at(free_port());
    let fails = |script| host.call(script).env("DBLOCK_URL", &closed).run().code(69);
    fails("dblock init --connect-timeout 2s").took_at_least(Duration::from_secs(1));
    fails("dblock run --key migrate --wait 10m -- true").one_line(&["--connect-timeout"]);
}

#[test]
fn an_import_runs_once() {
    let host = Host::new(&["import.sh"]);
    for _ in 0..2 {
        host.call(line("Do something only once")).run().code(0);
    }
    assert_eq!(host.calls(), "import.sh \n");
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
fn next_migration_waits_for_the_statement_of_a_killed_one_with_postgres() {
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
    let line = line("A migration that").replace("dblock run", "exec dblock run --ttl 1h");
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
    host.store.expire("migrate-");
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
    let host = Host::new(&["report.sh", "reload.sh", "sync.sh", "terraform"]);
    for title in ["Many readers", "Two locks", "Graceful shutdown"] {
        host.call(line(title)).run().code(0).quiet();
    }
    assert_eq!(
        host.calls(),
        "report.sh \nreload.sh \nsync.sh \nterraform apply -auto-approve\n"
    );
}
