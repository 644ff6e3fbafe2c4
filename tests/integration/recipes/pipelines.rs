//! The lines of docs/pipelines.md, and those of docs/ci.md that order deployments.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use super::{CI, Host, inline_code, recipe};
use crate::support::host_names::may_name_hosts;
use crate::support::ports::free_port;
use crate::support::postgres::{Database, Postgres};
use crate::support::process::Process;
use crate::support::running::Running;
use crate::support::store::{Gate, TestStore};
use crate::support::{PASSWORD, wait};

fn line(title: &str) -> &'static str {
    recipe(title)[0]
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
fn an_init_container_that_is_told_to_stop_starts_no_migration() {
    if !may_name_hosts() {
        return;
    }
    let host = Host::with(TestStore::on_one_server(), &["migrate"]);
    let mut lines = recipe("Migrate once")[1].lines();
    let command = lines.find_map(|line| line.trim().strip_prefix("command: "));
    let command: Vec<String> = serde_json::from_str(command.expect("a command")).expect("an array");
    let container = || {
        let as_first_process =
            r#"exec unshare --map-root-user --pid --fork --mount-proc --kill-child "$@""#;
        host.call(as_first_process).arg("sh").args(&command).start()
    };

    let gate = host.store.gate();
    let other = host.store.run("migrate").hold(&gate.wait());
    let waiting = container();
    host.wait_for_waiters("migrate", 1);
    let pid = waiting.pid();
    let first_process = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
    Process::printed(first_process.expect("a child").trim()).signal(SIGTERM);
    waiting.wait().code(143);

    gate.open();
    other.wait().code(0);
    assert_eq!(host.calls(), "");
    container().wait().code(0);
    assert_eq!(host.calls(), "migrate \n");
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
    host.wait_for_waiters("migrate", 1);
    assert_eq!(host.calls(), "migrate \n");
    gate.open();
    first.wait().code(0);
    second.wait().code(0);
    assert_eq!(host.calls().matches("migrate").count(), 2);
}

/// `CREATE INDEX CONCURRENTLY` waits for all older snapshots, so it deadlocks with a session that holds
/// one while it waits for the lock.
#[test]
fn next_migration_lets_a_killed_one_finish_its_index_with_postgres() {
    let (host, database) = (Host::new(&[]), Database::new(Postgres::shared()));
    let psql = Postgres::program("psql");
    let login = format!("exec {} {} \"$@\"", psql.display(), database.url());
    host.program("psql", &format!("PGPASSWORD='{PASSWORD}' {login}"));
    database.query(&format!(
        "CREATE TABLE orders (id int); ALTER TABLE orders OWNER TO {0}; GRANT CREATE ON SCHEMA public TO {0}",
        database.user()
    ));
    let migration = "CREATE INDEX CONCURRENTLY IF NOT EXISTS by_id ON orders (id)";
    fs::write(host.programs.join("migration.sql"), migration).expect("a file");
    // The index is not built until this transaction ends.
    let mut writer = database.connect();
    writer.query("BEGIN; INSERT INTO orders VALUES (1)");
    let line = line("A migration that").replace("dblock run", "exec dblock run --ttl 1h");
    let await_statement = |pattern: &str| {
        wait::until("a session to wait", || {
            let sessions = database.query(&format!(
                "SELECT pid FROM pg_stat_activity WHERE datname = current_database() \
                 AND wait_event_type IN ('Lock', 'Timeout') AND query LIKE '{pattern}'"
            ));
            wait::check(sessions.len() == 1, format!("{pattern}: {sessions:?}"))
        });
    };

    let first = host.call(&line).start();
    await_statement("CREATE INDEX%");
    first.signal(SIGKILL);
    first.wait();
    host.store.expire("migrate-");
    let second = host.call(&line).start();
    await_statement("%advisory_lock%");
    writer.query("COMMIT");

    second.wait().code(0);
    let valid = "SELECT count(*) FROM pg_index WHERE indexrelid = 'by_id'::regclass AND indisvalid";
    assert_eq!(database.query(valid), [["1"]]);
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

/// Returns a host whose deployments print their build's number, and last until the gate opens.
fn host_that_deploys() -> (Host, Gate) {
    let host = Host::with(TestStore::on_one_server(), &[]);
    let gate = host.store.gate();
    let script = format!(
        "#!/bin/sh\necho $GITHUB_RUN_NUMBER | tee -a \"$CALLS\"; {}",
        gate.wait()
    );
    host.program("deploy.sh", &script);
    (host, gate)
}

fn start_build(host: &Host, script: &str, number: &str) -> Running {
    host.call(script).env("GITHUB_RUN_NUMBER", number).start()
}

#[test]
fn only_the_newest_waiting_build_deploys() {
    let (host, gate) = host_that_deploys();
    let build = |number| start_build(&host, line("Deploy only the newest"), number);
    let mut running = build("1");
    running.lines(1);

    let outdated = build("3");
    host.wait_for_waiters("deploy", 1);
    let newest = build("5");
    host.wait_for_waiters("deploy", 2);
    build("4").wait().code(79);
    gate.open();

    running.wait().code(0);
    outdated.wait().code(79);
    newest.wait().code(0);
    assert_eq!(host.calls(), "1\n5\n");
    host.call("dblock alert").run().code(0).stdout("");
}

#[test]
fn if_the_newest_build_is_cancelled_an_older_one_deploys_only_after_retire() {
    let (host, gate) = host_that_deploys();
    let build = |number| start_build(&host, line("Deploy only the newest"), number);
    let mut running = build("1");
    running.lines(1);
    let older = build("2");
    host.wait_for_waiters("deploy", 1);
    let newest = build("3");
    host.wait_for_waiters("deploy", 2);

    newest.signal(SIGTERM);
    newest.wait().signal(SIGTERM);
    gate.open();
    running.wait().code(0);
    older.wait().code(79);
    assert_eq!(host.calls(), "1\n");

    host.call(inline_code(CI, "dblock retire newest"))
        .run()
        .code(0);
    build("2").wait().code(0).stdout("2\n");
}

#[test]
fn during_a_freeze_only_the_fix_deploys_and_not_beside_a_running_build() {
    let (host, gate) = host_that_deploys();
    let [in_ci, by_hand] = recipe("Deploy a fix")[..] else {
        panic!("two blocks are expected");
    };
    let mut running = start_build(&host, in_ci, "1");
    running.lines(1);
    let waiting = start_build(&host, in_ci, "2");
    host.wait_for_waiters("freeze", 1);

    let fix = start_build(&host, by_hand, "fix");
    host.wait_for_waiters("prod", 1);
    gate.open();
    running.wait().code(0);
    fix.wait().code(0);
    assert_eq!(host.calls(), "1\nfix\n");

    host.call(inline_code(CI, "dblock unblock freeze"))
        .run()
        .code(0);
    waiting.wait().code(0).stdout("2\n");
}

#[test]
fn a_freeze_that_is_failing_after_the_fix_can_be_resolved() {
    let host = Host::with(TestStore::on_one_server(), &[]);
    host.program("deploy.sh", "#!/bin/sh\n[ \"$GITHUB_RUN_NUMBER\" = fix ]");
    let [in_ci, by_hand] = recipe("Deploy a fix")[..] else {
        panic!("two blocks are expected");
    };
    for number in ["1", "2"] {
        start_build(&host, in_ci, number).wait().code(1);
    }
    start_build(&host, by_hand, "fix").wait().code(0);

    let status = || host.call("dblock status").run().code(0).text().to_owned();
    assert!(status().contains("freeze: FAILING"), "{}", status());

    host.call("dblock resolve freeze --reason fixed")
        .run()
        .code(0);
    assert!(!status().contains("FAILING"), "{}", status());
}

#[test]
fn several_hosts_convert_each_file_once_and_a_last_pass_repeats_what_has_failed() {
    let host = Host::with(TestStore::on_one_server(), &[]);
    host.program(
        "convert",
        "#!/bin/sh\n[ \"$1\" != \"$BROKEN\" ] && echo \"$1\" >>\"$CALLS\"",
    );
    let files = ["in/a", "in/b c", "in/d's", "in/e"];
    fs::create_dir(host.programs.join("in")).expect("a folder");
    for file in files {
        fs::write(host.programs.join(file), "").expect("a file");
    }

    let first_pass = line("Several hosts work");
    let hosts = [(); 3].map(|()| host.call(first_pass).env("BROKEN", "in/e").start());
    for pass in hosts {
        pass.wait().code(123);
    }
    assert_eq!(host.calls().lines().count(), 3);

    host.call(&first_pass.replace("--no-wait", ""))
        .run()
        .code(0);
    let calls = host.calls();
    let mut converted = Vec::from_iter(calls.lines());
    converted.sort_unstable();
    assert_eq!(converted, files);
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
