//! The standard crontab entry on each store, beside a plain run and beside the last release.
//!
//! A job runs only once for each due time, so every turn has a key of its own. Each key has had its first
//! run in an earlier minute.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::instructions;
use crate::report::{Goal, Report};
use crate::servers::Servers;
use crate::turns::{self, Program, Turns};
use crate::ways::dblock_run;

const STANDARD: &[&str] = &["--every", "* * * * *", "--keep-output"];
const SHARED: &[&str] = &[
    "--every",
    "* * * * *",
    "--keep-output",
    "--shared",
    "--timeout=1h",
];

/// The key of the job that the entries with [`FOLLOWER`] come after, and which stays done.
const LEADER: &[&str] = &["--key", "leader", "--every", "@yearly", "--grace", "365d"];
const FOLLOWER: &[&str] = &["--every", "* * * * *", "--keep-output", "--after=leader"];

/// A line of one program on one store.
struct Entry<'a> {
    program: &'a Path,
    url: &'a str,
    /// The beginning of its keys.
    name: String,
    options: &'static [&'static str],
}

impl Entry<'_> {
    fn command(&self, turn: u32) -> Command {
        // Such a run does not begin at the end of its period.
        if self.options == SHARED && second_of_minute() >= 50 {
            wait_for_next_minute();
        }

        let key = match self.options {
            [] => self.name.clone(),
            _ => format!("{}-{turn}", self.name),
        };
        let mut run = dblock_run(self.program, self.url);
        run.args(self.options)
            .args(["--key", &key, "--", "sh", "-c", "true"]);
        run
    }

    fn in_turns(&self) -> Program<'_> {
        Box::new(|turn| self.command(turn))
    }
}

pub(crate) fn measure(report: &mut Report) {
    let servers = Servers::start();
    let stores = servers.stores();
    let own = crate::program();
    let release = env::var_os("DBLOCK_BENCH_OTHER").map(PathBuf::from);
    let count = turns::count();

    let mut prepared = Vec::new();
    for (number, (store, url)) in stores.iter().enumerate() {
        let entry = |program, name: &str, options| Entry {
            program,
            url,
            name: format!("{name}-{number}"),
            options,
        };
        let mut entries = vec![entry(&own, "plain", &[]), entry(&own, "job", STANDARD)];
        if let Some(release) = &release {
            entries.extend([
                entry(release, "old-plain", &[]),
                entry(release, "old-job", STANDARD),
            ]);
        }
        // A quorum refuses such a job.
        let shared = (!store.contains("quorum")).then(|| entry(&own, "shared", SHARED));

        let follower = entry(&own, "follower", FOLLOWER);
        let leader = dblock_run(&own, url)
            .args(LEADER)
            .args(["--", "true"])
            .status();
        assert!(leader.is_ok_and(|status| status.success()));

        // The key after the last turn is for counting instructions.
        let scheduled = entries
            .iter()
            .skip(1)
            .step_by(2)
            .chain([&follower])
            .chain(&shared);
        let first_runs = turns::take(scheduled.map(Entry::in_turns).collect(), count + 1);
        prepared.push((store, entries, follower, shared, first_runs));
    }
    wait_for_next_minute();

    for (store, entries, follower, shared, first_runs) in &prepared {
        // The second start of a key finds the job done.
        let [runs, skips] = [&entries[..], &entries[1..]];
        let mut programs = Vec::new();
        for (plain, job) in runs.iter().step_by(2).zip(skips.iter().step_by(2)) {
            programs.extend([plain, job, job].map(Entry::in_turns));
        }
        programs.push(follower.in_turns());
        programs.extend(shared.iter().map(Entry::in_turns));
        let mut times = turns::take(programs, count);

        let overlapping = shared.as_ref().and_then(|_| times.pop());
        let following = times.pop().expect("the follower's times");
        add_rows(report, store, &times, first_runs);
        report.row(
            &format!("with --after / standard entry ({store})"),
            Goal::Times(1.3),
            &following.to_string(),
            following.median() / times[1].median(),
        );
        if let Some(time) = overlapping {
            report.note(&format!("with --shared ({store})"), &time.to_string());
        }
    }

    for (store, entries, _, shared, _) in &prepared[..2] {
        wait_for_next_minute();
        let count_of =
            |entry: &Entry<'_>| instructions::count(&entry.command(turns::WARM_UP + count));
        for (entry, whose) in entries
            .iter()
            .skip(1)
            .step_by(2)
            .zip(["", ", the other dblock"])
        {
            let facts = format!("{} to run, {} to skip", count_of(entry), count_of(entry));
            report.note(
                &format!("instructions of the standard entry ({store}{whose})"),
                &facts,
            );
        }
        if let Some(entry) = shared {
            let facts = count_of(entry).to_string();
            report.note(&format!("instructions with --shared ({store})"), &facts);
        }
    }
}

/// `times` are those of a plain run, a scheduled one and a skip, and then the same of the last release.
fn add_rows(report: &mut Report, store: &str, times: &[Turns], first_runs: &[Turns]) {
    let describe = |times: &[Turns], first: &Turns| {
        let [plain, run, skip] = [0, 1, 2].map(|index| times[index].median());
        let first = first.median();
        format!("{run:.2} / {plain:.2} ms; a skip {skip:.2} ms; a first run {first:.2} ms")
    };

    report.row(
        &format!("standard entry / plain run ({store})"),
        Goal::Times(1.5),
        &describe(times, &first_runs[0]),
        times[1].median() / times[0].median(),
    );
    if times.len() > 3 {
        let what = format!("the same of the other dblock ({store})");
        report.note(&what, &describe(&times[3..], &first_runs[1]));
    }
}

fn second_of_minute() -> u64 {
    jiff::Timestamp::now().as_second().unsigned_abs() % 60
}

fn wait_for_next_minute() {
    thread::sleep(Duration::from_secs(61 - second_of_minute()));
}
