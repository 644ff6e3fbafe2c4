//! The rooms of `src/`: each imports only from those below it, so that a change
//! has one place and what it touches can be seen.

use std::fs;
use std::path::{Path, PathBuf};

/// The rooms from the ground up. `cli` and `exit` stand for their files.
const ROOMS: &[&str] = &[
    "system",
    "fuzz",
    "exit",
    "lock",
    "cli",
    "store",
    "lease",
    "job",
    "config",
    "output",
    "client",
    "commands",
    "simulation",
];

fn floor(room: &str) -> usize {
    let place = ROOMS.iter().position(|name| *name == room);
    place.unwrap_or_else(|| panic!("{room} is no room: give it a place in this test's list"))
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder that can be read");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let (folders, files): (Vec<_>, Vec<_>) = paths.partition(|path| path.is_dir());
    let below = folders.iter().flat_map(|folder| self::files(folder));
    files.into_iter().chain(below).collect()
}

#[test]
fn rooms_import_only_from_those_below_them() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut imports = 0;
    for file in files(&source) {
        let inside = file.strip_prefix(&source).expect("a file of src/");
        let first = inside.iter().next().expect("a name").to_string_lossy();
        let room = first.trim_end_matches(".rs");
        if matches!(room, "main" | "lib") {
            continue;
        }
        let text = fs::read_to_string(&file).expect("a text");
        // Each `crate::ROOM`, in an import or in the middle of a line. Links in
        // the documentation may point anywhere.
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        for path in code.flat_map(|line| line.split("crate::").skip(1)) {
            let name: String = path
                .chars()
                .take_while(|c| c.is_ascii_alphanumeric() || *c == '_')
                .collect();
            imports += 1;
            assert!(
                floor(&name) <= floor(room),
                "{} imports from {name}, which lies above it",
                inside.display()
            );
        }
    }
    assert!(imports > 100, "only {imports} imports were found");
}
