//! The pages of the manual agree with each other, and with what the program and the man pages refer to.

use std::fs;
use std::path::{Path, PathBuf};

use crate::generated::{anchor, root};
use crate::recipes::standard_entry;
use crate::support::dblock::Dblock;

/// The pages that the messages and the man pages of released versions name.
const NAMED_BY_RELEASES: &str =
    "coming-from fencing guarantee logins recipes schedules setup stores tasks upgrading";

fn files_in(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a folder");
    Vec::from_iter(entries.map(|entry| entry.expect("an entry").path()))
}

/// Returns the pages that are written by hand.
pub(crate) fn guides() -> impl Iterator<Item = (PathBuf, String)> {
    ["", "docs", "docs/development"]
        .into_iter()
        .flat_map(pages_in)
}

pub(crate) fn pages_in(folder: &str) -> impl Iterator<Item = (PathBuf, String)> {
    let files = files_in(&root().join(folder));
    let is_page = |path: &PathBuf| path.extension().is_some_and(|end| end == "md");
    let pages = files.into_iter().filter(is_page);
    pages.map(|path| (path.clone(), fs::read_to_string(path).expect("a page")))
}

fn has_anchor(page: &Path, name: &str) -> bool {
    let text = fs::read_to_string(page).expect("a page");
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    text.contains(&format!("<a id=\"{name}\">"))
        || headings.any(|heading| anchor(heading.trim_start_matches(['#', ' '])) == name)
}

/// Returns a line for each link in these pages that leads to no file, or to no heading in it.
pub(crate) fn dead_links(pages: impl Iterator<Item = (PathBuf, String)>) -> Vec<String> {
    let mut broken = Vec::new();
    for (page, text) in pages {
        let links = text.split("](").skip(1);
        let links = links.filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.starts_with("http")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() {
                page.clone()
            } else {
                page.with_file_name(file)
            };
            if !target.exists() || !(anchor.is_empty() || has_anchor(&target, anchor)) {
                broken.push(format!("{} links to {link}", page.display()));
            }
        }
    }
    broken
}

#[test]
fn each_link_leads_to_a_page_and_a_heading() {
    let broken = dead_links(guides().chain(pages_in("docs/reference")));
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Returns how many words some pages have together, as `wc -w` counts them.
fn words_in(pages: impl Iterator<Item = String>) -> usize {
    pages.map(|text| text.split_whitespace().count()).sum()
}

/// To add something, first cut something else, or put it into the reference.
#[test]
fn the_readme_and_the_guides_keep_their_budgets_of_words() {
    let read = |path: &str| fs::read_to_string(root().join("docs").join(path)).expect(path);
    let index = read("README.md");
    let numbered = index
        .lines()
        .filter(|line| line.starts_with(char::is_numeric));
    let in_order = Vec::from_iter(numbered.filter_map(|line| line.split(['(', ')']).nth(1)));
    assert!(in_order.len() >= 9, "{in_order:?}");

    let readme = words_in([read("../README.md")].into_iter());
    let first_pages = words_in(in_order.into_iter().map(read));
    let all = readme + words_in(pages_in("docs").map(|(_, text)| text));
    for (what, words, budget) in [
        ("the README", readme, 750),
        ("the pages to read in order", first_pages, 7_500),
        ("all guides", all, 21_000),
    ] {
        assert!(words <= budget, "{what}: {words} words, over {budget}");
    }
}

#[test]
fn a_guide_that_names_a_man_page_links_to_the_reference() {
    for (page, text) in guides() {
        for paragraph in text.split("\n\n").filter(|it| it.contains("`man dblock")) {
            assert!(
                paragraph.contains("reference/"),
                "{}: {paragraph}",
                page.display()
            );
        }
    }
}

#[test]
fn each_page_that_a_man_page_or_a_release_names_is_there() {
    let sections = files_in(&root().join("man/sections"));
    let text = String::from_iter(sections.iter().flat_map(fs::read_to_string));
    let named_today = text.split("/docs/").skip(1);
    let named_today = named_today.filter_map(|rest| Some(rest.split_once(".md")?.0));
    for name in named_today.chain(NAMED_BY_RELEASES.split(' ')) {
        assert!(root().join(format!("docs/{name}.md")).exists(), "{name}");
    }
}

/// Returns the Rust files below a folder, each with its text.
fn sources_in(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut sources = Vec::new();
    for path in files_in(folder) {
        if path.is_dir() {
            sources.extend(sources_in(&path));
        } else if path.extension().is_some_and(|end| end == "rs") {
            let text = fs::read_to_string(&path).expect("text");
            sources.push((path, text));
        }
    }
    sources
}

/// Returns the lines of the Rust files below a folder, without those that are comments.
fn code_in(folder: &Path) -> Vec<String> {
    sources_in(folder)
        .iter()
        .flat_map(|(_, text)| text.lines())
        .filter(|line| !line.trim_start().starts_with("//"))
        .map(str::to_owned)
        .collect()
}

/// Returns the words that name a page, such as `docs/alerts.md#warnings`, `alerts.md` or `dblock-run(1)`.
fn pointers_in(text: &str) -> impl Iterator<Item = &str> {
    let is_man_page = |word: &str| word.starts_with("dblock") && word.contains("(1");
    text.split_whitespace()
        .map(|word| word.trim_matches(['(', ')', '`', '"', ':', ';', ',', '.']))
        .filter(move |word| word.contains(".md") || is_man_page(word))
}

fn leads_to_a_heading(pointer: &str) -> bool {
    let Some((file, anchor)) = pointer.split_once('#') else {
        return false;
    };
    let page = root().join(file);
    page.is_file() && has_anchor(&page, anchor)
}

/// The oracle of the fleet justifies its exceptions with limits that the manual states.
#[test]
fn each_pointer_of_the_simulation_leads_to_a_page_and_a_heading() {
    let mut count = 0;
    let mut broken = Vec::new();
    for (source, text) in sources_in(&root().join("src/simulation")) {
        for pointer in pointers_in(&text) {
            count += 1;
            if !leads_to_a_heading(pointer) {
                broken.push(format!("{} points to {pointer}", source.display()));
            }
        }
    }

    assert!(
        broken.is_empty(),
        "expected docs/PAGE.md#heading: {broken:#?}"
    );
    assert!(count >= 100, "found only {count} pointers");
}

/// The reader of an alert has no clone, so a bare `docs/tasks.md` leads nowhere.
#[test]
fn a_message_names_a_guide_by_its_full_path() {
    for line in code_in(&root().join("src")) {
        let is_bare = line.replace("/docs/", "").contains("docs/");
        assert!(!is_bare, "use guide!: {line}");

        if let Some((_, rest)) = line.split_once("guide!(\"") {
            let (name, _) = rest.split_once('"').expect("a name");
            assert!(root().join(format!("docs/{name}.md")).exists(), "{line}");
        }
    }
}

#[test]
fn the_first_crontab_entry_of_each_page_is_the_standard_one() {
    let is_entry = |line: &&str| {
        line.starts_with(|first: char| first.is_ascii_digit()) && line.contains(" dblock run ")
    };
    // Readers copy the first entry, so on the page about `--at-most-once` it has that option.
    for (page, text) in guides().filter(|(page, _)| !page.ends_with("at-most-once.md")) {
        if let Some(entry) = text.lines().find(is_entry) {
            assert!(
                entry.ends_with(&standard_entry()),
                "{}: {entry}",
                page.display()
            );
        }
    }
}

#[test]
fn the_help_has_the_standard_entry_and_explains_its_options() {
    let help = |words: &str| {
        let output = Dblock::unconfigured().args(words.split(' ')).run().code(0);
        let words = output
            .text()
            .split_whitespace()
            .filter(|word| *word != "\\");
        Vec::from_iter(words).join(" ")
    };
    let (entry, short_help) = (standard_entry(), help("run -h"));
    assert!(help("--help").contains(&entry));
    assert!(short_help.contains(&entry));
    for option in entry
        .split(' ')
        .filter(|word| word.len() > 2 && word.starts_with("--"))
    {
        let (_, options) = short_help.split_once("Usage:").expect("a usage line");
        assert!(options.contains(&format!(" {option} ")), "{option}");
    }
}

#[test]
fn the_short_help_of_run_shows_every_before_ttl() {
    let help = Dblock::unconfigured().args(["run", "-h"]).run().code(0);
    let (before_ttl, _) = help.text().split_once("--ttl <D>").expect("the option");
    assert!(before_ttl.contains("--every <WHEN>"), "{help:?}");
}

#[test]
fn the_help_of_acquire_names_no_option_that_only_run_has() {
    let call = Dblock::unconfigured().args(["acquire", "--help"]);
    let help = call.run().code(0);
    for option in ["--every", "--grace", "--once ", "--service", "another run"] {
        assert!(!help.text().contains(option), "{option}: {help:?}");
    }
}
