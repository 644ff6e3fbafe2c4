//! All output for people and scripts: messages, tables, JSON, charts and the live
//! screen.
//!
//! This module never queries a store and makes no decisions.

pub(crate) mod alarm;
pub(crate) mod alert;
mod console;
pub(crate) mod diagnosis;
pub(crate) mod history;
pub(crate) mod metrics;
mod mismatch;
mod records;
mod screen;
pub(crate) mod sentences;
pub(crate) mod status;
mod table;
mod tables;
mod text;
pub(crate) mod watch;

pub(crate) use console::{
    Console, JsonLog, ProgressLine, ask, can_ask, deliver, explain, is_attended, log_as_json,
    paragraph, print,
};
pub(crate) use diagnosis::{Diagnosis, Trouble};
pub(crate) use history::history_table;
pub(crate) use mismatch::dropped;
pub(crate) use records::{
    AcquiredReport, Details, DueTimes, HistoryRow, RunReport, SkipsRow, StatusRow,
};
pub(crate) use screen::Screen;
pub(crate) use sentences::{held_by, identify, not_run, not_run_yet, skipped, waiting, why_ended};
pub(crate) use status::Overview;
pub(crate) use tables::{config_table, findings};
pub(crate) use text::{JsonArray, after, exactly, json, json_line, now, plain, rough, time_of_day};
