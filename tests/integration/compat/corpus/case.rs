//! The files of cases.
//!
//! ```text
//! # A comment.
//! @ sqlite mariadb+history
//! ttl: dblock run -k k --ttl {{10 | 10s | '1m 30s'}} -- job
//! busy: hold -k k
//!     dblock run -k k -- job
//! !no-key: dblock run -- job
//! ```
//!
//! A case is a name and a bash script, which continues on indented lines; `prelude.sh` has
//! its commands. `{{a | b}}` makes one case for each alternative. `!` marks a deliberate error.
//! `@` names the stores of the cases below it, by default `sqlite`; with `+history` the
//! release has stored entries up to ten years old. The first case above is called
//! `FILE/ttl[10]@sqlite`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::compat::fresh::Kind;

#[derive(Debug)]
pub(super) struct Case {
    pub(super) name: String,
    pub(super) script: String,
    pub(super) store: Kind,
    pub(super) has_history: bool,
    pub(super) is_error: bool,
}

impl Case {}

pub(super) fn read_all(directory: &Path) -> Vec<Case> {
    let mut cases = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory of cases") {
        let path = entry.expect("an entry").path();
        let file = path.file_stem().expect("a name").to_string_lossy();
        cases.extend(parse(&file, &fs::read_to_string(&path).expect("text")));
    }
    cases.sort_by(|a, b| a.name.cmp(&b.name));
    let mut names = BTreeSet::new();
    for case in &cases {
        assert!(names.insert(&case.name), "two cases are {}", case.name);
    }
    cases
}

fn parse(file: &str, text: &str) -> Vec<Case> {
    let is_blank = |line: &&str| line.trim().is_empty() || line.starts_with('#');
    let mut lines = text.lines().filter(|line| !is_blank(line)).peekable();
    let (mut cases, mut stores) = (Vec::new(), "sqlite");
    while let Some(line) = lines.next() {
        if let Some(names) = line.strip_prefix("@ ") {
            stores = names;
            continue;
        }
        let head = line.split_once(':').filter(|(name, _)| !name.contains(' '));
        let (name, first) = head.unwrap_or_else(|| panic!("{file}: no name in {line:?}"));
        let mut script = first.trim().to_owned();
        while let Some(more) = lines.next_if(|line| line.starts_with(' ')) {
            script = format!("{script}\n{}", more.trim());
        }
        for (label, script) in expand(&script) {
            cases.extend(stores.split_whitespace().map(|store| Case {
                name: format!("{file}/{}{label}@{store}", name.trim_start_matches('!')),
                script: script.clone(),
                store: kind(store.trim_end_matches("+history")),
                has_history: store.ends_with("+history"),
                is_error: name.starts_with('!'),
            }));
        }
    }
    cases
}

/// Returns each combination of a script's alternatives, with a label that names them.
fn expand(script: &str) -> Vec<(String, String)> {
    let Some((before, rest)) = script.split_once("{{") else {
        return vec![(String::new(), script.to_owned())];
    };
    let (choices, after) = rest.split_once("}}").expect("}} after {{");
    let mut variants = Vec::new();
    for choice in choices.split('|').map(str::trim) {
        for (label, after) in expand(after) {
            variants.push((
                format!("[{choice}]{label}"),
                format!("{before}{choice}{after}"),
            ));
        }
    }
    variants
}

fn kind(name: &str) -> Kind {
    match name {
        "sqlite" => Kind::Sqlite,
        "mariadb" => Kind::MariaDb,
        "mariadb-tls" => Kind::MariaDbWithTls,
        "postgres" => Kind::Postgres,
        "redis" => Kind::Redis,
        "etcd" => Kind::Etcd,
        "zookeeper" => Kind::ZooKeeper,
        _ => panic!("unknown store {name:?}"),
    }
}
