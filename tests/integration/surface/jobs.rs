//! What jobs and hooks get: variables and the lease file.

use super::call;
use super::snapshot::assert_unchanged;
use crate::support::outcome::once_answered;
use crate::support::store::TestStore;
use crate::support::wait;

/// Hooks print on standard error, so jobs do the same here.
const SHOW: &str = "env >&2";

#[test]
fn variables() {
    let store = TestStore::embedded();
    let job = |line: &str| call(&store, line).job(SHOW).run().code(0);
    let hook = |line: &str, job: &str| call(&store, line).arg(SHOW).job(job).run();
    call(&store, "acquire -k busy -t 1h").run().code(0);
    // A loss needs a short lease, and a loaded machine may not start a job within that.
    let lost = once_answered(wait::LIMIT, || {
        let run = "run -k lost -t 2s --pass-credentials --on-lost";
        hook(run, "dblock force-release lost --now --yes; exec sleep 60")
    });
    let calls = [
        ("job", job("run -k plain -t 1h")),
        (
            "job with --reentrant",
            job("run -k nested -t 1h dblock run -k nested --reentrant"),
        ),
        (
            "--on-busy",
            hook("run -k busy -t 1h --on-busy", "true").code(75),
        ),
        (
            "--on-failure after a job",
            hook("run -k failed -t 1h --on-failure", "false").code(1),
        ),
        (
            "--on-failure without a job",
            hook("run -k busy -t 1h --slots 2 --on-failure", "true").code(78),
        ),
        ("--on-lost", lost.code(76)),
        (
            "--on-success",
            hook("run -k done -t 1h --on-success", "true").code(0),
        ),
    ];
    let mut facts = Vec::new();
    for (who, output) in calls {
        for (name, _) in output
            .stderr_text()
            .lines()
            .filter_map(|line| line.split_once('='))
        {
            // The URL is the test's own, and only passed on.
            if name.starts_with("DBLOCK_") && name != "DBLOCK_URL" {
                facts.push(format!("{who}: {name}"));
            }
        }
    }
    assert_unchanged("variables", &facts);
}

#[test]
fn lease_file() {
    let mut facts = Vec::new();
    for (scheme, store) in [
        ("sqlite", TestStore::embedded()),
        ("mysql", TestStore::on_server()),
    ] {
        let run = call(&store, "run -k k -t 1h --connect-timeout 1m");
        let file = run.job("cat \"$DBLOCK_LEASE\"").run().code(0);
        let (head, lines) = file.text().split_once('\n').expect("a first line");
        facts.push(format!("{scheme}: begins with {head}"));
        for line in lines.lines() {
            let (name, value) = line.split_once(' ').expect("a name and a value");
            let shown = match value.parse::<u64>() {
                Ok(_) => "NUMBER",
                Err(_) if name == "state" => value,
                Err(_) => "TEXT",
            };
            facts.push(format!("{scheme}: {name} {shown}"));
        }
    }
    assert_unchanged("lease-file", &facts);
}
