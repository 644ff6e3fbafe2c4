//! Weeks of one scheduled job on many hosts, with the mistakes that people make in crontabs.
//! The real acquisition, rules and diagnoses are judged by what the schedulers intended.
//!
//! | file | contents |
//! |---|---|
//! | `scheduler.rs` | when each scheduler starts a line; it does not use dblock's calendar |
//! | `host.rs`, `command.rs`, `line.rs` | hosts, commands and crontab lines as people have them |
//! | `quirk.rs`, `mistake.rs` | what is unusual but correct, and what is wrong |
//! | `story.rs` | a fleet made of these, and its starts |
//! | `play.rs` | starts, runs and checks in virtual time |
//! | `oracle.rs` | what has to be true afterwards |
//! | `interruptions.rs` | shutdowns, crashes and outages under `--tries` and `--at-most-once`, beside older hosts |
//! | `alert_host.rs` | a host that plays rounds of `dblock alert` |
//! | `alerts/` | a month of failures, blocks and outages, judged by what recipients of alerts get |

mod alert_host;
mod alerts;
mod command;
mod host;
mod interruptions;
mod line;
mod mistake;
mod oracle;
mod play;
mod quirk;
mod scheduler;
mod story;

use std::collections::BTreeMap;
use std::fmt;

use self::mistake::{MISTAKES, Mistake};
use self::oracle::Verdict;
use self::story::Story;
use super::setting;

/// How many fleets are shown for each mistake and broken rule.
const EXAMPLES_MAX: usize = 5;

#[test]
fn correct_fleet_runs_each_due_time_once_in_silence() {
    try_fleets(&[None], setting("FLEETS", 60));
}

#[test]
fn lost_or_repeated_run_is_reported_with_its_cause() {
    try_fleets(&MISTAKES.map(Some), setting("FLEETS", 6));
}

fn try_fleets(mistakes: &[Option<Mistake>], count: u64) {
    let first_seed = setting("SEED", 0);
    let most_hosts = setting("HOSTS", 8) as usize;
    let mut failures = BTreeMap::<_, Vec<String>>::new();
    let mut total = Tally::default();
    for &mistake in mistakes {
        let mut tally = Tally::default();
        for seed in first_seed..first_seed + count {
            let story = Story::new(mistake, most_hosts, fastrand::Rng::with_seed(seed));
            let verdict = oracle::judge(&story, &play::play(&story));
            tally.add(&story, &verdict);
            total.add(&story, &verdict);
            for (rule, detail) in verdict.violations {
                let examples = failures.entry((mistake, rule)).or_default();
                if examples.len() < EXAMPLES_MAX {
                    examples.push(format!("seed {seed}, {}: {detail}", story.title));
                }
            }
        }
        println!("{mistake:?}: {tally}");
    }
    println!("In all, over {} days each: {total}", story::DAYS);
    assert!(failures.is_empty(), "{failures:#?}");
}

/// The figures of some fleets.
#[derive(Default)]
struct Tally {
    fleets: usize,
    due_times: usize,
    starts: usize,
    lost_in_silence: usize,
    with_false_alarm: usize,
    failed: usize,
}

impl Tally {
    fn add(&mut self, story: &Story, verdict: &Verdict) {
        self.fleets += 1;
        self.due_times += story.intended.len();
        self.starts += story.starts.len();
        self.lost_in_silence += verdict.lost_in_silence;
        self.with_false_alarm += usize::from(verdict.has_false_alarm);
        self.failed += usize::from(!verdict.violations.is_empty());
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} fleets, {} due times, {} starts; {} runs lost in silence, {} fleets with a false \
             alarm, {} failed",
            self.fleets,
            self.due_times,
            self.starts,
            self.lost_in_silence,
            self.with_false_alarm,
            self.failed
        )
    }
}
