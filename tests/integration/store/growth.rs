//! What commands read as the history grows. It is skewed: one job was removed long ago, one has
//! been failing ever since its first run, and one has never succeeded.

use std::ops::Range;

use crate::support::etcd::Etcd;
use crate::support::proxy::Proxy;
use crate::support::pty::Terminal;
use crate::support::redis::Redis;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, on_sql_stores, wait};

const COMMANDS: [&str; 13] = [
    "status",
    "status removed",
    "status failing",
    "status never",
    "status --check --max-age 1h failing never removed",
    "alert",
    "metrics failing never removed",
    "history",
    "history --failed",
    "history removed",
    "history removed --since 1d",
    "history failing never",
    "gc --keep 1000d",
];

/// The age of the oldest entries, and of the schedules.
const OLDEST_MINUTES: u32 = 200_000;

/// Adds an entry for each `n` of `minutes` before the real one of the key `first`. `key` and `status`
/// are SQL expressions of `n`.
fn add_entries(store: &TestStore<'_>, minutes: Range<u32>, key: &str, status: &str) {
    let Range { start, end } = minutes;
    store.query(&format!(
        "INSERT INTO dblock_history (token, owner_id, lock_key, slot, kind, host, pid, user_name, \
         command, outcome, status, ended_at, held_ms, renewals, hearsay) \
         WITH RECURSIVE digits(d) AS (SELECT 0 UNION ALL SELECT d + 1 FROM digits WHERE d < 499) \
         SELECT 1000000 - n, owner_id, {key}, slot, kind, host, pid, user_name, command, outcome, \
         {status}, (ended_at / 60000 - n) * 60000, held_ms, renewals, hearsay \
         FROM dblock_history, (SELECT a.d * 500 + b.d AS n FROM digits AS a, digits AS b) AS numbers \
         WHERE lock_key = 'first' AND n >= {start} AND n < {end} ORDER BY n DESC"
    ));
}

/// Checks that ten times the history at most doubles what each command reads.
fn assert_cost_follows_jobs(store: &TestStore<'_>, analyze: &str, cost_of: impl Fn(&str) -> u64) {
    store.run("first").job("true").run().code(0);
    for (key, status) in [("failing", 0), ("never", 1)] {
        let run = store.run(key).args(["--every", "1m"]);
        run.job(&format!("exit {status}")).run().code(status);
    }
    store.query("DELETE FROM dblock_history WHERE lock_key <> 'first'");
    store.age_schedules(OLDEST_MINUTES * 60);
    add_entries(store, OLDEST_MINUTES..OLDEST_MINUTES + 1, "'failing'", "0");
    add_entries(store, 180_000..190_000, "'removed'", "0");

    let [small, large] = [1..12_000, 12_000..120_000].map(|minutes| {
        let key = "CASE n % 3 WHEN 0 THEN 'healthy' WHEN 1 THEN 'failing' ELSE 'never' END";
        add_entries(store, minutes, key, "n % 3");
        store.query(analyze);
        COMMANDS.map(|command| {
            cost_of(&format!(
                "dblock {command} >/dev/null; [ $? -le 2 -o $? = 77 ]"
            ))
        })
    });

    let costs = Vec::from_iter(COMMANDS.iter().zip(small.into_iter().zip(large)));
    let is_flat = costs.iter().all(|(command, (small, large))| {
        // In a large table, PostgreSQL reads a page of `history` by time, with the entries of other keys.
        let allowance = if command.starts_with("history") {
            5_000
        } else {
            50
        };
        *large <= 2 * small + allowance
    });
    assert!(is_flat, "{costs:?}");

    let metrics = store.dblock().args(["metrics", "failing"]).run().code(0);
    let has_success = |line: &str| line.contains("last_success") && line.contains("\"failing\"");
    assert!(metrics.text().lines().any(has_success), "{metrics:?}");
}

fn rows_read_by(store: &TestStore<'_>, script: &str) -> u64 {
    let rows_read = || {
        store
            .database()
            .server()
            .status("Rows_read")
            .expect("a counter")
    };
    let before = rows_read();
    store.shell(script).run_long().code(0);
    rows_read() - before
}

#[test]
fn the_cost_follows_the_jobs_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    assert_cost_follows_jobs(&store, "ANALYZE TABLE dblock_history", |script| {
        rows_read_by(&store, script)
    });
}

#[test]
fn the_crashes_of_a_service_are_searched_only_if_its_last_success_is_shown_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    store.run("first").job("true").run().code(0);
    store
        .run("worker")
        .arg("--service")
        .job("false")
        .run()
        .code(1);
    add_entries(
        &store,
        1..20_001,
        "'worker'",
        "CASE n WHEN 20000 THEN 0 ELSE 1 END",
    );
    store.query("ANALYZE TABLE dblock_history");
    // The first round also reads a page of the last week's failures, whatever their keys.
    let dblock = format!("XDG_STATE_HOME='{}' dblock", store.file("state").display());
    store.shell(&format!("{dblock} alert")).run().code(0);

    for command in [
        "alert",
        "metrics",
        "status --check",
        "status --check worker",
    ] {
        let rows = rows_read_by(&store, &format!("{dblock} {command}"));
        assert!(rows < 1000, "{command} reads {rows} rows");
    }

    for (command, words) in [
        ("metrics worker", "dblock_last_success_timestamp_seconds{"),
        ("status --check --max-age 1h worker", "last success: 20"),
    ] {
        let output = store.dblock().args(command.split(' ')).run();
        assert!(output.text().contains(words), "{output:?}");
    }
}

#[test]
fn the_failures_of_a_plain_key_are_searched_in_full_only_on_request_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    store.run("first").job("true").run().code(0);
    store.run("sync").job("false").run().code(1);
    let status = "CASE n WHEN 60000 THEN 0 ELSE 1 END";
    add_entries(&store, 1..60_001, "'sync'", status);
    store.query("ANALYZE TABLE dblock_history");
    // The first round also reads a page of the last week's failures, whatever their keys.
    let dblock = format!("XDG_STATE_HOME='{}' dblock", store.file("state").display());
    store.shell(&format!("{dblock} alert")).run().code(0);

    for command in ["alert", "status", "status sync; [ $? = 77 ]"] {
        let rows = rows_read_by(&store, &format!("{dblock} {command}"));
        assert!(rows < 30_000, "{command} reads {rows} rows");
    }

    for (command, words) in [
        ("metrics sync", "dblock_last_success_timestamp_seconds{"),
        ("status --check --max-age 1h sync", "last success: 20"),
    ] {
        let output = store.dblock().args(command.split(' ')).run();
        assert!(output.text().contains(words), "{output:?}");
    }
}

fn rows_read_on_postgres_by(store: &TestStore<'_>, script: &str) -> u64 {
    let rows_read = || {
        // A session reports its counters when it ends.
        let sessions = format!(
            "SELECT 1 FROM pg_stat_activity WHERE usename = '{}'",
            store.pg().user()
        );
        wait::until("dblock's session to end", || {
            wait::check(store.query(&sessions).is_empty(), sessions.clone())
        });
        let counters = store.query(
            "SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes \
             WHERE relname = 'history') FROM pg_stat_user_tables WHERE relname = 'history'",
        );
        counters[0][0].parse::<u64>().expect("a number")
    };

    // The test's own session reports its reads late, at any moment. So take the lower of two counts.
    let counts = [(); 2].map(|()| {
        let before = rows_read();
        store.shell(script).run().code(0);
        rows_read() - before
    });
    counts[0].min(counts[1])
}

#[test]
fn the_cost_follows_the_jobs_with_postgres() {
    let store = TestStore::postgres();
    assert_cost_follows_jobs(
        &store,
        "CLUSTER dblock_history USING history_end; ANALYZE dblock_history",
        |script| rows_read_on_postgres_by(&store, script),
    );
}

#[test]
fn the_cost_follows_the_jobs_in_a_file() {
    let store = TestStore::embedded();
    assert_cost_follows_jobs(&store, "PRAGMA wal_checkpoint(TRUNCATE)", |script| {
        // The bytes that a process has read include those of its children: proc_pid_io(5).
        let script = format!("{script} && sed -n 's/^rchar: //p' /proc/$$/io");
        let output = store.shell(&script).run().code(0);
        output.text().trim().parse().expect("a number")
    });
}

const SEARCHED_ENTRIES: u64 = 60_000;

/// Fills the history with the runs of a busy job and a quieter one, and checks that each search reads
/// them once.
fn assert_searches_read_each_row_once(
    store: &TestStore<'_>,
    analyze: &str,
    rows_read_by: impl Fn(&str) -> u64,
) {
    store.run("first").job("true").run().code(0);
    let one_in_20000_fails = "CASE n % 20000 WHEN 10000 THEN 1 ELSE 0 END";
    let minutes = 1..SEARCHED_ENTRIES as u32 + 1;
    let key = "CASE n % 10 WHEN 1 THEN 'report' ELSE 'sync' END";
    add_entries(store, minutes, key, one_in_20000_fails);
    store.query(analyze);

    for (search, matches) in [
        ("--failed", 3),
        ("--failed sync", 3),
        ("--failed sync report", 3),
        ("--host elsewhere", 0),
        ("--host elsewhere sync", 0),
    ] {
        let found = format!("$(dblock history {search} --json | jq length)");
        let rows = rows_read_by(&format!("[ {found} = {matches} ]"));
        // When only a few pages are left, PostgreSQL reads them all and sorts them.
        assert!(rows <= SEARCHED_ENTRIES + 10_000, "{search}: {rows} rows");
    }
}

#[test]
fn a_search_reads_each_row_once_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    assert_searches_read_each_row_once(&store, "ANALYZE TABLE dblock_history", |script| {
        rows_read_by(&store, script)
    });
}

#[test]
fn a_search_reads_each_row_once_with_postgres() {
    let store = TestStore::postgres();
    assert_searches_read_each_row_once(&store, "ANALYZE dblock_history", |script| {
        rows_read_on_postgres_by(&store, script)
    });
}

on_sql_stores!(
    a_search_finds_each_match_once_across_pages,
    a_success_that_the_schedule_does_not_know_is_found,
);

/// Entries end three to a millisecond, so pages stop in the middle of one. More than a page of them
/// have ended in the same millisecond, and there are too many matches to keep in memory.
fn a_search_finds_each_match_once_across_pages(store: &TestStore<'_>) {
    store.run("first").job("true").run().code(0);
    let key = "CASE n % 7 WHEN 0 THEN 'rare' ELSE 'frequent' END";
    add_entries(store, 1..14_001, key, "n % 2");
    store.query(
        "UPDATE dblock_history SET ended_at = \
         CASE WHEN token BETWEEN 990000 AND 995000 THEN 990000 ELSE token - token % 3 END \
         WHERE lock_key <> 'first'",
    );
    let host = &store.query("SELECT host FROM dblock_history WHERE lock_key = 'first'")[0][0];

    let failed = |n: &u64| n % 2 == 1;
    let all = Vec::from_iter((1..=14_000).rev().filter(failed));
    let rare = Vec::from_iter(all.iter().copied().filter(|n| n % 7 == 0));
    for (search, minutes) in [
        (&*format!("--limit 9000 --host {host}"), &all[..]),
        ("--limit 4500 rare frequent rare", &all[2500..]),
        ("--limit 9000 rare", &rare[..]),
    ] {
        let script = format!("dblock history --failed --json {search} | jq '.[].token'");
        let output = store.shell(&script).run_long().code(0);
        let tokens = minutes.iter().map(|n| (1_000_000 - n).to_string());
        let found = output.text().lines().map(|token| token.trim_matches('"'));
        assert!(found.eq(tokens), "{search}");
    }
}

/// The success is that of a run which began before the key had a schedule, and ended hours later.
fn a_success_that_the_schedule_does_not_know_is_found(store: &TestStore<'_>) {
    store.run("first").job("true").run().code(0);
    let run = store.run("k").args(["--every", "1m"]);
    run.job("exit 1").run().code(1);
    store.age_schedules(1000 * 60);
    add_entries(store, 700..801, "'k'", "CASE n WHEN 800 THEN 0 ELSE 1 END");

    let metrics = store.dblock().args(["metrics", "k"]).run().code(0);
    let success = "dblock_last_success_timestamp_seconds{";
    assert!(metrics.text().contains(success), "{metrics:?}");

    let check = ["status", "--check", "--max-age", "1h", "k"];
    let check = store.dblock().args(check).run().code(2);
    assert!(check.text().contains("last success: 20"), "{check:?}");
}

#[test]
fn an_alert_reads_rows_in_proportion_to_the_failing_jobs_on_mariadb() {
    let server = Server::start();
    let [few, many] = [200, 2000].map(|jobs| {
        let store = TestStore::on(&server);
        store.run("first").job("true").run().code(0);
        add_entries(
            &store,
            1..2 * jobs + 1,
            &format!("CONCAT('job-', n % {jobs})"),
            "1",
        );

        let told = store.file("told").display().to_string();
        let count = format!("$(grep -o 'job-[0-9]*' {told} | sort -u | wc -l)");
        rows_read_by(
            &store,
            &format!("dblock alert --command 'cat >>{told}' && [ {count} = {jobs} ]"),
        )
    });
    assert!(many <= 15 * few, "{few} and {many}");
}

/// Returns how many bytes the server on `port` sends for an alert about so many failing jobs.
fn bytes_read_by_alert(url: &str, port: u16, jobs: u32) -> usize {
    let host = TestStore::embedded();
    let shell = |script: &str, url: &str| {
        host.shell(script)
            .env("DBLOCK_URL", url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .env("XDG_STATE_HOME", host.file("state"))
            .run_long()
    };

    for first in (0..jobs).step_by(50) {
        let run = "dblock run --every 1d --key job-{} --tries 1 -- false";
        let script = format!("seq {first} {} | xargs -P2 -I{{}} {run}", first + 49);
        shell(&script, url).code(123);
    }

    let proxy = Proxy::start(port);
    let proxied = url.replace(&format!(":{port}"), &format!(":{}", proxy.port()));
    let told = host.file("told").display().to_string();
    let count_reported = format!(
        ": >{told} && dblock alert --command 'cat >>{told}' && \
         grep -o 'job-[0-9]*' {told} | sort -u | wc -l"
    );
    shell(&count_reported, &proxied).stdout(format!("{jobs}\n"));
    let bytes = proxy.answer_bytes();

    shell(&count_reported, url).stdout("0\n");
    bytes
}

/// Checks that ten times the failing jobs cost at most 15 times the bytes.
fn assert_alert_reads_in_proportion(bytes_for: impl Fn(u32) -> usize) {
    let [few, many] = [100, 1000].map(bytes_for);
    assert!(many <= 15 * few, "{few} and {many}");
}

#[test]
fn alone_an_alert_reads_in_proportion_to_the_failing_jobs_on_etcd() {
    assert_alert_reads_in_proportion(|jobs| {
        let server = Etcd::start(&[]);
        bytes_read_by_alert(&server.url(), server.port(), jobs)
    });
}

#[test]
fn alone_an_alert_reads_in_proportion_to_the_failing_jobs_on_redis() {
    assert_alert_reads_in_proportion(|jobs| {
        let server = Redis::start(&[]);
        bytes_read_by_alert(&server.url(0), server.port(), jobs)
    });
}

#[test]
fn alone_an_alert_reads_in_proportion_to_the_failing_jobs_on_zookeeper() {
    assert_alert_reads_in_proportion(|jobs| {
        let server = ZooKeeper::start();
        bytes_read_by_alert(&server.url("growth"), server.port(), jobs)
    });
}

#[test]
fn long_work_shows_its_progress_only_on_a_terminal() {
    let store = TestStore::on_server();
    store.run("first").job("true").run().code(0);
    let (url, proxy) = store.proxy();
    proxy.delay_logins(std::time::Duration::from_secs(1));

    for (command, progress) in [
        ("history --timeline", "301 entries so far"),
        ("gc --keep 1h", "deleted 300 history entries"),
        ("hosts", "reading the schedules"),
    ] {
        let line = format!("dblock {command} --connect-timeout 20s --url '{url}'");
        for is_watched in [true, false] {
            store.query("DELETE FROM dblock_history WHERE lock_key = 'old'");
            add_entries(&store, 100..400, "'old'", "0");
            if is_watched {
                let mut terminal = Terminal::of(&store, &line);
                terminal.expect(progress);
                terminal.end().code(0);
            } else {
                store.shell(&line).run().code(0).quiet();
            }
        }
    }
}

/// Writes a crontab, and returns its path.
fn write_daily_jobs(host: &TestStore<'_>, count: u32) -> String {
    let entry = |job| format!("0 2 * * * dblock run --every 1d -k job-{job} true\n");
    let crontab: String = (1..=count).map(entry).collect();
    std::fs::write(host.file("jobs"), crontab).expect("a file");
    host.file("jobs").display().to_string()
}

#[test]
fn alone_a_listing_may_take_longer_than_the_timeout_on_redis() {
    let (server, host) = (Redis::start(&[]), TestStore::embedded());
    let run = |line: &str, url: &str| {
        let shell = host.shell(line).env("DBLOCK_URL", url);
        shell.env(PASSWORD_VARIABLE, PASSWORD).run_long().code(0)
    };
    let jobs = write_daily_jobs(&host, 4500);
    let declare = format!("dblock crontab --declare --format user {jobs} >/dev/null");
    run(&declare, &server.url(0));

    // Five pages take five seconds.
    let proxy = Proxy::start(server.port());
    proxy.delay_answers(std::time::Duration::from_secs(1));
    let [port, proxy_port] = [server.port(), proxy.port()].map(|port| format!(":{port}"));
    let url = server.url(0).replace(&port, &proxy_port);
    run("dblock status --keys --connect-timeout 4s | wc -l", &url).stdout("4500\n");
}

#[test]
fn work_on_many_keys_shows_its_progress_only_on_a_terminal() {
    let store = TestStore::on_server();
    let jobs = write_daily_jobs(&store, 300);

    // The line appears after half a second, and each command needs more than five answers for its keys.
    let (url, proxy) = store.proxy();
    proxy.delay_answers(std::time::Duration::from_millis(100));

    for (command, verb) in [
        (
            &*format!("crontab --declare --format user {jobs} >/dev/null"),
            "declared",
        ),
        ("block --match 'job-*' --for 1h", "blocked"),
        ("unblock --match 'job-*'", "unblocked"),
    ] {
        let mut terminal =
            Terminal::of(&store, &format!("env DBLOCK_URL='{url}' dblock {command}"));
        terminal.expect(&format!("{verb} 300 of 300 keys"));
        terminal.end().code(0);
    }

    let line = format!("dblock block --match 'job-*' --for 1h --url '{url}'");
    let piped = store.shell(&line).run().code(0);
    assert!(!piped.stderr_text().contains("of 300 keys"), "{piped:?}");
}

#[test]
fn an_alert_with_many_messages_shows_its_progress_only_on_a_terminal() {
    let store = TestStore::embedded();
    for job in 1..=50 {
        let run = store.run(&format!("job-{job}")).args(["--every", "1h"]);
        run.arg("false").run().code(1);
    }

    let mut terminal = Terminal::of(&store, "dblock alert --command 'sleep 0.6'");
    terminal.expect("sent 2 messages so far");
    terminal.end().code(0);

    let piped = store.shell("dblock alert --command 'sleep 0.6' --name other");
    piped.run().code(0).quiet();
}
