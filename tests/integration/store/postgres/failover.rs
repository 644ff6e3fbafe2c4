//! Crashes, standbys and failovers of real servers.

use nix::sys::signal::Signal;

use crate::lock::pairs_of_users::Table;
use crate::support::dblock::Dblock;
use crate::support::postgres::{Database, Postgres};
use crate::support::process::Process;
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::turns::dblock;
use crate::support::{assert_promise, wait};

fn run(url: &str) -> Dblock {
    dblock(url).args(["run", "--key", "k"])
}

/// Starts a job, and returns it with its token.
#[track_caller]
fn holder_and_token(url: &str, ttl: &str, job: &str) -> (Running, u64) {
    let run = run(url).args(["--ttl", ttl]);
    let mut holder = run.hold(&format!("echo $DBLOCK_TOKEN; {job}"));
    let token = holder.first_line_of_script().parse().expect("a token");
    (holder, token)
}

#[track_caller]
fn assert_next_token_exceeds(url: &str, earlier: u64) {
    let next = run(url)
        .args(["--ttl", "30s"])
        .job("echo $DBLOCK_TOKEN")
        .run()
        .code(0);
    let token: u64 = next.text().trim().parse().expect("a token");
    assert_promise!(token > earlier, "token {token} after {earlier}");
}

#[track_caller]
fn until_any(server: &Postgres, database: &Database<'_>, rows: &str) {
    let mut session = server.connect_to(database.name());
    wait::until(rows, || {
        let found = session.query(&format!("SELECT 1 FROM {rows}"));
        wait::check(!found.is_empty(), "none".into())
    });
}

fn synchronous_standby(database: &Database<'_>) -> Postgres {
    let primary = database.server();
    let standby = primary.standby();
    primary.set("synchronous_standby_names", "standby");
    until_any(
        primary,
        database,
        "pg_stat_replication WHERE sync_state='sync'",
    );
    standby
}

#[test]
#[ignore = "takes a minute; use tests/matrix"]
fn pairs_of_users_keep_their_promises() {
    let primary = Postgres::start();
    let store = TestStore::on_postgres(&primary);
    let standby = synchronous_standby(store.pg());
    let table = Table::new(&[store.pg().url_over(&[standby.port(), primary.port()])]);
    table.play_while_lagging(
        || standby.query("SELECT pg_wal_replay_pause()"),
        |_| drop(standby.query("SELECT pg_wal_replay_resume()")),
    );
    table.play_during("restarted", || {
        primary.kill();
        primary.start_again();
    });
}

#[test]
fn a_grant_survives_a_crash_despite_asynchronous_commits() {
    let server = Postgres::start_with(&["synchronous_commit=off", "wal_writer_delay=10s"]);
    let database = Database::new(&server);
    server.query("CHECKPOINT");
    for key in ["a", "b", "c"] {
        let acquire = || {
            database
                .dblock()
                .args(["acquire", "--key", key, "--ttl", "10m"])
        };
        acquire().run().code(0);
        server.kill();
        server.start_again();
        acquire().run().code(75);
    }
}

const COMMITTING: &str = "pg_stat_activity WHERE wait_event='SyncRep'";

/// Cancels each wait for the standby, which the server then reports as a success.
#[track_caller]
fn cancel_commits_of(server: &Postgres, running: &Running) {
    let (mut session, mut cancelled) = (server.connect(), 0);
    let cancel = format!("SELECT pg_cancel_backend(pid) FROM {COMMITTING}");
    wait::until("dblock to give up", || {
        cancelled += session.query(&cancel).len();
        wait::check(!running.process().is_alive(), running.facts())
    });
    assert!(cancelled > 0, "{}", running.facts());
}

#[test]
fn a_commit_that_the_synchronous_standby_lacks_neither_grants_nor_renews() {
    // With these defaults, a commit would not wait, and nothing would warn of a cancelled wait.
    let primary = Postgres::start_with(&["synchronous_commit=local", "client_min_messages=error"]);
    let store = TestStore::on_postgres(&primary);
    let standby = synchronous_standby(store.pg());
    let (holder, token) = holder_and_token(&store.url(), "5s", "exec sleep 60");
    standby.stop();
    cancel_commits_of(&primary, &holder);
    holder.wait().code(76);

    let start = |key| {
        store
            .run(key)
            .args(["--connect-timeout", "3s"])
            .job("echo ran")
            .start()
    };
    let cancelled = start("cancelled");
    cancel_commits_of(&primary, &cancelled);
    cancelled.wait().code(69).stdout("");

    // Here dblock sends the cancel request itself.
    let interrupted = start("interrupted");
    until_any(&primary, store.pg(), COMMITTING);
    interrupted.signal(Signal::SIGTERM);
    interrupted.wait().fails().stdout("");
    start("timed-out").wait().code(69).stdout("");

    // A commit that waits keeps its row locked.
    let mut stuck = store.pg().connect_as_user();
    stuck.send("SET synchronous_commit=on; UPDATE dblock.lock SET note='' WHERE lock_key='k'");
    until_any(
        &primary,
        store.pg(),
        &format!("{COMMITTING} AND query LIKE 'SET sync%'"),
    );
    let next = store
        .run("k")
        .args(["--wait", "60s", "--verbose"])
        .job("true")
        .start();
    wait::until("the run to name the cause", || {
        wait::check(
            next.facts()
                .contains("activity: waiting for a synchronous standby"),
            next.facts(),
        )
    });

    standby.start_again();
    next.wait().code(0);
    assert_next_token_exceeds(&store.url(), token);
}

fn holder_and_waiter_move_to_the_synchronous_standby(end: fn(&Postgres)) {
    let primary = Postgres::start();
    let store = TestStore::on_postgres(&primary);
    let (database, gate) = (store.pg(), store.gate());
    let standby = synchronous_standby(database);
    let url = database.url_over(&[standby.port(), primary.port()]);
    let (holder, token) = holder_and_token(&url, "20s", &gate.wait());
    let waiter = run(&url)
        .args(["--wait", "60s"])
        .job("echo $DBLOCK_TOKEN")
        .start();
    until_any(&primary, database, "dblock.waiter");

    end(&primary);
    standby.promote();
    run(&url).job("true").run().code(75);
    let renewals = standby
        .connect_to(database.name())
        .query("SELECT renewals FROM dblock.lock");
    let renewed = format!(
        "dblock.lock WHERE token={token} AND renewals>{}",
        renewals[0][0]
    );
    until_any(&standby, database, &renewed);
    waiter.assert_running();
    gate.open();
    holder.wait().code(0);
    let next: u64 = waiter
        .wait()
        .code(0)
        .text()
        .trim()
        .parse()
        .expect("a token");
    assert_promise!(next > token, "token {next} after {token}");
}

#[test]
fn a_job_survives_a_switchover() {
    holder_and_waiter_move_to_the_synchronous_standby(Postgres::stop);
}

#[test]
fn a_job_survives_the_crash_of_the_primary() {
    holder_and_waiter_move_to_the_synchronous_standby(Postgres::kill);
}

#[test]
fn after_an_asynchronous_loss_the_token_rises_and_the_first_job_is_stopped() {
    let primary = Postgres::start();
    let database = Database::new(&primary);
    let standby = primary.standby();
    let url = database.url_over(&[primary.port(), standby.port()]);
    standby.stop();
    let (holder, token) = holder_and_token(&url, "15s", "exec sleep 60");
    primary.kill();
    standby.start_again();
    standby.promote();
    assert_next_token_exceeds(&url, token);
    holder.wait().code(76);
}

#[test]
fn hosts_that_are_read_only_or_shutting_down_are_passed_over() {
    let primary = Postgres::start();
    let store = TestStore::on_postgres(&primary);
    let (database, gate) = (store.pg(), store.gate());
    let standby = primary.standby();
    let url = database.url_over(&[primary.port(), standby.port()]);
    let alone = run(&database.url_at(standby.port())).job("echo ran").run();
    alone.fails().stdout("").one_line(&["read-only"]);

    // The holder's open connection gets 25006.
    let (holder, token) = holder_and_token(&url, "15s", &gate.wait());
    primary.set("default_transaction_read_only", "on");
    primary.wait_for(&standby);
    standby.promote();
    until_any(&standby, database, "dblock.lock WHERE renewals>0");
    gate.open();
    holder.wait().code(0);

    // A smart shutdown answers logins with 57P03 while a session is open.
    let mut last = primary.connect();
    let pid = last.query("SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)");
    Process::printed(&pid[0][0]).signal(Signal::SIGTERM);
    wait::until("the shutdown to begin", || {
        wait::check(primary.log().contains("smart shutdown"), primary.log())
    });
    assert_next_token_exceeds(&url, token);
    assert!(primary.log().contains("system is shutting down"));
}

#[test]
fn a_dead_primary_is_named_alone() {
    let primary = Postgres::start();
    let store = TestStore::on_postgres(&primary);
    let standby = primary.standby();
    primary.kill();

    let dead = format!("cannot reach 127.0.0.1:{}: ", primary.port());
    let alive = format!("127.0.0.1:{} is read-only", standby.port());
    let ports = [primary.port(), standby.port()];
    for order in [ports, [ports[1], ports[0]]] {
        let url = store.pg().url_over(&order);
        let run = crate::support::turns::run(&url, &[]).job("true").run();
        run.code(69).one_line(&[&dead, &alive]);
    }
    primary.start_again();
}

#[test]
fn standby_that_pauses_its_replay_stops_no_job() {
    let primary = Postgres::start();
    let store = TestStore::on_postgres(&primary);
    let standby = synchronous_standby(store.pg());
    primary.set("synchronous_commit", "remote_apply");
    standby.query("SELECT pg_wal_replay_pause()");
    let gate = store.gate();
    let (holder, _) = holder_and_token(&store.url(), "6s", &gate.wait());
    store.wait_for_renewal("k");
    gate.open();
    holder.wait().code(0);
}
