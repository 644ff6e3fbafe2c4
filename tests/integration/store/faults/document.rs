//! `matrix.md`, written from the table.

use std::fmt::Write as _;

use super::table::SECTIONS;
use super::{Act, End, Fault, Left, STATUS, Section, TERMINATED, Times, When};

/// The text above the tables.
const INTRODUCTION: &str = "\
# Each fault in each phase of a run

Generated from `table.rs` by `BLESS=1 tests/run faults`.

Each cell is a test: one run of dblock against a real MariaDB, through a proxy that injects the
fault into one call. The runs use `--ttl 6s --connect-timeout 3s` and a job with a distinctive exit
status. With these values, a renewal is due after 2 s, a call times out after 1.8 s, and the job gets
SIGTERM if no renewal has succeeded for 4.2 s. With the default of `--ttl 30s` these times are 10 s, 9 s
and 21 s.

| term | meaning |
|---|---|
| runs | The job ran to completion, and dblock exited with its status, as without a fault. The row is gone. |
| no job: 69 | The job was not started, because the database was unreachable or unavailable. A retry may help. |
| no job: 78 | The job was not started, because of a configuration error. |
| stopped: 76 | The job was stopped before its lease expired, because the lease could not be renewed. |
| ended by the signal | The job was not started, and dblock died of SIGTERM within two seconds. |
| row stays | The row could not be deleted, and expires after at most the TTL. dblock reports this if it can detect it. |
| one call later | After one call timeout, 1.8 s at most. |
| two calls later | After retrying the release for two call timeouts, 3.6 s. |
| after `--connect-timeout` | When that time ran out, or earlier if there was nothing left to try. |
| after `--wait` | When that time ran out. |
| when the lease ends | After retrying a refused release for as long as the lease lasted. |
| when the server is back | As soon as the server responds again. |

*Once* means that the next attempt succeeds, *each time* that every call of this kind fails and
all others succeed, and *for good* that nothing works from then on.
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
