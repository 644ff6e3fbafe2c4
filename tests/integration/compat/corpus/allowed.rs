//! The file of allowed differences, which describes its own format.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use wildmatch::WildMatch;

use crate::compat::hosts;

/// The reasons for which the behaviour of a release may change without an upgrade step.
const REASONS: [&str; 5] = [
    "two holders",
    "a lost run",
    "a false status",
    "a secret shown",
    "a server trusted wrongly",
];

/// Returns whether the reason is `the changelog's "TITLE"`, and the changelog has that title in bold.
fn names_an_upgrade_step(reason: &str) -> bool {
    let changelog = include_str!("../../../../CHANGELOG.md");
    reason
        .strip_prefix("the changelog's \"")
        .and_then(|rest| rest.strip_suffix('"'))
        .is_some_and(|title| changelog.contains(&format!("**{title}")))
}

pub(super) struct Allowed(Vec<Entry>);

struct Entry {
    release: String,
    aspects: Vec<String>,
    cases: WildMatch,
}

impl Entry {
    fn covers(&self, case: &str, release: &str) -> bool {
        self.release == release && self.cases.matches(case)
    }
}

impl Allowed {
    pub(super) fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("the file of differences");
        let mut entries = Vec::new();
        for paragraph in text.split("\n\n").filter(|text| !text.starts_with('#')) {
            let reason = paragraph.split_once(": ").unwrap_or_default().0;
            assert!(
                REASONS.contains(&reason) || names_an_upgrade_step(reason),
                "no valid reason: {paragraph}"
            );
            let before = entries.len();
            for line in paragraph.lines().filter(|line| line.starts_with(' ')) {
                let (releases, rest) = line.trim().split_once(' ').expect(line);
                let (aspects, cases) = rest.trim().split_once(' ').expect(line);
                for release in releases.split(',') {
                    assert!(
                        hosts::releases().any(|known| known == release),
                        "unknown release: {line}"
                    );
                    entries.push(Entry {
                        release: release.to_owned(),
                        aspects: aspects.split(',').map(str::to_owned).collect(),
                        cases: WildMatch::new(cases.trim()),
                    });
                }
            }
            assert!(entries.len() > before, "no cases: {paragraph}");
        }
        Self(entries)
    }

    /// Returns the aspects in which a case has to differ from a release.
    pub(super) fn aspects(&self, case: &str, release: &str) -> BTreeSet<&str> {
        let entries = self.0.iter().filter(|entry| entry.covers(case, release));
        let aspects = entries.flat_map(|entry| &entry.aspects);
        aspects.map(String::as_str).collect()
    }

    /// Returns a complaint about each entry for a release that covers none of the compared cases.
    pub(super) fn unused(&self, release: &str, compared: &[String]) -> Vec<String> {
        let is_used = |entry: &Entry| compared.iter().any(|case| entry.cases.matches(case));
        let entries = self.0.iter().filter(|entry| entry.release == release);
        let unused = entries.filter(|entry| !is_used(entry));
        unused
            .map(|Entry { release, cases, .. }| {
                format!("differences.txt lists {cases}, but {release} accepts no such case\n")
            })
            .collect()
    }
}
