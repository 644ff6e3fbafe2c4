//! The committed man pages, reference and completions match the code.
//! `BLESS=1 tests/run generated` regenerates them.

mod man;
mod reference;
mod source;
mod topics;

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::path::Path;

use clap_complete::Shell;

pub(crate) use self::reference::anchor;
use self::source::{is_common, pages, statuses_of};
use self::topics::TOPICS;
use crate::manual::pages_in;
use crate::support::dblock::Dblock;
use dblock::internal::exit::TABLE;

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Compares a file with its expected contents, or writes it.
pub(crate) fn check(path: &Path, content: &str) {
    if env::var_os("BLESS").is_some() {
        fs::write(path, content).expect("the file can be written");
        return;
    }
    let committed = fs::read_to_string(path).unwrap_or_default();
    assert!(
        committed == content,
        "{} is not what the code says; write it anew with BLESS=1 and this test",
        path.display()
    );
}

#[test]
fn man_pages_and_reference() {
    let pages = pages();
    let [man_folder, reference_folder] = ["man", "docs/reference"].map(|name| root().join(name));
    let mut files = vec![(reference_folder.join("README.md"), reference::index(&pages))];
    for page in &pages {
        files.push((
            man_folder.join(format!("{}.1", page.name)),
            man::page(page, &pages),
        ));
        files.push((
            reference_folder.join(reference::file_name(&page.name)),
            reference::page(page, &pages),
        ));
    }
    for topic in &TOPICS {
        let text = reference::topic(topic, &pages);
        files.push((reference_folder.join(topic.file), text));
    }

    for (path, content) in &files {
        check(path, content);
    }

    let man_pages = fs::read_dir(man_folder).expect("the folder is there");
    let man_pages = man_pages.map(|entry| entry.expect("an entry").path());
    // The reference also has pages that are written by hand, which lack the notice.
    let reference_pages = pages_in("docs/reference")
        .filter_map(|(path, text)| text.starts_with(reference::NOTICE).then_some(path));
    for path in man_pages.chain(reference_pages) {
        let is_generated = files.iter().any(|(known, _)| *known == path);
        assert!(
            is_generated || path.is_dir(),
            "{} is left over",
            path.display()
        );
    }
}

#[test]
fn each_option_of_each_help_has_one_anchor_in_the_reference() {
    let pages = pages();
    let main_page = reference::page(&pages[0], &pages);
    let mut checked = 0;
    for page in &pages {
        let text = reference::page(page, &pages);
        let help = Dblock::shell(&format!("{} --help", page.invocation()))
            .run()
            .code(0);
        let (_, lists) = help.text().split_once("Usage:").expect("a usage line");

        // A long option stands in the seventh column, behind the room for a short one.
        for line in lists
            .lines()
            .filter_map(|line| line.get(5..)?.strip_prefix(" --"))
        {
            let name = line.split([' ', '[']).next().unwrap_or_default();
            let id = format!("<a id=\"--{name}\">");
            // The page of `dblock` itself has `--help` and the common options.
            let mut options = page.command.get_arguments();
            let is_on_main_page =
                name == "help" || options.any(|it| it.get_long() == Some(name) && is_common(it));
            let home = if is_on_main_page { &main_page } else { &text };
            let anchors = home.matches(&id).count();
            assert_eq!(anchors, 1, "{} --{name}", page.name);
            checked += 1;
        }
    }
    assert!(checked > 200, "only {checked} options");
}

#[test]
fn each_reference_page_has_its_description_and_an_example_before_its_options() {
    let pages = pages();
    for page in &pages {
        let name = &page.name;
        let text = reference::page(page, &pages);
        let (opening, rest) = text.split_once("\n## Options").expect(name);
        let (description, examples) = opening.split_once("\n## Examples\n").expect(name);

        let expected = reference::description_in_help(&page.command);
        assert!(description.contains(&expected), "{name}: {description}");
        assert!(!rest.contains("\n## Examples\n"), "{name} repeats them");

        // A pointer to another page is not enough: the code has to show this command.
        let mut code = examples.split("```").skip(1).step_by(2);
        let call = page.invocation();
        assert!(code.any(|it| it.contains(call)), "{name}: {examples}");

        // The details belong after the options.
        let words = description.split_whitespace().count();
        assert!(words < 200, "{name} opens with {words} words");
    }
}

#[test]
fn no_page_of_the_reference_has_more_than_5000_words() {
    for (path, text) in pages_in("docs/reference") {
        let words = text.split_whitespace().count();
        assert!(words <= 5000, "{} has {words} words", path.display());
    }
}

#[test]
fn the_commands_together_have_each_exit_status_and_no_other() {
    let pages = pages().into_iter().filter(|page| page.name != "dblock");
    let listed = pages.flat_map(|page| statuses_of(&page.name).into_keys());
    let all = TABLE.iter().map(|row| row.code);
    assert_eq!(BTreeSet::from_iter(listed), BTreeSet::from_iter(all));
}

#[test]
fn completions() {
    let files = [
        (Shell::Bash, "dblock.bash"),
        (Shell::Zsh, "_dblock"),
        (Shell::Fish, "dblock.fish"),
    ];
    for (shell, file) in files {
        let text = dblock::internal::cli::completions(shell);
        check(&root().join("completions").join(file), &text);
    }
}

#[test]
fn each_package_has_its_reason() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("there is a manifest");
    let text = fs::read_to_string(root().join("CONTRIBUTING.md")).expect("there is a guide");
    let packages = manifest
        .lines()
        .skip_while(|line| *line != "[dependencies]")
        .take_while(|line| !line.starts_with("[profile"))
        .filter_map(|line| line.split_once(" = ").map(|(name, _)| name));
    for package in packages {
        assert!(
            text.contains(&format!("| {package} |")),
            "CONTRIBUTING.md does not say why {package} is needed"
        );
    }
}
