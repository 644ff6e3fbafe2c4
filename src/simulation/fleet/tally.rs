//! Counts the failures of many seeds, by rule and by kind.

use std::collections::BTreeMap;

use super::oracle::Kind;

#[derive(Default)]
pub(super) struct Tally {
    pub failures: BTreeMap<Kind, Vec<u64>>,
}

impl Tally {
    /// Prints the figures, and fails the test if a rule is broken.
    pub(super) fn conclude(&self, title: &str) {
        println!("{title}");
        for ((rule, kind), seeds) in &self.failures {
            println!("{:6}  rule {rule}: {kind}; seeds {seeds:?}", seeds.len());
        }
        assert!(self.failures.is_empty(), "a fleet has broken a rule");
    }
}
