//! Runs each case of a corpus with a release and with the new program, and compares.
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
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, fs, thread};

use wildmatch::WildMatch;

use super::fresh::Kind;
use super::hosts::{released, releases, results};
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

fn has_store(release: &str, kind: Kind) -> bool {
    match kind {
        Kind::Sqlite | Kind::MariaDb | Kind::MariaDbWithTls => true,
        Kind::Redis | Kind::Etcd | Kind::ZooKeeper => release != "b7f870a",
        Kind::Postgres => !matches!(release, "b7f870a" | "19563c4"),
    }
}

enum Verdict {
    /// The release lacks this store or rejects this input, and so has promised nothing.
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
    if !has_store(release, case.store) {
        return Verdict::NotCompared;
    }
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

/// Runs a case with the new program, unless that has been done beside another release.
fn shared_trial(case: &Case, release: &Path) -> Trial {
    let run = || Trial::run(case, release, Path::new(PROGRAM));
    if case.depends_on_release() {
        return run();
    }

    let mut hasher = DefaultHasher::new();
    case.name.hash(&mut hasher);
    let path = results("trials").join(hasher.finish().to_string());
    let saved = fs::read(&path).ok();
    let saved = saved.and_then(|bytes| serde_json::from_slice(&bytes).ok());
    saved.unwrap_or_else(|| {
        let trial = run();
        fs::write(&path, serde_json::to_vec(&trial).expect("JSON")).expect("a file");
        trial
    })
}

pub(super) fn every_difference_is_listed(release: &str) {
    let pattern = env::var("DBLOCK_TEST_CASES").unwrap_or_else(|_| "*".to_owned());
    let mut cases = select(&pattern);
    // The cases that set their own time limit are the long ones, so they start first.
    cases.sort_by_key(|case| !case.script.contains("LIMIT="));
    let allowed = Allowed::read(&data("differences.txt"));
    let old = released(release);

    let verdicts = in_parallel(&cases, |case| {
        let verdict = match judge(case, release, &allowed, || shared_trial(case, &old)) {
            // A stall, or a due time between the two trials, is unlikely to happen twice.
            Verdict::Wrong(_) => judge(case, release, &allowed, || {
                Trial::run(case, &old, Path::new(PROGRAM))
            }),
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
        fs::write(results("compared").join(release), compared.join("\n")).expect("a file");
    }

    problems.sort();
    assert_promise!(
        problems.is_empty(),
        "{} problems\n\n{}",
        problems.len(),
        problems.join("\n")
    );
}

/// A case that no release accepts tests nothing. Runs after the tests of all releases.
#[test]
#[ignore = "needs the released programs; run tests/compat"]
fn each_case_is_compared_with_some_release() {
    let read = |release| fs::read_to_string(results("compared").join(release)).expect(release);
    let lists: Vec<String> = releases().map(read).collect();
    let compared: BTreeSet<&str> = lists.iter().flat_map(|list| list.lines()).collect();

    let mut names: Vec<String> = select("*").into_iter().map(|case| case.name).collect();
    names.retain(|name| !compared.contains(name.as_str()));
    assert!(names.is_empty(), "every release refuses {names:#?}");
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
