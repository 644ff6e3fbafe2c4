//! Runs each case of a corpus with the latest release and with the new program, and compares.
//!
//! | file | contents |
//! |---|---|
//! | `cases/*.txt` | the corpus; `case.rs` describes the format |
//! | `differences.txt` | the differences that are allowed, and why; read by `allowed.rs` |
//! | `prelude.sh`, `weeks.sh`, `bin/job` | the commands that cases use |
//! | `trial.rs` | runs one case with one program |
//! | `rows.rs` | reads a store afterwards |
//! | `shape.rs` | the fields of JSON output |

mod allowed;
mod case;
mod rows;
mod shape;
mod trial;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, thread};

use wildmatch::WildMatch;

use super::hosts::released;
use crate::support::dblock::PROGRAM;
use crate::support::{assert_promise, soak};
use allowed::Allowed;
use case::Case;
use trial::Trial;

/// More than there are processors, because many cases wait for time to pass.
const THREADS: usize = 8;

fn data(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/integration/compat/corpus").join(name)
}

enum Verdict {
    /// The release rejects this input, and so has promised nothing.
    NotCompared,
    Same,
    DiffersAsListed,
    Wrong(String),
}

/// Compares the release's trial of a case with the one that `try_new` returns.
fn judge(
    case: &Case,
    release: &str,
    allowed: &Allowed,
    try_new: impl FnOnce() -> Trial,
) -> Verdict {
    let old = released(release);
    let before = Trial::run(case, &old, &old);
    if before.is_refused() && !case.is_error {
        return Verdict::NotCompared;
    }

    let after = try_new();
    let differences = before.differences(&after);
    let found: BTreeSet<_> = differences.iter().map(|(aspect, _)| *aspect).collect();
    let listed = allowed.aspects(&case.name, release);
    let problem = if found != listed {
        format!("differs in {found:?}, and differences.txt lists {listed:?}")
    } else if case.is_error && !after.is_refused() {
        "is marked as an error, but is accepted".to_owned()
    } else if found.is_empty() {
        return Verdict::Same;
    } else {
        return Verdict::DiffersAsListed;
    };
    let details: String = differences.into_iter().map(|(_, text)| text).collect();
    Verdict::Wrong(format!(
        "{} beside {release} {problem}\n{details}  the release:\n{}  the new program:\n{}",
        case.name,
        before.transcript(),
        after.transcript()
    ))
}

fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let take = || items.get(next.fetch_add(1, Ordering::Relaxed));
    thread::scope(|scope| {
        let worker = || std::iter::from_fn(take).map(&work).collect::<Vec<_>>();
        let workers = [(); THREADS].map(|()| scope.spawn(worker));
        let results = workers.map(|worker| worker.join().expect("each case can be run"));
        results.into_iter().flatten().collect()
    })
}

fn select(pattern: &str) -> Vec<Case> {
    let mut cases = case::read_all(&data("cases"));
    let filter = WildMatch::new(pattern);
    cases.retain(|case| filter.matches(&case.name));
    assert_promise!(!cases.is_empty(), "no case matches {pattern:?}");
    cases
}

pub(super) fn every_difference_is_listed(release: &str) {
    let pattern = env::var("DBLOCK_TEST_CASES").unwrap_or_else(|_| "*".to_owned());
    let mut cases = select(&pattern);
    // The cases that set their own time limit are the long ones, so they start first.
    cases.sort_by_key(|case| !case.script.contains("LIMIT="));
    let allowed = Allowed::read(&data("differences.txt"));
    let old = released(release);

    let verdicts = in_parallel(&cases, |case| {
        let try_new = || Trial::run(case, &old, Path::new(PROGRAM));
        let verdict = match judge(case, release, &allowed, try_new) {
            // A stall, or a due time between the two trials, is unlikely to happen twice.
            Verdict::Wrong(_) => judge(case, release, &allowed, try_new),
            verdict => verdict,
        };
        (case.name.clone(), verdict)
    });

    let (mut compared, mut listed, mut problems) = (Vec::new(), 0, Vec::new());
    for (name, verdict) in verdicts {
        match verdict {
            Verdict::NotCompared => continue,
            Verdict::Same => {}
            Verdict::DiffersAsListed => listed += 1,
            Verdict::Wrong(text) => problems.push(text),
        }
        compared.push(name);
    }
    soak::report(&format!(
        "\ncorpus beside {release}: {} cases compared, of which {listed} differ as listed; \
         {} not compared",
        compared.len(),
        cases.len() - compared.len()
    ));
    if pattern == "*" {
        problems.extend(allowed.unused(release, &compared));
    }

    problems.sort();
    assert_promise!(
        problems.is_empty(),
        "{} problems\n\n{}",
        problems.len(),
        problems.join("\n")
    );
}

/// Tests the test: `71a80f3` broke each of these cases, and stands in for the new program.
#[test]
#[ignore = "needs the released programs; run tests/compat"]
fn known_breaks_are_found() {
    let allowed = Allowed::read(&data("differences.txt"));
    let missed = in_parallel(&select("breaks/*"), |case| {
        let try_new = || Trial::run(case, &released("19563c4"), &released("71a80f3"));
        match judge(case, "19563c4", &allowed, try_new) {
            Verdict::Wrong(text) => {
                soak::report(&format!("71a80f3: {}", text.lines().next()?));
                None
            }
            _ => Some(case.name.clone()),
        }
    });
    let missed: Vec<_> = missed.into_iter().flatten().collect();
    assert!(missed.is_empty(), "no break is found in {missed:?}");
}
