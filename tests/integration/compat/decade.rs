//! Runs of the new program leave the history that a release has stored.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::fresh::{Fresh, Kind};
use super::hosts::released;
use crate::support::dblock::PROGRAM;
use crate::support::{assert_promise, cleanup, soak};

const DAYS: u64 = 3653;

/// Runs before the new program's `init`, and after it. On a server only some runs trim.
const RUNS: [usize; 2] = [1000, 300];

/// The columns that all releases have.
const QUERIES: [&str; 2] = [
    "SELECT token, owner_id, lock_key, slot, kind, host, pid, user_name, command, note, outcome, \
     status, signal_no, reason, acquired_at, ended_at, waited_ms, held_ms, renewals, hearsay \
     FROM dblock_history",
    "SELECT lock_key, hour_at, cause, token, skips, in_a_row, last_at FROM dblock_skip",
];

pub(super) fn every_row_stays(release: &str, kind: Kind) {
    let (old, new) = (released(release), Path::new(PROGRAM));
    let files = cleanup::directory();
    let store = Fresh::new(kind, &old, files.path());
    let ages: Vec<_> = (1..=DAYS).map(|days| days * 24).collect();
    store.fill_history(&old, &ages);
    let rows = || BTreeSet::from_iter(QUERIES.iter().flat_map(|sql| store.query(sql)));
    let stored = rows();
    assert_eq!(stored.len(), 2 * (ages.len() + 1));

    // In the first releases this setting was for `gc` alone.
    let config = files.path().join("config.toml");
    fs::write(&config, "history-keep = \"30d\"\n").expect("a file");
    let run_often = |runs: usize, stage: &str| {
        let before = rows().len();
        for number in 0..runs {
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
        assert_eq!(left.len(), before + runs, "each run adds an entry");
    };
    run_often(RUNS[0], "before init");
    store.init(new);
    run_often(RUNS[1], "after init");
    soak::report(&format!(
        "\n{release} on {kind:?}: all {} rows of ten years are there after {} runs",
        stored.len(),
        RUNS[0] + RUNS[1]
    ));
}
