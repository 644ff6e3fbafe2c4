//! Weeks of one scheduled job on many hosts, with the mistakes that people make in crontabs.
//! The real acquisition, rules and diagnoses are judged by what the schedulers intended.
//!
//! | file | contents |
//! |---|---|
//! | `scheduler.rs` | when each scheduler starts a line; it does not use dblock's calendar |
//! | `story.rs` | correct fleets, and what goes wrong with them |
//! | `play.rs` | starts, runs and checks in virtual time |
//! | `oracle.rs` | what has to be true afterwards |

mod oracle;
mod play;
mod scheduler;
mod story;

use std::collections::BTreeMap;

use self::story::{MISTAKES, Story};
use super::setting;

#[test]
fn correct_fleet_runs_each_due_time_once_in_silence() {
    try_fleets(&[None], setting("FLEETS", 60));
}

#[test]
fn lost_or_repeated_run_is_reported_with_its_cause() {
    try_fleets(&MISTAKES.map(Some), setting("FLEETS", 6));
}

fn try_fleets(mistakes: &[Option<story::Mistake>], count: u64) {
    let first_seed = setting("SEED", 0);
    let most_hosts = setting("HOSTS", 8);
    let mut failures = BTreeMap::new();
    for &mistake in mistakes {
        let mut due_times = 0;
        let mut starts = 0;
        let mut failed = 0;
        for seed in first_seed..first_seed + count {
            let story = Story::new(mistake, most_hosts, fastrand::Rng::with_seed(seed));
            let record = play::play(&story);
            due_times += story.intended.len();
            starts += story.starts.len();
            if let Err((fault, detail)) = oracle::judge(&story, &record) {
                failed += 1;
                let example = || format!("seed {seed}, {}: {detail}", story.title);
                failures.entry((mistake, fault)).or_insert_with(example);
            }
        }
        println!(
            "{mistake:?}: {count} fleets of {} days, {due_times} due times, {starts} starts, \
             {failed} failed",
            story::DAYS
        );
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
