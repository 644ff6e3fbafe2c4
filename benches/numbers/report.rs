//! The table of results.

use std::fs;

use comfy_table::presets::ASCII_MARKDOWN;
use comfy_table::{CellAlignment, Table};

/// How far a goal may be missed before `--check` fails. Other load shifts even a ratio by this
/// much.
const TOLERANCE: f64 = 1.2;

/// A result's upper limit.
#[derive(Clone, Copy)]
pub(crate) enum Goal {
    /// At most this multiple of the baseline.
    Times(f64),
    /// At most this many per second.
    PerSecond(f64),
    /// At most this many per host.
    PerHost(f64),
    /// At most this many per run.
    PerRun(f64),
}

impl Goal {
    fn limit_and_unit(self) -> (f64, &'static str) {
        match self {
            Self::Times(limit) => (limit, "x"),
            Self::PerSecond(limit) => (limit, "/s"),
            Self::PerHost(limit) => (limit, "/host"),
            Self::PerRun(limit) => (limit, "/run"),
        }
    }
}

/// The rows so far.
pub(crate) struct Report {
    rows: Vec<[String; 5]>,
    missed: bool,
    load_before: String,
}

impl Report {
    pub(crate) fn begin() -> Self {
        Self {
            rows: Vec::new(),
            missed: false,
            load_before: load_average(),
        }
    }

    /// Adds a row: what was measured, the facts behind it, and the value that
    /// the goal is about.
    pub(crate) fn row(&mut self, what: &str, goal: Goal, facts: &str, value: f64) {
        let (limit, unit) = goal.limit_and_unit();
        self.missed |= value > limit * TOLERANCE;
        self.rows.push([
            what.to_owned(),
            format!("at most {limit} {unit}"),
            facts.to_owned(),
            format!("{value:.2} {unit}"),
            if value <= limit { "ok" } else { "MISSED" }.to_owned(),
        ]);
    }

    /// Adds a row that has no goal.
    pub(crate) fn note(&mut self, what: &str, facts: &str) {
        self.rows
            .push([what, "-", facts, "-", "-"].map(str::to_owned));
    }

    /// Returns whether a goal is missed by more than the tolerance.
    pub(crate) fn is_missed(&self) -> bool {
        self.missed
    }

    pub(crate) fn print(&self) {
        let mut table = Table::new();
        table
            .load_style(ASCII_MARKDOWN)
            .set_header(["what", "goal", "measured", "value", "verdict"])
            .add_rows(&self.rows);
        if let Some(column) = table.column_mut(3) {
            column.set_cell_alignment(CellAlignment::Right);
        }
        println!("{table}");
        println!(
            "\nload average before: {}; after: {}",
            self.load_before,
            load_average()
        );
        println!("durations: median (lower to upper quartile)");
    }
}

/// Returns the load averages of 1, 5 and 15 minutes.
fn load_average() -> String {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let three: Vec<_> = text.split(' ').take(3).collect();
    three.join(" ")
}
