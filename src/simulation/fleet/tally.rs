//! Counts the failures of many seeds, by rule and by kind.

use std::collections::BTreeMap;

use super::oracle::Kind;

/// How many seeds are named for each kind.
const NAMED: usize = 5;

#[derive(Default)]
pub(super) struct Tally {
    pub failures: BTreeMap<Kind, Vec<u64>>,
    pub known_faults: BTreeMap<&'static str, Vec<u64>>,
}

impl Tally {
    /// Prints the figures, and fails the test if a rule is broken in a way that is not known.
    pub(super) fn conclude(&self, title: &str) {
        println!("{title}");
        let line = |what: String, seeds: &[u64]| {
            println!(
                "{:6}  {what}; seeds {:?}",
                seeds.len(),
                &seeds[..seeds.len().min(NAMED)]
            );
        };
        for ((rule, kind), seeds) in &self.failures {
            line(format!("rule {rule}: {kind}"), seeds);
        }
        for (fault, seeds) in &self.known_faults {
            line(format!("known fault: {fault}"), seeds);
        }
        assert!(self.failures.is_empty(), "a fleet has broken a rule");
    }
}
