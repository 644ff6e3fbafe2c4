//! All output for people and scripts: messages, tables, JSON, charts and the live
//! screen.
//!
//! This module asks no store, and decides nothing.

pub(crate) mod alarm;
mod chart;
mod console;
pub(crate) mod diagnosis;
pub(crate) mod metrics;
mod page;
mod screen;
mod sentences;
mod status;
mod table;
mod tables;
mod text;
pub(crate) mod timeline;
pub(crate) mod watch;

pub(crate) use chart::chart;
pub(crate) use console::{
    Console, JsonLog, Progress, ask, can_ask, deliver, explain, is_attended, log_as_json, print,
};
pub(crate) use diagnosis::{Diagnosis, Trouble};
pub(crate) use page::{page, quoted};
pub(crate) use screen::{Screen, redrawn};
pub(crate) use sentences::{HeldBy, Waiting, excused, has_no_end, identify, not_run, why_ended};
pub(crate) use status::{Overview, ScheduleRow, card, lines, overview};
pub(crate) use tables::{
    AcquiredReport, HistoryRow, HistoryTable, RunReport, SkipsRow, StatusRow, at_present,
    config_table, findings, history_line, history_table, skips_table,
};
pub(crate) use text::{
    JsonArray, after, exactly, json, json_line, local, now, plain, rough, time_of_day,
};
