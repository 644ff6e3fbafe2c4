//! Benchmarks. Each alternates with its baseline, so that a slow or busy machine affects both.
//!
//! `tests/bench` builds and runs them, and `benches/README.md` has the method. A missed goal is
//! an error only with `--check`.

#![expect(
    clippy::disallowed_methods,
    reason = "the list separates the program's modules, and this is not one of them"
)]
#![expect(
    clippy::expect_used,
    reason = "any failure invalidates the measurement"
)]
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the report is what a benchmark is for"
)]

mod commands;
mod daily;
mod exchanges;
mod instructions;
mod kill;
mod memory;
mod queue;
mod report;
mod scheduled;
mod servers;
mod standby;
mod statements;
mod stores;
#[path = "../../tests/integration/support/mod.rs"]
#[expect(
    dead_code,
    unused_imports,
    unused_macros,
    reason = "the tests use more of their support than a benchmark does"
)]
mod support;
mod turns;
mod ways;

use std::env;
use std::path::PathBuf;
use std::process::ExitCode;

use report::Report;

/// A group of rows: the word that selects it, and what measures it.
type Group = (&'static str, fn(&mut Report));

const GROUPS: &[Group] = &[
    ("stores", stores::measure),
    ("scheduled", scheduled::measure),
    ("instructions", instructions::measure),
    ("queue", queue::measure),
    ("memory", memory::measure),
    ("kill", kill::measure),
    ("exchanges", exchanges::measure),
    ("daily", daily::measure),
    ("due-time", statements::due_time),
    ("waiters", statements::many_waiters),
    ("standby", standby::measure),
    ("commands", commands::measure),
    ("pause", commands::measure_pause),
];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    // Cargo adds `--bench`.
    let words: Vec<&String> = arguments.iter().filter(|a| !a.starts_with("--")).collect();
    let mut report = Report::begin();
    for (word, measure) in GROUPS {
        if words.is_empty() || words.iter().any(|wanted| wanted == word) {
            eprintln!("measuring: {word}");
            measure(&mut report);
        }
    }
    report.print();
    let check = arguments.iter().any(|argument| argument == "--check");
    ExitCode::from(u8::from(check && report.is_missed()))
}

/// Returns the program whose time and memory are measured.
fn program() -> PathBuf {
    let path = env::var_os("DBLOCK").expect("DBLOCK names a program; use tests/bench");
    std::path::absolute(path).expect("DBLOCK is a path")
}
