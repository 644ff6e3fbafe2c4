//! Files of facts that can only grow.

use std::collections::BTreeSet;
use std::path::Path;
use std::{env, fs};

use crate::support::cleanup;

/// Fails unless the snapshot of this name holds exactly these facts.
#[track_caller]
pub(super) fn assert_unchanged(name: &str, facts: &[String]) {
    let file = format!("tests/integration/surface/{name}.txt");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(&file);
    if env::var_os("BLESS").is_some() {
        add(&path, facts);
    }
    let changes = changes(&path, facts);
    assert!(
        changes.is_empty(),
        "dblock differs from {file}\n{}\n\
         + is new: add it with BLESS=1 tests/run surface::\n\
         - is gone, which breaks its users: bring it back, or delete the line by hand",
        changes.join("\n")
    );
}

fn read(path: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(path).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn add(path: &Path, facts: &[String]) {
    let mut all = read(path);
    all.extend(facts.iter().cloned());
    let text: String = all.into_iter().map(|fact| fact + "\n").collect();
    fs::write(path, text).expect("the snapshot can be written");
}

fn changes(path: &Path, facts: &[String]) -> Vec<String> {
    let (kept, seen) = (read(path), facts.iter().cloned().collect());
    let gone = kept.difference(&seen).map(|fact| format!("- {fact}"));
    let new = seen.difference(&kept).map(|fact| format!("+ {fact}"));
    gone.chain(new).collect()
}

#[test]
fn blessing_does_not_hide_a_removal() {
    let files = cleanup::directory();
    let path = files.path().join("facts.txt");
    fs::write(&path, "kept\nold\n").expect("a file");
    let facts = ["kept", "new"].map(str::to_owned);
    assert_eq!(changes(&path, &facts), ["- old", "+ new"]);
    add(&path, &facts);
    assert_eq!(changes(&path, &facts), ["- old"]);
}
