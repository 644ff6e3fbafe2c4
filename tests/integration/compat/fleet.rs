//! Hosts of both versions compete for one key.

use std::time::{Duration, Instant};
use std::{fs, thread};

use jiff::Timestamp;
use nix::sys::signal::Signal::SIGTERM;

use super::hosts::{Host, Pairing};
use crate::lock::readers;
use crate::support::turns::assert_in_pairs;
use crate::support::{cleanup, soak};

/// Competitors of each version.
const HOSTS: usize = 3;

/// The pause gives a second holder time to appear.
const LOGGING_JOB: &str = "echo begin $DBLOCK_TOKEN >> tokens; echo $VERSION >> versions; \
                       sleep 0.01; echo end $DBLOCK_TOKEN >> tokens";

pub(super) fn one_job_runs_at_a_time(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        let files = cleanup::directory();
        let length = soak::seconds().unwrap_or(Duration::from_secs(4));
        let compete = |host: &Host, version: &str| {
            let end = Instant::now() + length / 2;
            while Instant::now() < end {
                let run = host.call("run -k k --wait 60s").env("VERSION", version);
                run.cwd(files.path()).job(LOGGING_JOB).run().code(0);
            }
        };
        let contest = || {
            thread::scope(|scope| {
                for _ in 0..HOSTS {
                    scope.spawn(|| compete(old, "old"));
                    scope.spawn(|| compete(new, "new"));
                }
            });
        };
        contest();
        new.init();
        contest();

        let runs = assert_in_pairs(&files.path().join("tokens"));
        let versions = fs::read_to_string(files.path().join("versions")).expect("the jobs wrote");
        let by_old = versions.matches("old").count();
        let handovers = versions.matches("old\nnew").count() + versions.matches("new\nold").count();
        assert!(handovers >= 2, "the versions never took turns: {versions}");
        let Pairing { release, store } = pairing;
        soak::report(&format!(
            "\n{release} on {store:?}: {runs} runs ({by_old} old), \
             {handovers} handovers between versions, no overlap, tokens rise"
        ));
    });
}

pub(super) fn a_scheduled_job_runs_once(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let start = |host: &Host| host.call("run -k k -t 5s --every 1h echo ran").start();
        let runs: Vec<_> = [first, second]
            .repeat(HOSTS)
            .into_iter()
            .map(start)
            .collect();
        let printed = runs
            .into_iter()
            .map(|run| run.wait().code(0).quiet().text().to_owned());
        assert_eq!(printed.collect::<String>(), "ran\n");
    });
}

/// The journal's row must neither confuse an old host nor be needed for a single run.
pub(super) fn a_cron_line_runs_once_whoever_fails_first(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        // Due half a day ago, so that the next due time does not come during the test.
        let hour = (Timestamp::now().as_second() / 3600 + 12) % 24;
        let every = format!("CRON_TZ=UTC 0 {hour} * * *");
        let start = |host: &Host, tries: &str, job: &str| {
            let call = host
                .call("run -k k -t 5s --tries")
                .args([tries, "--every", &every]);
            call.job(&format!("echo ran; exit {job}")).start()
        };
        start(first, "1", "3").wait().code(3);
        start(second, "1", "3").wait().code(75).stdout("");
        let runs = [first, second].repeat(HOSTS).into_iter();
        let runs = Vec::from_iter(runs.map(|host| start(host, "2", "0")));
        let printed = runs
            .into_iter()
            .map(|run| run.wait().code(0).text().to_owned());
        assert_eq!(printed.collect::<String>(), "ran\n");
        for host in [first, second] {
            host.ok("gc");
            host.ok("status --check");
            start(host, "2", "0").wait().code(0).stdout("");
        }
    });
}

pub(super) fn nobody_runs_beside_a_shared_holder(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        let tally = readers::contend(new, Some(old));
        soak::report(&format!("\n{pairing:?}: {tally:?}"));
    });
}

/// An old host whose line lacks `--once` runs the job, but must not erase the mark.
pub(super) fn once_outlasts_an_old_host(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        new.ok("run -k k --once true");
        old.assert_runs("-k k");
        old.ok("gc");
        new.ok("run -k k --once false");
    });
}

pub(super) fn a_service_outlasts_an_old_host(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        let service = new.call("run -k k --service").hold("exec sleep 60");
        old.assert_busy("-k k");
        service.signal(SIGTERM);
        service.wait().signal(SIGTERM);

        old.assert_runs("-k k");
        old.ok("gc");
        assert_eq!(new.row("k")["kind"], "service");
    });
}
