//! Renders the pages as Markdown, for `docs/reference`.

use clap::{Arg, Command};

use super::source::{Block, Page, Span, common_options, is_common, shared_statuses_of, spans};
use super::topics::{TOPICS, Topic, topics_of};
use crate::manual::pages_in;

pub(super) const NOTICE: &str =
    "<!-- Generated from src/cli and man/sections by `BLESS=1 tests/run generated`. -->";

const INTRODUCTION: &str = "\
# Reference

The pages on commands have the same text as the man pages. [The manual](../README.md) has the guides.

| to look up | see |
|---|---|
| a setting of `config.toml` | [configuration file](dblock.md#configuration-file) |
| a URL and its parameters | [where the lock lives](connections.md#where-the-lock-lives) |
| an environment variable | those that [dblock reads](dblock.md#environment), those of [a job](run.md#job-environment) and of [a hook](run.md#hooks) |
| a JSON field | [status](status.md#json), [history](history.md#json), [alert](alert.md#the-command), [doctor](doctor.md#json), [acquire](acquire.md#output), [a run's report](run.md#report), [log lines](dblock.md#messages) |
| a metric for Prometheus | [metrics](metrics.md#metrics) |
| a limit | [size limits](dblock.md#size-limits), [the guarantee's limits](dblock.md#guarantee-and-limits) |
| an exit status | [exit status](dblock.md#exit-status) |
";

/// A shorter page needs no list of its sections.
const MOST_WORDS_WITHOUT_CONTENTS: usize = 2000;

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

/// Returns the file that has a section of a man page.
fn file_with(title: &str, page: &Page) -> String {
    let topic = topics_of(&page.name).find(|it| it.sections.contains(&title));
    topic.map_or_else(|| file_name(&page.name), |it| it.file.to_owned())
}

pub(super) fn index(pages: &[Page]) -> String {
    let commands = table_of_commands(pages.iter());
    let mut topics = Vec::from_iter(
        TOPICS
            .iter()
            .map(link_to_topic)
            .chain(links_to_written_pages()),
    );
    topics.sort();
    let topics = topics.join("\n- ");
    format!("{NOTICE}\n\n{INTRODUCTION}\n## Commands\n\n{commands}\n\n## Topics\n\n- {topics}\n")
}

fn link_to_topic(topic: &Topic) -> String {
    format!("[{}]({})", topic.title, topic.file)
}

/// Returns links to the pages of the folder that are not generated.
fn links_to_written_pages() -> impl Iterator<Item = String> {
    let written = pages_in("docs/reference").filter(|(_, text)| !text.starts_with(NOTICE));
    written.map(|(path, text)| {
        let title = text.lines().find_map(|line| line.strip_prefix("# "));
        let file = path.file_name().expect("a name").display();
        format!("[{}]({file})", title.expect("a title"))
    })
}

/// Unlike a man page, this has its examples before the options: most readers need no more.
pub(super) fn page(page: &Page, all: &[Page]) -> String {
    let (command, file) = (&page.command, file_name(&page.name));
    let render = |blocks| markdown(blocks, &file, page, all);

    let mut body = Vec::new();
    if page.name == "dblock" {
        body.push("[The index](README.md#commands) lists the commands.".to_owned());
    } else if command.has_subcommands() {
        let prefix = format!("{} ", page.invocation());
        let below = all.iter().filter(|it| it.invocation().starts_with(&prefix));
        body.extend(["## Commands".to_owned(), table_of_commands(below)]);
    }
    body.extend(options(command));
    body.extend(section_of_common_options(page));
    body.extend(render(own_statuses(page)));
    body.extend(pointer_to_shared_statuses(page));
    body.extend(render(sections(page, |title| {
        !["EXAMPLES", "EXIT STATUS"].contains(&title) && file_with(title, page) == file
    })));

    let usage = command.clone().render_usage().to_string();
    let mut parts = vec![NOTICE.to_owned(), format!("# {}", page.invocation())];
    parts.push(description_in_help(command));
    parts.extend(render(page.description()));
    parts.push(format!("```text\n{usage}\n```"));
    parts.extend(render(sections(page, |title| title == "EXAMPLES")));
    parts.push(navigation(&body));
    let topics = Vec::from_iter(topics_of(&page.name).map(link_to_topic));
    if !topics.is_empty() {
        parts.push(format!("On pages of their own: {}", topics.join(" · ")));
    }
    parts.extend(body);
    parts.join("\n\n") + "\n"
}

pub(super) fn topic(topic: &Topic, all: &[Page]) -> String {
    let page = all.iter().find(|it| it.name == topic.man_page);
    let page = page.expect("the topic's man page");
    for title in topic.sections {
        assert!(page.titles().any(|it| it == *title), "no section {title}");
    }

    let blocks = sections(page, |title| topic.sections.contains(&title));
    let body = markdown(blocks, topic.file, page, all);
    let mut parts = vec![NOTICE.to_owned(), format!("# {}", topic.title)];
    parts.push(format!("{} · {}", link_to(page), navigation(&body)));
    parts.extend(body);
    parts.join("\n\n") + "\n"
}

pub(super) fn description_in_help(command: &Command) -> String {
    let about = command.get_long_about().or(command.get_about());
    escaped(&about.expect("a description").to_string())
}

/// Returns the sections of a man page whose titles are wanted.
fn sections(page: &Page, is_wanted: impl Fn(&str) -> bool) -> Vec<Block<'_>> {
    let mut blocks = page.blocks();
    let mut is_inside = false;
    blocks.retain(|block| {
        if let Block::Title(title) = block {
            is_inside = is_wanted(title);
        }
        is_inside
    });
    blocks
}

/// Returns the section EXIT STATUS, without the statuses that mean the same for every command.
fn own_statuses(page: &Page) -> Vec<Block<'_>> {
    let shared = shared_statuses_of(&page.name);
    let mut blocks = sections(page, |title| title == "EXIT STATUS");
    blocks.retain(
        |block| !matches!(block, Block::Term(code, _) if shared.iter().any(|it| it == code)),
    );
    blocks
}

fn pointer_to_shared_statuses(page: &Page) -> Option<String> {
    let codes = shared_statuses_of(&page.name).join(", ");
    (!codes.is_empty())
        .then(|| format!("- **{codes}**: [The usual errors](dblock.md#exit-status)."))
}

/// Returns a line with a link to the index and, if `body` is long, to each of its sections.
fn navigation(body: &[String]) -> String {
    let mut links = vec!["[Index](README.md)".to_owned()];
    let words = body.iter().flat_map(|part| part.split_whitespace());
    if words.count() > MOST_WORDS_WITHOUT_CONTENTS {
        let titles = body.iter().filter_map(|part| part.strip_prefix("## "));
        links.extend(titles.map(|title| format!("[{title}](#{})", anchor(title))));
    }
    links.join(" · ")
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
    // Every command has `--help`, so only the pages above the commands list it.
    let is_listed = |it: &Arg| it.get_id() != "help" || command.has_subcommands();
    for own in command
        .get_arguments()
        .filter(|it| !it.is_hide_set() && !is_common(it) && is_listed(it))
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
    if page.name == "dblock" {
        let mut common = common_options();
        common.build();
        let heading = ["## Common options".to_owned()].into_iter();
        heading.chain(common.get_arguments().map(option)).collect()
    } else if page.command.get_arguments().any(is_common) {
        vec!["See also [the common options](dblock.md#common-options).".to_owned()]
    } else {
        Vec::new()
    }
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

/// Renders blocks of the man page `page` for the reference's `file`.
fn markdown(blocks: Vec<Block<'_>>, file: &str, page: &Page, all: &[Page]) -> Vec<String> {
    let inline = |text| prose(text, file, page, all);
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
fn prose(line: &str, file: &str, page: &Page, all: &[Page]) -> String {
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
                file_with(title, other),
                anchor(title)
            );
            let place = format!(" in {}", link_to(other));
            text = text.replace(&format!("see {title}{place}"), &format!("see {link}"));
        }
    }
    for title in page.titles() {
        let target = file_with(title, page);
        let target = if target == file { "" } else { &target };
        let link = format!("[{}]({target}#{})", in_sentence_case(title), anchor(title));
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
