//! What the commands show, for people and for scripts: lists, cards, charts, JSON and metrics.
//!
//! A view never queries a store and decides nothing: `health/` says what is wrong.

pub(crate) mod alert;
pub(crate) mod check;
mod endings;
pub(crate) mod history;
pub(crate) mod hosts;
mod job_output;
mod json;
pub(crate) mod metrics;
pub(crate) mod status;
mod tables;
pub(crate) mod watch;

pub(crate) use history::history_table;
pub(crate) use json::{
    AcquiredReport, Details, DueTimes, HistoryRow, RunOutcome, RunReport, SkipsRow, StatusRow,
};
pub(crate) use tables::{JOBS_LISTED, config_table, render_findings};
