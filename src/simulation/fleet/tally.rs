//! Counts the failures of many seeds, by rule and by kind.

use std::collections::BTreeMap;

use super::oracle::Kind;

/// How many seeds are named for each kind.
const NAMED: usize = 5;

#[derive(Default)]
pub(super) struct Tally {
    pub failures: BTreeMap<Kind, Vec<u64>>,
}

impl Tally {
    /// Prints the figures, and fails the test if a rule is broken.
    pub(super) fn conclude(&self, title: &str) {
        println!("{title}");
        for ((rule, kind), seeds) in &self.failures {
            let named = &seeds[..seeds.len().min(NAMED)];
            println!("{:6}  rule {rule}: {kind}; seeds {named:?}", seeds.len());
        }
        assert!(self.failures.is_empty(), "a fleet has broken a rule");
    }
}
