//! Days of a fleet in which features meet. dblock's own commands run on simulated hosts, and are judged
//! by what really happened. docs/development/testing.md#the-fleet has the eight rules.
//!
//! | file | contents |
//! |---|---|
//! | `scenario.rs` | a fleet and what happens to it, as plain data |
//! | `swarm.rs` | draws a scenario from a seed |
//! | `chains.rs` | draws one whose jobs have `--after` |
//! | `crontabs/` | draws a story instead: a month of crontabs with quirks and mistakes |
//! | `scheduler.rs`, `cron.rs` | the due times and the starts; they do not use dblock's calendar |
//! | `player/` | plays either in virtual time |
//! | `log.rs` | what happened, and what dblock said |
//! | `oracle/` | the eight rules |
//! | `counts.rs` | fixed weeks, and the number of their messages |
//! | `together.rs` | fixed nights, and the hosts that run the job |
//! | `shrink.rs`, `timeline.rs`, `tally.rs` | what is printed about failures |
//! | `script.rs`, `export.rs` | what real hosts replay, to show that the model is true |
//!
//! To cross a new feature with all others, add it to `scenario.rs`, `swarm.rs`, `player/events.rs`,
//! `player/steps.rs` and `timeline.rs`.

mod chains;
mod counts;
mod cron;
mod crontabs;
mod export;
mod log;
mod oracle;
mod player;
mod scenario;
mod scheduler;
mod script;
mod shrink;
mod swarm;
mod tally;
mod timeline;
mod together;

use self::crontabs::mistake::MISTAKES;
use self::crontabs::story::Story;
use self::log::Log;
use self::oracle::{AWAITS_SUMMARY, Kind, Violation};
use self::scenario::Scenario;
use self::scheduler::{DAY, HOUR};
use self::tally::Tally;
use super::setting;

/// How many seeds are tried, unless `tests/simulate` asks for more.
const SAMPLE: u64 = 160;
/// A story, or a fleet with a lost host or with overlapping runs, takes about as long as this many scenarios.
const SEEDS_PER_STORY: u64 = 8;

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_keep_the_rules() {
    check_fleets(swarm::draw, setting("FLEETS", SAMPLE));
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_with_a_stale_or_lost_host_keep_the_rules() {
    let count = setting("FLEETS", SAMPLE).div_ceil(SEEDS_PER_STORY);
    check_fleets(swarm::draw_with_odd_host, count);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_with_overlapping_runs_keep_the_rules() {
    let count = setting("FLEETS", SAMPLE).div_ceil(SEEDS_PER_STORY);
    check_fleets(swarm::draw_with_overlap, count);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_with_reruns_keep_the_rules() {
    check_fleets(
        swarm::draw_with_reruns,
        setting("FLEETS", SAMPLE).div_ceil(4),
    );
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_with_deployments_keep_the_rules() {
    check_fleets(
        swarm::draw_with_deployments,
        setting("FLEETS", SAMPLE).div_ceil(4),
    );
}

fn check_fleets(draw: fn(u64) -> Scenario, count: u64) {
    let first = setting("SEED", 0);
    let mut tally = Tally::default();
    for seed in first..first + count {
        let (_, violations) = play_and_judge(&draw(seed));
        for violation in violations {
            let seeds = tally.failures.entry(violation.kind).or_default();
            seeds.push(seed);
            seeds.dedup();
        }
    }
    for (kind, seeds) in &tally.failures {
        println!("seed {}:\n{}", seeds[0], explain(draw(seeds[0]), *kind));
    }
    tally.conclude(&format!("{count} fleets from seed {first}"));
}

/// These are too rare for the sample. They mean other fleets once `swarm.rs` draws differently.
#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_that_have_shown_a_fault_keep_the_rules() {
    let seeds = [
        459,
        1239,
        4794,
        10_714,
        11_339,
        12_302,
        14_039,
        20_353,
        39_387,
        101_024,
        106_590,
        116_662,
        123_155,
        125_043,
        131_199,
        141_501,
        178_364,
        203_596,
        213_319,
        233_674,
        338_789,
        354_366,
        358_526,
        375_966,
        525_242,
        774_844,
        795_615,
        954_877,
        3_171_294,
        130_006_784,
        171_001_336,
        185_001_415,
        205_004_427,
        205_006_937,
        210_002_718,
        225_002_581,
        240_000_066,
        265_002_490,
        265_003_015,
    ];
    check_seeds(swarm::draw_at_large, &seeds);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn another_command_under_the_key_is_not_taken_for_the_job() {
    // Its length hides no later hang.
    check_seeds(swarm::draw, &[5_000_380]);
    // Its death brings no advice to rerun the finished job.
    check_seeds(swarm::draw, &[5_025_732, 5_025_970]);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_long_grace_hides_no_stale_host() {
    check_seeds(swarm::draw_with_odd_host, &[5_001_014, 5_001_396]);
}

/// In each of these, dblock follows the manual, but the oracle or the player once did not.
#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_that_were_once_misjudged_keep_the_rules() {
    let seeds = [
        5_013_025, // a success that is recorded late
        5_055_265, // the same, after another host has failed
        5_004_235, // another command
        5_009_993, // a failure in a terminal
        5_011_122, // another command's success under a retired key
        5_035_654, // a run that fails after its job was retired
        5_015_787, // a long run that fails
        5_018_035, // a daily mail after hours of trying
        5_027_228, // a missing command after a restore
        5_017_534, // a line that is removed before its late start
    ];
    check_seeds(swarm::draw, &seeds);
    // A MISMATCH in place of the notice.
    check_seeds(swarm::draw_with_odd_host, &[5_000_004]);
    // An early rerun between two outages of all hosts.
    check_seeds(swarm::draw_with_reruns, &[63]);
    // A rerun of an interval that is still running at cron's next start.
    check_seeds(swarm::draw_with_reruns, &[7_001_074]);
    // A late failure after a success.
    check_seeds(swarm::draw_with_overlap, &[103]);
}

fn check_seeds(draw: fn(u64) -> Scenario, seeds: &[u64]) {
    for &seed in seeds {
        let (_, violations) = play_and_judge(&draw(seed));
        if let Some(violation) = violations.first() {
            panic!("seed {seed}:\n{}", explain(draw(seed), violation.kind));
        }
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn crontabs_with_quirks_and_mistakes_keep_the_rules() {
    let (first, count) = (
        setting("SEED", 0),
        setting("FLEETS", SAMPLE).div_ceil(SEEDS_PER_STORY),
    );
    let mut tally = Tally::default();
    for seed in first..first + count {
        let story = draw_story(seed);
        for violation in oracle::judge_story(&story, &player::play_story(&story)) {
            let seeds = tally.failures.entry(violation.kind).or_default();
            if seeds.is_empty() {
                println!(
                    "story {seed}: {:?}, {}\n{}",
                    story.mistake,
                    story.title,
                    timeline::breach(&violation)
                );
            }
            seeds.push(seed);
        }
    }
    tally.conclude(&format!("{count} stories about crontabs from seed {first}"));
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn stories_that_have_shown_a_fault_keep_the_rules() {
    for story in [
        40_000_069,
        92_000_529,
        155_021_207,
        220_008_016,
        225_007_622,
        270_008_216,
    ]
    .map(draw_story)
    {
        if let Some(violation) = oracle::judge_story(&story, &player::play_story(&story)).first() {
            panic!("{}\n{}", story.title, timeline::breach(violation));
        }
    }
}

/// A quarter of the stories have correct crontabs, and the others take the mistakes in turn.
fn draw_story(seed: u64) -> Story {
    let mistake = (seed % 4 < 3).then(|| MISTAKES[(seed - seed / 4) as usize % MISTAKES.len()]);
    let hosts = setting("HOSTS", 4) as usize;
    Story::new(mistake, hosts, fastrand::Rng::with_seed(seed))
}

/// A day of a frequent job takes long to play, so only a fleet that waits for a daily summary gets one.
fn play_and_judge(scenario: &Scenario) -> (Log, Vec<Violation>) {
    let log = player::play(scenario);
    let violations = oracle::judge(scenario, &log);
    if violations.iter().all(|it| it.kind != AWAITS_SUMMARY) {
        return (log, violations);
    }

    let longer = Scenario {
        end: scenario.end + DAY + HOUR,
        ..scenario.clone()
    };
    let log = player::play(&longer);
    let violations = oracle::judge(&longer, &log);
    (log, violations)
}

/// Returns the timeline of a scenario, once it is shrunk.
fn explain(scenario: Scenario, kind: Kind) -> String {
    let find = |scenario: &Scenario| {
        let (log, violations) = play_and_judge(scenario);
        let violation = violations.into_iter().find(|it| it.kind == kind)?;
        Some((log, violation))
    };
    let scenario = shrink::shrink(scenario, |it| find(it).is_some());
    let (log, violation) = find(&scenario).expect("the same result for the same scenario");
    timeline::timeline(&scenario, &log, &violation)
}
