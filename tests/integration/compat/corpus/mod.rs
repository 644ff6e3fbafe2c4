//! Runs each case of a corpus with each release and with the new program, and compares.
//!
//! | file | contents |
//! |---|---|
//! | `cases/*.txt` | the corpus; `case.rs` describes the format |
//! | `differences.txt` | the differences that are allowed, and why; read by `allowed.rs` |
//! | `prelude.sh`, `weeks.sh`, `bin/job` | the commands that cases use |
//! | `trial.rs` | runs one case with one program |
//! | `rows.rs` | reads a store afterwards |

mod allowed;
mod case;
mod rows;
mod trial;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, thread};

use wildmatch::WildMatch;

use super::fresh::Kind;
use super::hosts::released;
use crate::support::dblock::PROGRAM;
use crate::support::{assert_promise, soak};
use allowed::Allowed;
use case::Case;
use trial::Trial;

const RELEASES: [&str; 12] = [
    "b7f870a", "19563c4", "71a80f3", "c54d5ca", "0bf6ab7", "31c9890", "a4cf7975", "f4ce1d65",
    "864a5469", "84197564", "023e17b7", "fea1d7e0",
];

/// More than there are processors, because many cases wait for time to pass.
const THREADS: usize = 8;

fn data(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/integration/compat/corpus").join(name)
}

fn has_store(release: &str, kind: Kind) -> bool {
    match kind {
        Kind::Sqlite | Kind::MariaDb | Kind::MariaDbWithTls => true,
        Kind::Redis | Kind::Etcd | Kind::ZooKeeper => release != "b7f870a",
        Kind::Postgres => !matches!(release, "b7f870a" | "19563c4"),
    }
}

/// The result of one case beside one release.
struct Comparison<'case> {
    case: &'case Case,
    release: &'static str,
    verdict: Verdict,
}

enum Verdict {
    /// The release rejects this input, and so has promised nothing. Holds its output.
    Refused(String),
    Same,
    DiffersAsListed,
    Wrong(String),
}

impl Comparison<'_> {
    fn counts(&self) -> bool {
        !matches!(self.verdict, Verdict::Refused(_))
    }
}

fn judge(case: &Case, release: &str, program: &Path, allowed: &Allowed) -> Verdict {
    let old = released(release);
    let before = Trial::run(case, &old, &old);
    if before.is_refused() && !case.is_error {
        return Verdict::Refused(before.transcript());
    }
    let after = Trial::run(case, &old, program);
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

/// Returns a complaint about each case that no release accepts, since it tests nothing.
fn untested(cases: &[Case], results: &[Comparison<'_>]) -> Vec<String> {
    let complaint = |case: &Case| {
        let mut text = format!("{} is refused by every release\n", case.name);
        for result in results.iter().filter(|it| it.case.name == case.name) {
            let Verdict::Refused(transcript) = &result.verdict else {
                return None;
            };
            text.push_str(transcript);
        }
        Some(text)
    };
    cases.iter().filter_map(complaint).collect()
}

fn print_size(cases: &[Case], results: &[Comparison<'_>]) {
    let errors = cases.iter().filter(|case| case.is_error).count();
    let mut lines = vec![format!(
        "\ncorpus: {} cases, {errors} of them deliberate errors",
        cases.len()
    )];
    for release in RELEASES {
        let own = || results.iter().filter(|it| it.release == release);
        let compared = own().filter(|it| it.counts()).count();
        let listed = own().filter(|it| matches!(it.verdict, Verdict::DiffersAsListed));
        lines.push(format!(
            "corpus: {compared} compared with {release}, {} differ as listed",
            listed.count()
        ));
    }
    soak::report(&lines.join("\n"));
}

#[test]
#[ignore = "needs the released programs; run tests/compat"]
fn every_difference_is_listed() {
    let pattern = env::var("DBLOCK_TEST_CASES").unwrap_or_else(|_| "*".to_owned());
    let cases = select(&pattern);
    let allowed = Allowed::read(&data("differences.txt"));
    let mut pairs: Vec<_> = cases
        .iter()
        .flat_map(|case| RELEASES.map(|release| (case, release)))
        .filter(|(case, release)| has_store(release, case.store))
        .collect();
    // The cases that set their own time limit are the long ones, so they start first.
    pairs.sort_by_key(|(case, _)| !case.script.contains("LIMIT="));
    let results = in_parallel(&pairs, |&(case, release)| {
        let compare = || judge(case, release, Path::new(PROGRAM), &allowed);
        // A stall, or a due time between the two trials, is unlikely to happen twice.
        let verdict = match compare() {
            Verdict::Wrong(_) => compare(),
            verdict => verdict,
        };
        Comparison {
            case,
            release,
            verdict,
        }
    });
    print_size(&cases, &results);

    let mut problems = untested(&cases, &results);
    problems.extend(results.iter().filter_map(|result| match &result.verdict {
        Verdict::Wrong(text) => Some(text.clone()),
        _ => None,
    }));
    if pattern == "*" {
        let compared = results.iter().filter(|result| result.counts());
        let compared: Vec<_> = compared.map(|it| (&*it.case.name, it.release)).collect();
        problems.extend(allowed.unused(&compared));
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
        match judge(case, "19563c4", &released("71a80f3"), &allowed) {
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
