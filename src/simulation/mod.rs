//! A deterministic simulation: several hosts, one store, a bad network, and the real state
//! machines and rules in between. Time is virtual, and a seed decides all that happens.
//! `tests/simulate` runs more of it.
//!
//! | file | contents |
//! |---|---|
//! | `promises.rs` | the invariants |
//! | `scenario.rs` | hosts, start times and options |
//! | `world.rs` | the state, and the passing of time |
//! | `run.rs` | the state of one run |
//! | `process.rs` | a dblock process, its guard and its job |
//! | `network.rs` | store calls and network faults |
//! | `queue.rs` | a queue that answers at random |
//! | `dice.rs` | the source of all decisions |
//! | `fleet/` | a second simulation: days of a whole fleet, judged by eight rules |

#![expect(
    clippy::print_stdout,
    reason = "figures and traces are for whoever runs the test"
)]

mod dice;
mod fleet;
mod network;
mod process;
mod promises;
mod queue;
mod run;
mod scenario;
mod world;

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};

use dice::Dice;
use world::World;

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn runs_exclude_each_other_whatever_fails() {
    try_seeds(scenario::contention, 6000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn readers_and_writers_exclude_each_other_whatever_fails() {
    try_seeds(scenario::readers_and_writers, 4000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn runs_exclude_each_other_whatever_the_queue_says() {
    try_seeds(scenario::with_a_queue, 2000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn later_readers_do_not_starve_a_writer() {
    try_seeds(scenario::relay_of_readers, 30);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn an_old_build_never_follows_a_newer_one() {
    try_seeds(scenario::builds, 1000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn a_recorded_success_is_not_repeated_whatever_fails() {
    try_seeds(scenario::stormy_schedule, 2000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn an_outage_or_a_dead_host_costs_no_due_time() {
    try_seeds(scenario::ordinary_schedule, 2000);
}

#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn a_job_that_succeeds_in_an_outage_is_repeated_only_if_its_host_dies() {
    try_seeds(scenario::success_in_an_outage, 300);
}

#[test]
fn seeds_that_once_broke_a_promise_keep_them_all() {
    let replay = |scenario: fn(Dice) -> World, seed| {
        let mut world = scenario(Dice::seeded(seed));
        while world.step() {}
        assert_eq!(world.broken, None, "seed {seed}");
    };

    // A start of an interval job is suspended until another host's success has expired.
    for seed in [13_477, 41_211, 61_915, 97_530] {
        replay(scenario::stormy_schedule, seed);
    }
    replay(scenario::with_a_queue, 20_824);

    // The same, but that host started earlier, so its success expires in less than an interval.
    replay(scenario::stormy_schedule, 1_459_184);

    // A slow answer has the `done` row of the last due time, and another host's run fails meanwhile.
    replay(scenario::with_a_queue, 1_445_283);

    // At the end of its wait, a reader's takeover of an expired writer yields to the queue.
    replay(scenario::readers_and_writers, 8_145_069);

    // A proxy repeats a request, whose lease then keeps its own sender out.
    replay(scenario::stormy_schedule, 87_427);

    // A late run succeeds after the first try for the next due time, and rightly counts for that.
    replay(scenario::stormy_schedule, 95_271);

    // A suspended start of the previous interval succeeds between two failures of the next one.
    replay(scenario::stormy_schedule, 2_602_303);
}

/// Visits every state that two hosts can reach with a given number of faults.
#[test]
#[ignore = "too slow for a plain cargo test: run tests/run"]
fn an_exhaustive_search_finds_nothing() {
    let faults = setting("FAULTS", 1);
    let mut open = vec![scenario::pair(Dice::scripted(Vec::new(), faults))];
    let (mut seen, hasher) = (HashSet::new(), RandomState::new());
    while let Some(before) = open.pop() {
        let mut after = before.clone();
        let goes_on = after.step();
        if let Some(broken) = after.broken {
            trace(scenario::pair(Dice::scripted(after.dice.script(), faults)));
            panic!("broken promise: {broken}");
        }
        for dice in before.dice.alternatives(&after.dice) {
            open.push(World {
                dice,
                ..before.clone()
            });
        }
        if goes_on && seen.insert(hasher.hash_one(&after)) {
            open.push(after);
        }
    }
    println!("{} states with up to {faults} faults", seen.len());
}

fn try_seeds(scenario: fn(Dice) -> World, usually: u64) {
    let (first, count) = (setting("SEED", 0), setting("SEEDS", usually));
    let mut failures: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    let mut jobs = 0;
    for seed in first..first + count {
        let mut world = scenario(Dice::seeded(seed));
        while world.step() {}
        jobs += world.runs.iter().filter(|run| run.job.is_some()).count();
        if let Some(broken) = world.broken {
            failures.entry(broken).or_default().push(seed);
        }
    }
    println!("{count} seeds, {jobs} jobs");
    if let Some(seed) = failures.values().flatten().next() {
        trace(scenario(Dice::seeded(*seed)));
        panic!("broken promises, and their seeds: {failures:?}");
    }
}

/// Prints all that happens in a world.
fn trace(mut world: World) {
    println!("{:?}", world.options);
    world.is_traced = true;
    while world.step() {}
}

#[expect(clippy::disallowed_methods, reason = "a setting of the test")]
fn setting(name: &str, usually: u64) -> u64 {
    let text = std::env::var(format!("DBLOCK_TEST_{name}"));
    text.map_or(usually, |text| text.parse().expect("a number"))
}
