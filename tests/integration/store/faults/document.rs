//! `matrix.md`, written from the table.

use std::fmt::Write as _;

use super::table::SECTIONS;
use super::{Act, End, Fault, Left, STATUS, Section, TERMINATED, Times, When};

/// The text above the tables.
const INTRODUCTION: &str = "\
# Each fault in each phase of a run

Generated from `table.rs` by `BLESS=1 tests/run faults`. The legend is in
[docs/testing.md](../../../../docs/testing.md#the-fault-matrix).
";

/// Returns the whole document.
pub(super) fn text() -> String {
    let mut text = INTRODUCTION.to_owned();
    for section in SECTIONS {
        append(&mut text, section);
    }
    text
}

fn append(text: &mut String, section: &Section) {
    let columns: Vec<_> = section.phases.iter().map(|phase| phase.title()).collect();
    let lines = section.faults.iter().map(line).collect::<String>();
    write!(
        text,
        "\n## {}\n\n{}\n\n| what happens | how often | {} |\n|---|---|{}\n{lines}",
        section.title,
        section.about,
        columns.join(" | "),
        "---|".repeat(columns.len()),
    )
    .expect("a string takes everything");
}

fn line(fault: &Fault) -> String {
    let ends: Vec<_> = fault.ends.iter().map(show).collect();
    let often = match (fault.times, fault.act) {
        (_, Act::BlackHole | Act::Down(None) | Act::DownAfter(None)) => "for good",
        (Times::Once, _) => "once",
        (Times::Always, _) => "each time",
    };
    format!("| {} | {often} | {} |\n", fault.what, ends.join(" | "))
}

fn show(end: &End) -> String {
    let mut words = vec![match (end.starts, end.status) {
        (1, STATUS) => "runs".to_owned(),
        (1, status) => format!("stopped: {status}"),
        (_, TERMINATED) => "ended by the signal".to_owned(),
        (_, status) => format!("no job: {status}"),
    }];
    words.extend(duration(end).map(str::to_owned));
    if end.left == Left::Expiring {
        words.push("row stays".to_owned());
    }
    words.join(", ")
}

fn duration(end: &End) -> Option<&'static str> {
    match end.when {
        When::AtOnce if end.starts == 0 => Some("at once"),
        When::Lease if end.status != 76 => Some("when the lease ends"),
        When::AtOnce | When::LastWord | When::Lease => None,
        When::OneCall => Some("one call later"),
        When::Back => Some("when the server is back"),
        When::Contact => Some("after `--connect-timeout`"),
        When::WaitLimit => Some("after `--wait`"),
        When::TwoCalls => Some("two calls later"),
    }
}
