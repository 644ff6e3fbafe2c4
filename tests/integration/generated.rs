//! The committed man pages, completions and tables match the code. `BLESS=1 tests/run generated`
//! regenerates them.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Arg, Args as _, Command};
use clap_complete::Shell;
use clap_mangen::Man;
use roff::{Inline, Roff, bold, italic, roman};

use dblock::cli::StoreArgs;
use dblock::exit::TABLE;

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

/// Every command that has a page, with the page's name.
fn pages() -> Vec<(String, Command)> {
    let mut whole = dblock::cli::command().disable_help_subcommand(true);
    whole.build();
    let mut pages = vec![("dblock".to_owned(), whole.clone())];
    for sub in whole.get_subcommands() {
        let name = format!("dblock-{}", sub.get_name());
        pages.push((name.clone(), sub.clone()));
        for below in sub.get_subcommands() {
            pages.push((format!("{name}-{}", below.get_name()), below.clone()));
        }
    }
    pages
}

/// The options of every command that has a store. Only the page of `dblock` itself describes them.
fn common_options() -> Command {
    StoreArgs::augment_args(Command::new("dblock").disable_help_flag(true))
        .mut_args(|option| option.help_heading("Common options"))
}

fn is_common(option: &Arg) -> bool {
    common_options()
        .get_arguments()
        .any(|it| it.get_id() == option.get_id() && it.get_help() == option.get_help())
}

fn page(name: &str, command: Command) -> String {
    let has_commands = command.has_subcommands();
    let has_common_options = command.get_arguments().any(is_common);
    let command = command.mut_args(|option| {
        let is_hidden = option.is_hide_set() || is_common(&option);
        option.hide(is_hidden)
    });
    let man = Man::new(command)
        .title(name.to_uppercase())
        .source(concat!("dblock ", env!("CARGO_PKG_VERSION")))
        .manual("dblock");
    let mut text = Vec::new();
    man.render_title(&mut text).expect("renders");
    // Hyphenation would split URLs and options, and justification would scatter them.
    text.extend(b".nh\n.ad l\n");
    man.render_name_section(&mut text).expect("renders");
    man.render_synopsis_section(&mut text).expect("renders");
    man.render_description_section(&mut text).expect("renders");
    if has_commands {
        man.render_subcommands_section(&mut text).expect("renders");
    }
    man.render_options_section(&mut text).expect("renders");
    if name == "dblock" {
        let common = Man::new(common_options());
        common.render_options_section(&mut text).expect("renders");
    }
    let mut text = String::from_utf8(text).expect("roff is text");

    let sections = root()
        .join("man/sections")
        .join(name.trim_start_matches("dblock-"))
        .with_extension("txt");
    let mut roff = Roff::new();
    if has_common_options {
        let pointer = include_str!("../../man/sections/common-options.txt");
        extra_sections(&mut roff, pointer);
    }
    exit_status(&mut roff, name);
    extra_sections(&mut roff, &fs::read_to_string(sections).unwrap_or_default());
    see_also(&mut roff, name);
    text.push_str(&roff.render());
    // The renderer explains its quoting in each part; once is enough.
    let prologue = ".ie \\n(.g .ds Aq \\(aq\n.el .ds Aq '\n";
    let mut parts = text.split(prologue);
    let first = parts.next().unwrap_or_default().to_owned();
    first + prologue + &parts.collect::<String>()
}

/// Returns the statuses under a heading of `statuses.txt`.
fn statuses_under(heading: &str) -> BTreeMap<u8, &'static str> {
    let rows = include_str!("../../man/sections/statuses.txt")
        .lines()
        .skip_while(|line| line.strip_prefix("# ") != Some(heading))
        .skip(1)
        .map_while(|line| line.split_once(":: "))
        .map(|(code, meaning)| (code.parse().expect("a status"), meaning));
    let rows = BTreeMap::from_iter(rows);
    assert!(!rows.is_empty(), "statuses.txt lacks {heading:?}");
    rows
}

/// Returns the statuses that a page lists. Only that of `dblock` itself has them all.
fn statuses_of(page: &str) -> BTreeMap<u8, &'static str> {
    let Some(command) = page.strip_prefix("dblock-") else {
        return TABLE.iter().map(|row| (row.code, row.meaning)).collect();
    };
    let command = command.trim_end_matches("-show");
    let mut rows = statuses_under("every command");
    if !["completions", "config", "doctor"].contains(&command) {
        rows.extend(statuses_under("every command that uses the store"));
    }
    rows.extend(statuses_under(command));
    rows
}

fn exit_status(roff: &mut Roff, page: &str) {
    roff.control("SH", ["EXIT STATUS"]);
    for (code, meaning) in statuses_of(page) {
        roff.control("TP", []);
        roff.text([bold(code.to_string())]);
        roff.text([roman(meaning)]);
    }
    if ["dblock", "dblock-run"].contains(&page) {
        roff.control("PP", []);
        let others = include_str!("../../man/sections/other-statuses.txt");
        roff.text([roman(others.trim_end())]);
    }
}

/// Renders the hand-written sections of a page: `# TITLE`, `term:: text`, `$ code`, and paragraphs
/// with `*bold*` words.
fn extra_sections(roff: &mut Roff, source: &str) {
    let mut code = false;
    for line in source.lines() {
        if code && !line.starts_with("$ ") {
            roff.control("EE", []);
            roff.control("RE", []);
            code = false;
        }
        if let Some(title) = line.strip_prefix("# ") {
            roff.control("SH", [title]);
        } else if let Some(text) = line.strip_prefix("$ ") {
            if !code {
                roff.control("PP", []);
                roff.control("RS", ["4"]);
                roff.control("EX", []);
                code = true;
            }
            roff.text([roman(text)]);
        } else if let Some((term, text)) = line.split_once(":: ") {
            roff.control("TP", []);
            roff.text([bold(term)]);
            roff.text(inlines(text));
        } else if line.is_empty() {
            roff.control("PP", []);
        } else {
            roff.text(inlines(line));
        }
    }
    if code {
        roff.control("EE", []);
        roff.control("RE", []);
    }
}

fn inlines(text: &str) -> Vec<Inline> {
    text.split('*')
        .enumerate()
        .map(|(number, part)| {
            if number % 2 == 1 {
                bold(part)
            } else {
                roman(part)
            }
        })
        .collect()
}

fn see_also(roff: &mut Roff, name: &str) {
    roff.control("SH", ["SEE ALSO"]);
    let mut inlines = Vec::new();
    for (other, _) in pages() {
        if other != name {
            if !inlines.is_empty() {
                inlines.push(roman(", "));
            }
            inlines.push(italic(other));
            inlines.push(roman("(1)"));
        }
    }
    roff.text(inlines);
}

#[test]
fn man_pages() {
    let mut wanted = Vec::new();
    for (name, command) in pages() {
        let path = root().join("man").join(&name).with_extension("1");
        check(&path, &page(&name, command));
        wanted.push(path);
    }
    let there = fs::read_dir(root().join("man")).expect("the folder is there");
    let mut there: Vec<PathBuf> = there
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.is_file())
        .collect();
    there.sort();
    wanted.sort();
    assert_eq!(there, wanted, "man holds the pages and nothing else");
}

#[test]
fn the_commands_together_have_each_exit_status_and_no_other() {
    let pages = pages().into_iter().filter(|(name, _)| name != "dblock");
    let listed = pages.flat_map(|(name, _)| statuses_of(&name).into_keys());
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
        let text = dblock::cli::completions(shell);
        check(&root().join("completions").join(file), &text);
    }
}

#[test]
fn the_table_of_exit_statuses_in_the_documentation() {
    let page = root().join("docs/guarantee.md");
    let page = fs::read_to_string(page).expect("there is such a page");
    for row in TABLE {
        let line = format!("| {} | {} |", row.code, row.meaning);
        assert!(
            page.contains(&line),
            "docs/guarantee.md lacks the line\n{line}"
        );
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
