//! What is wrong with a key, how grave it is, and what to do about it. Pure: the commands read the
//! facts from the store and the time from the clock, and `views/` shows the results.
//!
//! A new diagnosis needs a variant and its row in `kind.rs`, and a rule in `rules/mod.rs`.

mod check;
mod cut_off;
mod deadlock;
mod diagnosis;
mod facts;
mod failed_step;
mod fleet;
mod follower;
mod host_problems;
mod kind;
pub(crate) mod maintenance;
pub(crate) mod mismatch;
mod overview;
mod past;
mod recorded_command;
mod rules;
mod service;
pub(crate) mod suggestions;

pub(crate) use check::{CheckResult, Level, SuccessAge};
pub(crate) use deadlock::Deadlock;
pub(crate) use diagnosis::{Diagnosis, FollowUp, NextStep};
pub(crate) use facts::Facts;
pub(crate) use fleet::{Difference, Fleet, Host, HostJob, Role};
pub(crate) use host_problems::{
    HostProblem, HostProblemKind, host_problems, host_problems_among, last_sightings,
};
pub(crate) use kind::{AlertSeverity, Alerting, DiagnosisKind, Gravity, Symptom};
pub(crate) use overview::Overview;
pub(crate) use past::{Past, RUNS_JUDGED, Success};
#[cfg(test)]
pub(crate) use rules::tests;
pub(crate) use rules::{
    PAST_TROUBLE_RETENTION, WORKING_AGAIN, describe_misses, is_recent, with_advice_if_unexplained,
};
pub(crate) use service::TOLERATED_DOWNTIME;
