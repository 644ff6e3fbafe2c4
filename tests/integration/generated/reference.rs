//! Renders the pages as Markdown, for `docs/reference`.

use clap::{Arg, Command};

use super::source::{Block, Page, Span, common_options, is_common, spans};
use crate::manual::pages_in;

pub(super) const NOTICE: &str =
    "<!-- Generated from src/cli and man/sections by `BLESS=1 tests/run generated`. -->";

const INTRODUCTION: &str = "\
# Reference

The pages on commands have the same text as the man pages. [The manual](../README.md) has the guides.

| to look up | see |
|---|---|
| a setting of `config.toml` | [configuration file](dblock.md#configuration-file) |
| a URL and its parameters | [where the lock lives](dblock.md#where-the-lock-lives) |
| an environment variable | those that [dblock reads](dblock.md#environment), those of [a job](run.md#job-environment) and of [a hook](run.md#hooks) |
| a JSON field | [status](status.md#json), [history](history.md#json), [alert](alert.md#the-command), [doctor](doctor.md#json), [acquire](acquire.md#output), [a run's report](run.md#report), [log lines](dblock.md#messages) |
| a metric for Prometheus | [metrics](metrics.md#metrics) |
| a limit | [size limits](dblock.md#size-limits), [the guarantee's limits](dblock.md#guarantee-and-limits) |
| an exit status | [exit status](dblock.md#exit-status) |
";

/// The words in titles that keep their capitals.
const PROPER_NAMES: [&str; 4] = ["JSON", "MySQL", "PostgreSQL", "SQL"];

/// The bold words of the sources that are prose. All others are to be typed, or are printed.
const EMPHASISED: [&str; 12] = [
    "advice",
    "cannot recognise",
    "declare",
    "due time",
    "grace",
    "lease",
    "lock file",
    "period",
    "recipient",
    "store",
    "suspects",
    "time to stop",
];

/// Returns the file for a man page's name: `run.md` for `dblock-run`.
pub(super) fn file_name(page: &str) -> String {
    format!("{}.md", page.trim_start_matches("dblock-"))
}

pub(super) fn index(pages: &[Page]) -> String {
    let commands = table_of_commands(pages.iter());
    let topics = list_of_written_pages();
    format!("{NOTICE}\n\n{INTRODUCTION}\n## Commands\n\n{commands}\n\n## Topics\n\n{topics}\n")
}

/// Lists the pages of the folder that are not generated, by their titles.
fn list_of_written_pages() -> String {
    let written = pages_in("docs/reference").filter(|(_, text)| !text.starts_with(NOTICE));
    let mut items = Vec::from_iter(written.map(|(path, text)| {
        let title = text.lines().find_map(|line| line.strip_prefix("# "));
        let file = path.file_name().expect("a name").display();
        format!("- [{}]({file})", title.expect("a title"))
    }));
    items.sort();
    items.join("\n")
}

/// Unlike a man page, this has its examples before the options: most readers need no more.
pub(super) fn page(page: &Page, all: &[Page]) -> String {
    let command = &page.command;
    let (examples, details) = split_off_examples(page.blocks());

    let mut body = Vec::new();
    if command.has_subcommands() {
        let prefix = format!("{} ", page.invocation());
        let below = all.iter().filter(|it| it.invocation().starts_with(&prefix));
        body.extend(["## Commands".to_owned(), table_of_commands(below)]);
    }
    body.extend(options(command));
    body.extend(section_of_common_options(page));
    body.extend(markdown(details, page, all));

    let usage = command.clone().render_usage().to_string();
    let mut parts = vec![NOTICE.to_owned(), format!("# {}", page.invocation())];
    parts.push(description_in_help(command));
    parts.extend(markdown(page.description(), page, all));
    parts.push(format!("```text\n{usage}\n```"));
    parts.extend(markdown(examples, page, all));
    parts.extend(["## Contents".to_owned(), contents(&body)]);
    parts.extend(body);
    parts.join("\n\n") + "\n"
}

pub(super) fn description_in_help(command: &Command) -> String {
    let about = command.get_long_about().or(command.get_about());
    escaped(&about.expect("a description").to_string())
}

/// Returns the section EXAMPLES, and all others.
fn split_off_examples(blocks: Vec<Block<'_>>) -> (Vec<Block<'_>>, Vec<Block<'_>>) {
    let mut is_in_examples = false;
    blocks.into_iter().partition(|block| {
        if let Block::Title(title) = block {
            is_in_examples = *title == "EXAMPLES";
        }
        is_in_examples
    })
}

/// Returns a line with links to the index, and to each section of `body`.
fn contents(body: &[String]) -> String {
    let titles = body.iter().filter_map(|part| part.strip_prefix("## "));
    let links = Vec::from_iter(titles.map(|title| format!("[{title}](#{})", anchor(title))));
    format!("[Index](README.md) · {}", links.join(" · "))
}

fn table_of_commands<'a>(pages: impl Iterator<Item = &'a Page>) -> String {
    let mut table = "| command | what it does |\n|---|---|".to_owned();
    for page in pages {
        let about = page.command.get_about().expect("a summary").to_string();
        let (name, file) = (page.invocation(), file_name(&page.name));
        table += &format!("\n| [`{name}`]({file}) | {} |", escaped(&about));
    }
    table
}

/// Returns a command's own options, in their groups.
fn options(command: &Command) -> Vec<String> {
    let mut groups: Vec<(Option<&str>, Vec<String>)> = Vec::new();
    for own in command
        .get_arguments()
        .filter(|it| !it.is_hide_set() && !is_common(it))
    {
        let heading = own.get_help_heading();
        match groups.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, described)) => described.push(option(own)),
            None => groups.push((heading, vec![option(own)])),
        }
    }

    let mut parts = Vec::new();
    for (heading, described) in groups {
        parts.push(match heading {
            Some(heading) => format!("## Options: {}", heading.to_lowercase()),
            None if parts.is_empty() => "## Options".to_owned(),
            None => "## Other options".to_owned(),
        });
        parts.extend(described);
    }
    parts
}

/// The page of `dblock` itself describes these options, and the others link to it.
fn section_of_common_options(page: &Page) -> Vec<String> {
    let text = if page.name == "dblock" {
        let mut common = common_options();
        common.build();
        Vec::from_iter(common.get_arguments().map(option)).join("\n\n")
    } else {
        let common = page.command.get_arguments().filter(|it| is_common(it));
        let links = common
            .map(option_anchor)
            .map(|id| format!("<a id=\"{id}\"></a>[`{id}`](dblock.md#{id})"));
        Vec::from_iter(links).join(",\n")
    };

    if text.is_empty() {
        return Vec::new();
    }
    vec!["## Common options".to_owned(), text]
}

fn option_anchor(option: &Arg) -> String {
    match option.get_long() {
        Some(name) => format!("--{name}"),
        None => format!("argument-{}", option.get_id()),
    }
}

fn option(option: &Arg) -> String {
    let short = option.get_short().map(|letter| format!(", `-{letter}`"));
    let help = option.get_long_help().or(option.get_help());
    let mut parts = vec![
        format!(
            "#### <a id=\"{}\"></a>`{option}`{}",
            option_anchor(option),
            short.unwrap_or_default()
        ),
        escaped(&help.expect("a description").to_string()),
    ];
    if !option.get_action().takes_values() {
        return parts.join("\n\n");
    }

    let mut values = Vec::new();
    for value in option
        .get_possible_values()
        .iter()
        .filter(|it| !it.is_hide_set())
    {
        let help = value
            .get_help()
            .map(|help| format!(": {}", escaped(&help.to_string())));
        values.push(format!(
            "- `{}`{}",
            value.get_name(),
            help.unwrap_or_default()
        ));
    }
    if !values.is_empty() {
        parts.push(values.join("\n"));
    }
    if let [default] = option.get_default_values()
        && !option.is_hide_default_value_set()
    {
        parts.push(format!("Default: `{}`", default.display()));
    }
    parts.join("\n\n")
}

fn markdown(blocks: Vec<Block<'_>>, page: &Page, all: &[Page]) -> Vec<String> {
    let inline = |text| prose(text, page, all);
    let mut parts = Vec::new();
    let mut is_in_limits = false;
    for block in blocks {
        match block {
            Block::Title(title) => {
                parts.push(format!("## {}", in_sentence_case(title)));
                is_in_limits = title == "SIZE LIMITS";
                if is_in_limits {
                    parts.push("| what | limit |\n|---|---|".to_owned());
                }
            }
            Block::Term(term, text) if is_in_limits => {
                let table = parts.last_mut().expect("the head of the table");
                *table += &format!("\n| {} | {} |", escaped(term), inline(text));
            }
            Block::Term(term, text) => {
                parts.push(format!("- **{}**: {}", escaped(term), inline(text)));
            }
            Block::Subheading(heading) => parts.push(format!("### {}", escaped(heading))),
            Block::Code(lines) => parts.push(format!("```text\n{}\n```", lines.join("\n"))),
            Block::Text(text) => parts.push(inline(text)),
            Block::Break => {}
        }
    }
    parts
}

/// Renders a line of the sources, with links for the pages and sections that it names.
fn prose(line: &str, page: &Page, all: &[Page]) -> String {
    let mut text = String::new();
    for span in spans(line) {
        match span {
            Span::Plain(words) => text += &escaped(words),
            Span::Bold(words) => text += &bold(words, all),
        }
    }

    for other in all {
        for title in other.titles() {
            let link = format!(
                "[{}]({}#{})",
                in_sentence_case(title),
                file_name(&other.name),
                anchor(title)
            );
            let place = format!(" in {}", link_to(other));
            text = text.replace(
                &format!("see {title}{place}"),
                &format!("see {link}{place}"),
            );
        }
    }
    for title in page.titles() {
        let link = format!("[{}](#{})", in_sentence_case(title), anchor(title));
        for verb in ["see", "See", "under"] {
            text = text.replace(&format!("{verb} {title}"), &format!("{verb} {link}"));
        }
    }
    text
}

fn bold(words: &str, all: &[Page]) -> String {
    if let Some(page) = all
        .iter()
        .find(|it| words.strip_suffix("(1)") == Some(&it.name))
    {
        link_to(page)
    } else if let Some(guide) = words.strip_prefix("/usr/share/doc/dblock/docs/") {
        match guide.strip_prefix("reference/") {
            Some(neighbour) => format!("[{neighbour}]({neighbour})"),
            None => format!("[{guide}](../{guide})"),
        }
    } else if EMPHASISED.contains(&words) {
        format!("*{words}*")
    } else {
        assert!(!words.contains('`'), "{words}");
        format!("`{words}`")
    }
}

fn link_to(page: &Page) -> String {
    format!("[`{}`]({})", page.invocation(), file_name(&page.name))
}

fn in_sentence_case(title: &str) -> String {
    let words = title.split(' ').map(|word| {
        let name = PROPER_NAMES
            .into_iter()
            .find(|it| it.eq_ignore_ascii_case(word));
        name.map_or_else(|| word.to_lowercase(), str::to_owned)
    });
    let mut text = Vec::from_iter(words).join(" ");
    text[..1].make_ascii_uppercase();
    text
}

/// Returns the anchor of a heading, as GitHub derives it.
pub(crate) fn anchor(heading: &str) -> String {
    let mut words = heading.to_lowercase();
    words.retain(|letter| letter.is_alphanumeric() || "-_ ".contains(letter));
    words.replace(' ', "-")
}

/// Keeps a text from being read as markup or, on GitHub, as a formula.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        // Within a word, an underscore begins no emphasis.
        let may_begin_emphasis = letter == '_' && !escaped.ends_with(char::is_alphanumeric);
        if may_begin_emphasis || r"\`*[]<>|$~&#".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

#[test]
fn what_looks_like_markup_stays_text() {
    assert_eq!(
        escaped("'0 * * * *' <KEY> a|b $A_B $$ _x_"),
        r"'0 \* \* \* \*' \<KEY\> a\|b \$A_B \$\$ \_x_"
    );
}
