//! Runs of the new program leave the history that a release has stored, unless the release has
//! marked the store for trimming.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::fresh::{Fresh, Kind};
use super::hosts::released;
use crate::support::dblock::PROGRAM;
use crate::support::{assert_promise, cleanup, soak};

const DAYS: u64 = 3653;

/// How many runs it takes until some have trimmed the history. On a server, one in 16 does.
const RUNS: usize = 150;

/// The columns that all releases have.
const QUERIES: [&str; 2] = [
    "SELECT token, owner_id, lock_key, slot, kind, host, pid, user_name, command, note, outcome, \
     status, signal_no, reason, acquired_at, ended_at, waited_ms, held_ms, renewals, hearsay \
     FROM dblock_history",
    "SELECT lock_key, hour_at, cause, token, skips, in_a_row, last_at FROM dblock_skip",
];

/// The releases that do not mark the stores that they create for trimming, the oldest first.
const WITHOUT_MARK: [&str; 3] = ["b7f870a", "19563c4", "71a80f3"];

/// Returns a store that `release` has set up, and that nobody has marked for trimming.
fn unmarked_store(release: &str, kind: Kind, directory: &Path) -> Fresh {
    if WITHOUT_MARK.contains(&release) {
        return Fresh::new(kind, &released(release), directory);
    }
    // A later release has such a store only through an upgrade.
    let [.., creator] = WITHOUT_MARK.map(released);
    let store = Fresh::new(kind, &creator, directory);
    store.init(&creator);
    store.init(&released(release));
    store
}

pub(super) fn ten_years_of_history_stay(release: &str, kind: Kind) {
    let (old, new) = (released(release), Path::new(PROGRAM));
    let files = cleanup::directory();
    let store = unmarked_store(release, kind, files.path());
    let ages: Vec<_> = (1..=DAYS).map(|days| days * 24).collect();
    store.fill_history(&old, &ages);
    let rows = || BTreeSet::from_iter(QUERIES.iter().flat_map(|sql| store.query(sql)));
    let stored = rows();
    // Since 0.2.3, the history also has the block and its end.
    let of_blocks = store.query("SELECT token FROM dblock_history WHERE kind = 'block'");
    assert_eq!(stored.len(), 2 * (ages.len() + 1) + of_blocks.len());

    // In the first releases this setting was for `gc` alone.
    let config = files.path().join("config.toml");
    fs::write(&config, "history-keep = \"30d\"\n").expect("a file");
    let run_often = |stage: &str| {
        let before = rows().len();
        for number in 0..RUNS {
            let mut run = store.call(new).args(["run", "-k", "k", "true"]);
            if number % 2 == 1 {
                run = run.env("DBLOCK_CONFIG", &config);
            }
            run.run().code(0).quiet();
        }
        let left = rows();
        let lost = stored.difference(&left).count();
        assert_promise!(
            lost == 0,
            "{lost} of {} rows are lost {stage}",
            stored.len()
        );
        assert_eq!(left.len(), before + RUNS, "each run adds an entry");
    };
    run_often("before init");
    store.init(new);
    run_often("after init");
    soak::report(&format!(
        "\n{release} on {kind:?}: all {} rows of ten years are there after {} runs",
        stored.len(),
        2 * RUNS
    ));
}

/// The new program finds the release's mark, and keeps the same two years.
pub(super) fn a_new_store_is_still_trimmed(release: &str, kind: Kind) {
    let (old, files) = (released(release), cleanup::directory());
    let store = Fresh::new(kind, &old, files.path());
    store.fill_history(&old, &[730 * 24, 732 * 24, DAYS * 24]);
    let copies = || {
        let notes = store.query("SELECT note FROM dblock_history WHERE note LIKE '%h ago'");
        notes.concat()
    };
    assert_eq!(copies().len(), 3);
    for _ in 0..10 * RUNS {
        let run = store.call(Path::new(PROGRAM));
        run.args(["run", "-k", "k", "true"]).run().code(0).quiet();
        if copies().len() <= 1 {
            break;
        }
    }
    assert_eq!(copies(), [format!("{}h ago", 730 * 24)]);
}
