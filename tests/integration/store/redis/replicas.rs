//! A primary that is replaced while it still runs, and replicas that are away.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::{SETTLE, await_renewal, follow, gated, replica_of, url};
use crate::support::dblock::{Dblock, Output};
use crate::support::fleet::due_half_a_day_ago;
use crate::support::redis::Redis;
use crate::support::turns::{dblock, let_go};
use crate::support::{PASSWORD, assert_promise, cleanup, wait};

/// Returns dblock with the words of a command line, of which `DAILY` stands for a schedule.
fn call(url: &str, line: &str) -> Dblock {
    let line = line.replace("DAILY", &due_half_a_day_ago());
    let shell = Dblock::shell(&format!("exec dblock {line}"));
    shell
        .env("DBLOCK_URL", url)
        .env("DBLOCK_PASSWORD", PASSWORD)
}

fn url_with(servers: &[&Redis], parameters: &str) -> String {
    url(servers).replace(SETTLE, parameters)
}

pub(super) fn await_replicas(primary: &Redis, count: usize) {
    wait::until("the replicas", || {
        let info: String = primary.ask("INFO replication");
        let connected = format!("connected_slaves:{count}\r");
        let is_ready = info.contains(&connected) && info.matches("state=online").count() == count;
        wait::check(is_ready, info)
    });
}

/// The options of runs that end during a failover, and their exit statuses.
const ENDINGS: [(&str, i32); 4] = [
    ("--key success DAILY --grace 1d", 0),
    ("--key failure DAILY --grace 1d --tries 1", 3),
    ("--key once --once", 0),
    ("--key once-per --once-per 1h", 0),
];

/// The options of runs that start during a failover, and of the later runs that they forbid.
const STARTS: [(&str, &str); 2] = [
    ("--key order --order 5", "--key order --order 4"),
    (
        "--key at-most-once DAILY --grace 1d --at-most-once",
        "--key at-most-once DAILY --grace 1d --at-most-once",
    ),
];

/// The commands of operators during a failover.
const COMMANDS: [&str; 5] = [
    "block blocked",
    "unblock unblocked",
    "retire retired",
    "resolve resolved --reason mended",
    "force-release released --now --yes",
];

/// Makes every kind of write while the old primary still takes writes, and finds each on the new one.
///
/// `url` lists the old primary first, and has `replicas=1`. `fail_over` returns the new primary, once
/// the old one has no replica left.
pub(super) fn every_write_reaches_the_new_primary<'a>(
    url: &str,
    fail_over: impl FnOnce() -> &'a Redis,
) {
    for (line, status) in [
        ("block unblocked", 0),
        ("run --key retired --once -- true", 0),
        ("run --key resolved DAILY --grace 1d -- false", 1),
        ("acquire --key released --ttl 30s", 0),
    ] {
        call(url, line).run().code(status);
    }
    let files = cleanup::directory();
    let holders = ENDINGS.map(|(options, status)| {
        let job = format!("{}; exit {status}", gated(files.path()));
        let run = call(url, &format!("run --ttl 30s {options} -- sh -c \"$JOB\""));
        let mut holder = run.env("JOB", job).start();
        holder.job();
        (holder, status)
    });

    let primary = fail_over();
    fs::write(files.path().join("gate"), "").expect("a file");
    let starts = STARTS.map(|(options, _)| {
        call(url, &format!("run {options} --wait 1d -- sh -c 'exit 4'")).start()
    });
    let commands = COMMANDS.map(|line| call(url, line).start());

    for command in commands {
        assert_no_warning(&command.wait().code(0));
    }
    for (holder, status) in holders {
        assert_no_warning(&holder.wait().code(status));
    }
    for start in starts {
        start.wait_within(Duration::from_secs(90)).code(4);
    }

    let new = url_with(&[primary], "settle=0s");
    let runs = |options: &str| {
        let run = call(&new, &format!("run {options} -- echo ran"));
        run.run().text() == "ran\n"
    };
    let ended = ENDINGS.map(|(options, _)| options);
    for options in ended.into_iter().chain(STARTS.map(|(_, later)| later)) {
        assert_promise!(!runs(options), "the job has run again: {options}");
    }
    assert!(!runs("--key blocked"));
    assert!(!runs("--key resolved DAILY --grace 1d"));
    assert!(runs("--key unblocked"));
    assert!(runs("--key retired --once"));
    assert!(!primary.ask::<bool>("HEXISTS dblock:cells:released slot:0"));
}

#[track_caller]
fn assert_no_warning(output: &Output) {
    assert!(
        !output.stderr.contains("fails over") && !output.stderr.contains("failover"),
        "{output:?}"
    );
}

#[test]
fn every_write_reaches_a_replica_that_is_promoted_beside_its_primary() {
    let old = Redis::start(&[]);
    let [new, other] = [(); 2].map(|()| replica_of(&old));
    await_replicas(&old, 2);
    let url = url_with(&[&old, &other, &new], "settle=0s&replicas=1");

    every_write_reaches_the_new_primary(&url, || {
        // Both replicas have everything, so either may be promoted.
        assert_eq!(old.ask::<u32>("WAIT 2 10000"), 2);
        let () = new.ask("REPLICAOF NO ONE");
        follow(&other, &new);
        await_replicas(&old, 0);
        await_replicas(&new, 1);
        &new
    });
}

/// Returns a primary, and its URL with `replicas=1`. `before` runs while it still has its replica.
fn without_its_replica<T>(before: impl FnOnce(&str) -> T) -> (Redis, String, T) {
    let primary = Redis::start(&[]);
    let replica = replica_of(&primary);
    await_replicas(&primary, 1);
    let url = url_with(&[&primary], "settle=0s&replicas=1");

    let prepared = before(&url);
    replica.kill();
    await_replicas(&primary, 0);
    (primary, url, prepared)
}

#[test]
fn an_operator_is_warned_of_a_write_that_no_replica_confirms() {
    let (_primary, url, ()) = without_its_replica(|url| {
        call(url, "run --key done --once -- true").run().code(0);
    });

    for line in ["block k", "unblock k", "retire done"] {
        let output = call(&url, &format!("{line} --connect-timeout 2s")).run();
        let output = output.code(0).says(&["0 of 1 required"]);
        let warnings = output.stderr.matches("a failover may undo this command");
        assert_eq!(warnings.count(), 1, "{output:?}");
    }
    assert_no_warning(&call(&url, "unblock k").run().code(77));
}

#[test]
fn a_start_with_nothing_to_run_needs_no_replica() {
    let lines = ["--key once --once", "--key daily DAILY --grace 1d"];
    let run = |url: &str, options| call(url, &format!("run {options} -- echo ran")).run();
    let (primary, url, ()) = without_its_replica(|url| {
        for options in lines {
            run(url, options).code(0).stdout("ran\n");
        }
    });

    let () = primary.ask("CONFIG RESETSTAT");
    for options in lines {
        assert_no_warning(&run(&url, options).code(0).stdout(""));
    }
    let commands: String = primary.ask("INFO commandstats");
    assert!(!commands.contains("cmdstat_wait"), "{commands}");
}

#[test]
fn a_run_keeps_its_status_if_no_replica_confirms_its_end() {
    let hold = |url: &str, files: &Path, options: &[&str]| {
        let run = dblock(url).args(["run", "--ttl", "9s"]).args(options);
        let mut holder = run.job(&gated(files)).start();
        holder.job();
        holder
    };
    let files = cleanup::directory();
    let (primary, url, [plain, once]) = without_its_replica(|url| {
        [&["--key", "plain"][..], &["--key", "once", "--once"]]
            .map(|options| hold(url, files.path(), options))
    });

    fs::write(files.path().join("gate"), "").expect("a file");
    plain.wait().code(0).quiet();
    let words = ["another host may repeat the job", "0 of 1 required"];
    once.wait().code(0).says(&words);

    // The primary has the success, and no lease that would look like a dead host's.
    assert!(!primary.ask::<bool>("HEXISTS dblock:cells:once slot:0"));
    let again = call(&url, "run --key once --once -- echo ran").run();
    again.code(0).stdout("");
}

#[test]
fn a_holder_leaves_a_primary_that_becomes_a_writable_replica() {
    let writable = ["--replica-read-only", "no"];
    let [old, new] = [(); 2].map(|()| Redis::start(&writable));
    follow(&new, &old);
    let url = url_with(&[&old, &new], "settle=0s&replicas=0");
    let files = cleanup::directory();
    let run = || dblock(&url).args(["run", "--key", "k", "--ttl", "6s"]);
    let mut holder = run().job(&gated(files.path())).start();
    holder.job();
    await_renewal(&new, &holder);

    // Like FAILOVER, which Redis 6.0 lacks, this closes no client's connection.
    let () = new.ask("REPLICAOF NO ONE");
    follow(&old, &new);

    for _ in 0..2 {
        await_renewal(&new, &holder);
    }
    let second = run().job("echo two").run();
    assert_promise!(second.text().is_empty(), "two jobs ran");
    let_go(holder, files.path());
}

#[test]
fn a_dead_primary_is_named_alone() {
    let primary = Redis::start(&[]);
    let replica = replica_of(&primary);
    primary.kill();

    let dead = format!("cannot reach 127.0.0.1:{}: ", primary.port());
    let alive = format!("127.0.0.1:{} is read-only", replica.port());
    for order in [[&primary, &replica], [&replica, &primary]] {
        let run = call(
            &(url(&order) + "&replicas=1"),
            "run --key k --ttl 4s -- true",
        )
        .run();
        run.code(69).one_line(&[&dead, &alive]);
    }
}
