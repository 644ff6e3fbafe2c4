//! Replays simulated fleets with the real program on MariaDB, and compares their runs and
//! notifications. So the simulation cannot drift away from the program.
//!
//! Time stands still while any process works, and then jumps. A busy machine makes a replay slower,
//! but does not change it.
//!
//! | file | contents |
//! |---|---|
//! | `fleet.rs` | plays the steps of a script, and moves the time |
//! | `host.rs`, `host.c` | a host with its name, files, clocks and network |
//! | `start.rs` | one start of dblock, with its job or its notifications |
//! | `store.rs` | the database, its faults and its backups |
//! | `idle.rs` | waits until no process has anything to do |

mod fleet;
mod host;
mod idle;
#[path = "../../../src/simulation/fleet/script.rs"]
mod script;
mod start;
mod store;

use std::collections::BTreeMap;
use std::{env, fs};

use jiff::Timestamp;

use self::script::{Fact, Script};
use crate::support::faketime::FalseClock;
use crate::support::server::Server;
use crate::support::{cleanup, kernel};

#[test]
#[ignore = "run tests/simulate real"]
#[expect(clippy::print_stdout, reason = "it takes minutes")]
fn real_hosts_do_what_the_simulated_ones_did() {
    let path = env::var_os("DBLOCK_TEST_SCRIPTS").expect("tests/simulate names a file");
    let scripts = fs::read(path).expect("the simulation has written it");
    let scripts: Vec<Script> = serde_json::from_slice(&scripts).expect("scripts");
    assert!(!scripts.is_empty());

    let folder = cleanup::directory();
    let library = folder.path().join("host.so");
    kernel::compile(include_str!("host.c"), &["-shared", "-fPIC"], &library);
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");

    let mut different = Vec::new();
    for script in &scripts {
        let real = fleet::replay(script, &server, &clock, &library);
        let differences = differences(&script.facts, &real);
        let is_run = |(_, fact): &&(i64, Fact)| matches!(fact, Fact::Run { .. });
        let runs = real.iter().filter(is_run).count();
        let (seed, notifications) = (script.seed, real.len() - runs);
        println!("seed {seed}: {runs} runs, {notifications} notifications{differences}");
        different.extend((!differences.is_empty()).then_some(seed));
    }
    assert!(
        different.is_empty(),
        "the simulation differs from the program in the seeds {different:?}"
    );
}

/// Returns both sides of each due time at which they differ.
fn differences(simulated: &[(i64, Fact)], real: &[(i64, Fact)]) -> String {
    let mut by_due = BTreeMap::<i64, [Vec<&Fact>; 2]>::new();
    for (side, facts) in [simulated, real].into_iter().enumerate() {
        for (due, fact) in facts {
            by_due.entry(*due).or_default()[side].push(fact);
        }
    }
    let mut text = String::new();
    for (due, mut sides) in by_due {
        sides.iter_mut().for_each(|facts| facts.sort());
        if sides[0] == sides[1] {
            continue;
        }
        let due = Timestamp::from_millisecond(due).expect("a time");
        text += &format!("\n  DIFFERENT at the due time {due}");
        for (name, facts) in ["simulated", "real"].into_iter().zip(sides) {
            text += &format!("\n    {name}:");
            text.extend(facts.iter().map(|fact| format!("\n      {fact:?}")));
        }
    }
    text
}
