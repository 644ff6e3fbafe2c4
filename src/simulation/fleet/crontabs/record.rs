//! What a story leaves for the oracle.

use std::collections::{BTreeMap, BTreeSet};

use super::story::Intent;

/// What people and monitoring could see. Times are true ones.
#[derive(Default)]
pub(in crate::simulation::fleet) struct StoryRecord {
    /// How often each intended run has happened.
    pub runs: BTreeMap<Intent, u32>,
    /// The starts that have reached the store.
    pub arrivals: Vec<i64>,
    /// What the starts have printed.
    pub mail: Vec<(i64, String)>,
    /// The lines that only voice a suspicion of two jobs. They are not in `mail`.
    pub suspicions: Vec<(i64, String)>,
    /// When monitoring has looked.
    pub checks: Vec<i64>,
    /// The first and the last due time of each gap that was shown as missed.
    pub gaps: BTreeSet<(i64, i64)>,
    /// The checks at which `dblock alert` would have had a suspicion to tell.
    pub suspected: Vec<i64>,
    /// The hosts that `dblock alert` would have reported at a check, each with its summary.
    pub suspected_hosts: Vec<(i64, String, String)>,
    /// The diagnosis at each check that found one, and whether it raised an alarm.
    pub diagnoses: Vec<(i64, String, bool)>,
}
