//! The one source of the man pages and the reference: the command line's definition, and the
//! sections in `man/sections`.

use std::collections::BTreeMap;
use std::fs;

use clap::{Arg, Args as _, Command};

use super::root;
use dblock::internal::cli::StoreArgs;
use dblock::internal::exit::TABLE;

pub(super) struct Page {
    /// The name of the man page, such as `dblock-config-show`.
    pub name: String,
    pub command: Command,
    /// Paragraphs that continue the help's description, in the markup that [`blocks`] reads.
    description: String,
    /// What follows the options in the man page, in the same markup.
    sections: String,
}

impl Page {
    fn new(name: String, command: &Command) -> Self {
        let mut sections = "# EXIT STATUS\n".to_owned();
        for (code, meaning) in statuses_of(&name) {
            sections += &format!("{code}:: {meaning}\n");
        }
        if ["dblock", "dblock-run"].contains(&&*name) {
            sections += concat!(
                "\n",
                include_str!("../../../man/sections/other-statuses.txt")
            );
        }

        let file = format!("man/sections/{}.txt", name.trim_start_matches("dblock-"));
        let source = fs::read_to_string(root().join(file)).unwrap_or_default();
        let (description, others) = split_off_description(&source);
        sections += others;

        Self {
            name,
            command: command.clone(),
            description: description.to_owned(),
            sections,
        }
    }

    /// Returns the words that start the command, such as `dblock config show`.
    pub(super) fn invocation(&self) -> &str {
        self.command.get_bin_name().unwrap_or("dblock")
    }

    pub(super) fn description(&self) -> Vec<Block<'_>> {
        blocks(&self.description)
    }

    pub(super) fn blocks(&self) -> Vec<Block<'_>> {
        blocks(&self.sections)
    }

    pub(super) fn titles(&self) -> impl Iterator<Item = &str> {
        self.sections
            .lines()
            .filter_map(|line| line.strip_prefix("# "))
    }
}

/// Returns the text of a leading DESCRIPTION section, and the sections after it.
fn split_off_description(source: &str) -> (&str, &str) {
    let Some(text) = source.strip_prefix("# DESCRIPTION\n") else {
        return ("", source);
    };
    text.split_at(text.find("\n# ").map_or(text.len(), |end| end + 1))
}

/// Returns a page for dblock, and one for each command.
pub(super) fn pages() -> Vec<Page> {
    let mut whole = dblock::internal::cli::command().disable_help_subcommand(true);
    whole.build();

    let mut pages = vec![Page::new("dblock".to_owned(), &whole)];
    for sub in whole.get_subcommands() {
        let name = format!("dblock-{}", sub.get_name());
        pages.push(Page::new(name.clone(), sub));
        for below in sub.get_subcommands() {
            pages.push(Page::new(format!("{name}-{}", below.get_name()), below));
        }
    }
    pages
}

/// The options of every command that has a store. Only the page of `dblock` itself describes them.
pub(super) fn common_options() -> Command {
    StoreArgs::augment_args(Command::new("dblock").disable_help_flag(true))
        .mut_args(|option| option.help_heading("Common options"))
}

pub(super) fn is_common(option: &Arg) -> bool {
    common_options()
        .get_arguments()
        .any(|it| it.get_id() == option.get_id() && it.get_help() == option.get_help())
}

/// Returns the statuses under a heading of `statuses.txt`.
fn statuses_under(heading: &str) -> BTreeMap<u8, &'static str> {
    let rows = include_str!("../../../man/sections/statuses.txt")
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
pub(super) fn statuses_of(page: &str) -> BTreeMap<u8, &'static str> {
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

/// Returns the statuses of a command that have no meaning of their own there.
pub(super) fn shared_statuses_of(page: &str) -> Vec<String> {
    let Some(command) = page.strip_prefix("dblock-") else {
        return Vec::new();
    };
    let own = statuses_under(command.trim_end_matches("-show"));
    let all = statuses_of(page).into_keys();
    let shared = all.filter(|code| !own.contains_key(code));
    shared.map(|code| code.to_string()).collect()
}

pub(super) enum Block<'a> {
    /// `# TITLE`
    Title(&'a str),
    /// `## Subheading`
    Subheading(&'a str),
    /// Lines that begin with `$ `.
    Code(Vec<&'a str>),
    /// `term:: text`
    Term(&'a str, &'a str),
    /// An empty line.
    Break,
    Text(&'a str),
}

pub(super) fn blocks(source: &str) -> Vec<Block<'_>> {
    let mut blocks = Vec::new();
    for line in source.lines() {
        if let Some(title) = line.strip_prefix("# ") {
            blocks.push(Block::Title(title));
        } else if let Some(heading) = line.strip_prefix("## ") {
            blocks.push(Block::Subheading(heading));
        } else if let Some(code) = line.strip_prefix("$ ") {
            match blocks.last_mut() {
                Some(Block::Code(lines)) => lines.push(code),
                _ => blocks.push(Block::Code(vec![code])),
            }
        } else if let Some((term, text)) = line.split_once(":: ") {
            blocks.push(Block::Term(term, text));
        } else if line.is_empty() {
            blocks.push(Block::Break);
        } else {
            blocks.push(Block::Text(line));
        }
    }
    blocks
}

pub(super) enum Span<'a> {
    Plain(&'a str),
    /// `*words*`
    Bold(&'a str),
}

pub(super) fn spans(text: &str) -> impl Iterator<Item = Span<'_>> {
    let kinds = [Span::Plain, Span::Bold].into_iter().cycle();
    text.split('*').zip(kinds).map(|(part, kind)| kind(part))
}
