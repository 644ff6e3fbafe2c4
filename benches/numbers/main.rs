//! Benchmarks. Each alternates with its baseline, so that a slow or busy machine affects both.
//!
//! `tests/bench` builds and runs them, and `docs/numbers.md` has the method. A missed goal is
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

mod contention;
mod due_time;
mod memory;
mod parts;
mod report;
mod short_runs;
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
mod waiting;

use std::env;
use std::process::ExitCode;

use report::Report;

/// musl's allocator would slow the baselines down, and dblock does not use it either.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

/// A group of rows: the word that selects it, and what measures it.
type Group = (&'static str, fn(&mut Report));

const GROUPS: &[Group] = &[
    ("local", short_runs::local),
    ("server", short_runs::server),
    ("stores", stores::measure),
    ("history", short_runs::history),
    ("guard", short_runs::guard),
    ("memory", memory::measure),
    ("contention", contention::measure),
    ("hand-off", waiting::hand_off),
    ("crowd", waiting::crowd),
    ("due-time", due_time::measure),
    ("renewal", waiting::renewal),
];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let Some((parts::FLAG, part)) = arguments
        .split_first()
        .map(|(flag, part)| (flag.as_str(), part))
    {
        return parts::play(part);
    }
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

/// Returns a number from the environment: how long or how often to measure.
fn setting(name: &str, default: u32) -> u32 {
    env::var(name).map_or(default, |text| {
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is not a whole number: {text:?}"))
    })
}
