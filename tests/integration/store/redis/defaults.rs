//! Set-ups in which Redis could lose a lock or a record, unless dblock chooses or refuses.

use super::{SETTLE, independent, replica_of, url};
use crate::commands::doctor::findings;
use crate::support::cleanup;
use crate::support::redis::Redis;
use crate::support::turns::{dblock, let_go, run};

/// The options that promise not to run a job again.
const UNREPEATABLE: [&[&str]; 3] = [
    &["--once"],
    &["--order", "7"],
    &["--every", "0 0 1 6 *", "--grace", "366d", "--at-most-once"],
];

/// Returns the URL of servers that grant at once, and has no `replicas`.
fn url_without_pause(servers: &[&Redis]) -> String {
    url(servers).replace(SETTLE, "settle=0s")
}

#[test]
fn three_hosts_need_one_replica_to_confirm() {
    let primary = Redis::start(&[]);
    let [first, second] = [(); 2].map(|()| replica_of(&primary));
    let url = url_without_pause(&[&primary, &first, &second]);
    first.kill();
    run(&url, &[]).job("echo ran").run().code(0).stdout("ran\n");

    second.kill();
    let refused = run(&url, &[]).job("echo ran").run();
    refused.code(69).stdout("").one_line(&["0 of 1 required"]);

    let doctor = dblock(&url).args(["doctor", "--json"]).run().code(78);
    assert!(
        doctor
            .text()
            .contains("the default for this URL is replicas=1")
    );
    let accepting_the_risk = dblock(&format!("{url}&replicas=0"));
    accepting_the_risk
        .args(["run", "--key", "new", "--", "true"])
        .run()
        .code(0);
}

#[test]
fn two_hosts_are_only_read_until_the_url_sets_replicas() {
    let primary = Redis::start(&[]);
    let replica = replica_of(&primary);
    let url = url_without_pause(&[&primary, &replica]);
    let call = |url: &str, line: &str| dblock(url).args(line.split(' ')).run();

    let scheduled = "run --key hourly --every 1h -- echo ran";
    call(&format!("{url}&replicas=1"), scheduled)
        .code(0)
        .stdout("ran\n");
    call(&format!("{url}&replicas=0"), "run --key k -- echo ran")
        .code(0)
        .stdout("ran\n");

    for line in [
        "run --key k -- echo ran",
        scheduled,
        "acquire --key k",
        "block k",
    ] {
        let refused = call(&url, line).code(78).stdout("");
        refused.one_line(&["two hosts", "replicas=1", "replicas=0"]);
    }
    for line in ["status", "metrics", "config show"] {
        call(&url, line).code(0);
    }

    let found = findings(dblock(&url).args(["doctor", "--json"]), 78);
    let failures: Vec<_> = found
        .iter()
        .filter(|one| one.1 == "failure")
        .map(|one| &one.0)
        .collect();
    assert_eq!(failures, ["replicas"]);
}

#[test]
fn a_server_that_would_forget_runs_only_jobs_that_may_be_repeated() {
    let server = Redis::start(&[]);
    let url = url(&[&server]);
    for options in UNREPEATABLE {
        let refused = run(&url, options).job("echo ran").run().code(78);
        refused
            .stdout("")
            .one_line(&["appendonly yes", "replicas=1"]);
    }
    let doctor = dblock(&url).args(["doctor", "--json"]).run().code(0);
    assert!(doctor.text().contains("dblock refuses --once"));

    for options in [&[][..], &["--every", "1h"], &["--once-per", "1h"]] {
        let key = format!("plain{}", options.concat());
        assert_runs(&url, &key, options);
    }

    let () = server.ask("CONFIG SET appendonly yes");
    assert_unrepeatable_jobs_run(&url);
}

#[test]
fn copies_or_a_disposable_server_make_up_for_appendonly() {
    let [primary, disposable] = [(); 2].map(|()| Redis::start(&[]));
    let _replica = replica_of(&primary);
    let (_servers, quorum) = independent(3);

    assert_unrepeatable_jobs_run(&disposable.url(0));
    assert_unrepeatable_jobs_run(&quorum);
    assert_unrepeatable_jobs_run(&(url(&[&primary]) + "&replicas=1"));
}

#[test]
fn timing_a_running_job_keeps_its_lease_if_appendonly_is_turned_off() {
    let (server, files) = (Redis::start(&["--appendonly", "yes"]), cleanup::directory());
    let holder = run(&url(&[&server]), &["--once"]).hold(&format!(
        "until [ -e '{}/gate' ]; do sleep 0.05; done",
        files.path().display()
    ));

    let () = server.ask("CONFIG SET appendonly no");
    let _: u32 = server.ask("CLIENT KILL TYPE normal");
    super::await_renewal(&server, &holder);
    let_go(holder, files.path());
}

fn assert_unrepeatable_jobs_run(url: &str) {
    for options in UNREPEATABLE {
        assert_runs(url, &format!("key{}", options[0]), options);
    }
}

#[track_caller]
fn assert_runs(url: &str, key: &str, options: &[&str]) {
    let run = dblock(url).args(["run", "--key", key, "--ttl", "4s"]);
    run.args(options)
        .job("echo ran")
        .run()
        .code(0)
        .stdout("ran\n");
}
