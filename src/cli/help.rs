//! Additions to clap's help: examples, groups of commands, the two layers of `run`'s help, and
//! the `connection` topic.

use clap::{Arg, Args as _, Command};

use super::StoreArgs;

const RUN_PAGE: &str = include_str!("../../man/sections/run.txt");

/// The exit statuses of each command, here and in the man pages.
const STATUSES: &str = include_str!("../../man/sections/statuses.txt");

/// The paragraph below the table of exit statuses, here and in the man pages.
const OTHER_STATUSES: &str = include_str!("../../man/sections/other-statuses.txt");

/// The man page source of each command. Its EXAMPLES section also appears in the help.
const EXAMPLES: &[(&str, &str)] = &[
    ("run", RUN_PAGE),
    ("acquire", include_str!("../../man/sections/acquire.txt")),
    ("renew", include_str!("../../man/sections/acquire.txt")),
    ("release", include_str!("../../man/sections/acquire.txt")),
    ("check", include_str!("../../man/sections/check.txt")),
    ("status", include_str!("../../man/sections/status.txt")),
    ("history", include_str!("../../man/sections/history.txt")),
    ("hosts", include_str!("../../man/sections/hosts.txt")),
    ("crontab", include_str!("../../man/sections/crontab.txt")),
    ("alert", include_str!("../../man/sections/alert.txt")),
    ("metrics", include_str!("../../man/sections/metrics.txt")),
    (
        "force-release",
        include_str!("../../man/sections/force-release.txt"),
    ),
    ("block", include_str!("../../man/sections/block.txt")),
    ("unblock", include_str!("../../man/sections/block.txt")),
    ("rerun", include_str!("../../man/sections/rerun.txt")),
    ("resolve", include_str!("../../man/sections/resolve.txt")),
    ("retire", include_str!("../../man/sections/retire.txt")),
    ("gc", include_str!("../../man/sections/gc.txt")),
    ("init", include_str!("../../man/sections/init.txt")),
    ("doctor", include_str!("../../man/sections/doctor.txt")),
];

/// The commands, by who uses them.
const GROUPS: &[(&str, &[&str])] = &[
    ("For cron and CI jobs", &["run", "crontab"]),
    ("For scripts", &["acquire", "renew", "release", "check"]),
    (
        "For operators",
        &[
            "status",
            "history",
            "hosts",
            "rerun",
            "force-release",
            "block",
            "unblock",
            "resolve",
            "retire",
        ],
    ),
    ("For monitoring", &["alert", "metrics"]),
    (
        "For administrators",
        &["init", "doctor", "config", "gc", "completions"],
    ),
];

/// The options that `dblock run -h` shows. With them it has to fit on a screen of 80 by 40.
const COMMON_RUN_OPTIONS: &str =
    "key every ttl wait tries at-most-once timeout on-failure keep-output";

/// The options of `dblock run --help`, by what the reader wants. The others follow under the headings
/// that they have in the man page.
const RUN_OPTION_GROUPS: &[(&str, &str)] = &[
    ("The lock", "key ttl wait no-wait busy-exit"),
    (
        "Run on a schedule",
        "every after tries at-most-once grace prefer trigger",
    ),
    ("Run all the time", "service"),
    ("Run once, or in order", "once once-per at-least order"),
    ("Several holders", "slots slot-by shared reentrant"),
    (
        "Stop the job",
        "timeout kill-after kill-mode leftovers lock-delay",
    ),
    (
        "The job's result and output",
        "success-exit keep-output output-on-failure report",
    ),
    ("Hooks", "on-success on-failure on-busy on-lost"),
    ("Other", "note wake pass-credentials help"),
];

/// The number of lines of its examples that `dblock run -h` shows, with the heading.
const SHORT_EXAMPLE_LINES: usize = 7;

/// The width of the lists that are laid out here. clap wraps its own to fit the terminal.
const LIST_WIDTH: usize = 80;

/// Examples come first: most people need no more.
const TEMPLATE: &str = "\
{about-with-newline}
{before-help}{usage-heading} {usage}

{all-args}{after-help}";

const CONNECTION: &str = "Connection: --url URL or --local; for more, see 'dblock help connection'";

/// Returns the output of `dblock` without arguments.
#[must_use]
pub(crate) fn first_steps() -> String {
    format!(
        "dblock runs a job on one host at a time.\n\n{FIRST_STEPS}\n\n\
         Add --local to try it without a server. 'dblock --help' lists all commands.\n"
    )
}

const FIRST_STEPS: &str = "  \
  dblock run --key report -- ./report.sh   run a job, unless it is running
  dblock crontab --install                 convert your crontab, on each host
  dblock status                            show the jobs and their problems
  dblock alert                             report new problems, for cron to mail

  A converted crontab entry, after its time fields:
  dblock run --every '0 2 * * *' --key report --keep-output -- /opt/report.sh

  A worker that should always be running on one host:
  dblock run --service --key worker --ttl 2m -- /opt/worker";

/// Returns whether an option belongs to the topic `connection`.
pub(crate) fn is_connection_option(option: &Arg) -> bool {
    matches!(option.get_help_heading(), Some("Store" | "MySQL" | "TLS"))
}

/// Adds what only the help shows: examples, groups of commands, and one line in place of the
/// connection options. Man pages and completions are made from the plain definition.
#[must_use]
pub(crate) fn with_help(mut command: Command) -> Command {
    command.build();
    for (name, page) in EXAMPLES {
        command = command.mut_subcommand(*name, |sub| {
            let sub = sub.help_template(TEMPLATE);
            if *name == "run" {
                with_short_and_long_help(sub)
            } else {
                with_examples(sub, page)
            }
        });
    }

    let body = format!("{}Options:\n{{options}}", grouped_commands(&command));
    command
        .help_template(TEMPLATE.replace("{all-args}", &body))
        .before_help(FIRST_STEPS)
        .after_help("'dblock help COMMAND' describes a command.")
}

/// Adds the examples of a man page, and one line in place of the connection options.
fn with_examples(command: Command, page: &str) -> Command {
    let connects = command.get_arguments().any(is_connection_option);
    let command = command
        .mut_args(|arg| {
            let is_hidden = is_connection_option(&arg);
            arg.hide_short_help(is_hidden).hide_long_help(is_hidden)
        })
        .before_help(example_lines(page).join("\n"));
    if connects {
        command.after_help(CONNECTION)
    } else {
        command
    }
}

/// Makes `-h` show the common options of `run`, and `--help` everything that a job relies on. The
/// lists are laid out here, because clap's long form takes four lines or more for each option.
fn with_short_and_long_help(run: Command) -> Command {
    // clap's own text refers to `--help`, which is the only place that lists this option.
    let run = run.mut_args(|option| match option.get_long() {
        Some("help") => option.help("Print this help; -h prints a summary"),
        _ => option,
    });
    let examples = example_lines(RUN_PAGE);
    let short_help = format!(
        "{}{CONNECTION}\nFor all options, job variables and exit statuses, see 'dblock run --help'",
        option_list("Options", &options_named(&run, COMMON_RUN_OPTIONS)),
    );
    let long_help = format!(
        "{}Variables passed to the job:\n\
         {}\n\
         Exit status:\n\
         {}\n\
         {OTHER_STATUSES}\n\
         For more about the options, hooks and signals, see 'man dblock-run'",
        grouped_options(&run),
        job_variables_help(),
        run_statuses_help(),
    );

    run.help_template(TEMPLATE.replace("\n\n{all-args}", ""))
        .before_help(examples[..SHORT_EXAMPLE_LINES].join("\n"))
        .before_long_help(examples.join("\n"))
        .after_help(short_help)
        .after_long_help(long_help)
}

fn grouped_options(run: &Command) -> String {
    let mut groups = Vec::new();
    for (title, names) in RUN_OPTION_GROUPS {
        groups.push((*title, options_named(run, names)));
    }

    for option in run.get_arguments() {
        let is_listed = groups.iter().any(|(_, options)| options.contains(&option));
        if is_listed || option.is_positional() {
            continue;
        }
        let heading = option.get_help_heading().unwrap_or_default();
        match groups.iter_mut().find(|(title, _)| *title == heading) {
            Some((_, options)) => options.push(option),
            None => groups.push((heading, vec![option])),
        }
    }

    groups
        .iter()
        .map(|(title, options)| option_list(title, options))
        .collect()
}

/// Returns the options with these long names, which have spaces between them.
fn options_named<'a>(command: &'a Command, names: &str) -> Vec<&'a Arg> {
    names
        .split(' ')
        .filter_map(|name| {
            command
                .get_arguments()
                .find(|option| option.get_long() == Some(name))
        })
        .collect()
}

fn option_list(title: &str, options: &[&Arg]) -> String {
    let terms: Vec<_> = options
        .iter()
        .map(|option| match option.get_short() {
            Some(c) => format!("-{c}, {option}"),
            None => format!("    {option}"),
        })
        .collect();
    let width = terms.iter().map(String::len).max().unwrap_or(0);

    let mut list = format!("{title}:\n");
    for (term, option) in terms.iter().zip(options) {
        list += &format_list_entry(term, width, &option_summary(option));
    }
    list + "\n"
}

/// Returns the first paragraph of an option's help, with its values and its default.
fn option_summary(option: &Arg) -> String {
    let mut text = option
        .get_help()
        .map(ToString::to_string)
        .unwrap_or_default();
    if !option.get_action().takes_values() {
        return text;
    }

    let mut values = option.get_possible_values();
    values.retain(|value| !value.is_hide_set());
    if !values.is_empty() {
        let names: Vec<_> = values.iter().map(|value| value.get_name()).collect();
        text += &format!(" [{}]", names.join(", "));
    }
    if let [default] = option.get_default_values() {
        text += &format!(" [default: {}]", default.display());
    }
    text
}

fn grouped_commands(dblock: &Command) -> String {
    let width = dblock
        .get_subcommands()
        .map(|command| command.get_name().len())
        .max()
        .unwrap_or(0);

    let mut list = String::new();
    for (title, names) in GROUPS {
        list += &format!("{title}:\n");
        for command in names.iter().filter_map(|name| dblock.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string);
            list += &format_list_entry(command.get_name(), width, &about.unwrap_or_default());
        }
        list += "\n";
    }
    list
}

fn job_variables_help() -> String {
    let variables: Vec<_> = man_section_lines(RUN_PAGE, "JOB ENVIRONMENT")
        .filter_map(|line| line.split_once(":: "))
        .collect();
    let width = variables
        .iter()
        .map(|(name, _)| name.len())
        .max()
        .unwrap_or(0);

    let mut list = String::new();
    for (name, text) in variables {
        // In a man page's source, asterisks mark bold text.
        list += &format_list_entry(name, width, &text.replace('*', ""));
    }
    list
}

fn run_statuses_help() -> String {
    man_section_lines(STATUSES, "run")
        .filter_map(|line| line.split_once(":: "))
        .map(|(code, meaning)| format_list_entry(code, "255".len(), meaning))
        .collect()
}

/// Returns an entry of a list: a term padded to `width`, and its text wrapped beside it.
fn format_list_entry(term: &str, width: usize, text: &str) -> String {
    let mut lines = String::new();
    let mut line = format!("  {term:width$} ");
    let indent = line.len();
    for word in text.split_whitespace() {
        if line.len() + 1 + word.len() > LIST_WIDTH {
            lines.extend([&line, "\n"]);
            line = " ".repeat(indent);
        }
        line.extend([" ", word]);
    }
    lines + &line + "\n"
}

/// Returns the lines of a section of a man page, as it is written in `man/sections`.
fn man_section_lines<'a>(page: &'a str, title: &'a str) -> impl Iterator<Item = &'a str> {
    page.lines()
        .skip_while(move |line| line.strip_prefix("# ") != Some(title))
        .skip(1)
        .take_while(|line| !line.starts_with("# "))
}

/// Returns the lines of a man page's examples, with a heading.
fn example_lines(page: &str) -> Vec<String> {
    let mut lines = vec!["Examples:".to_owned()];
    for line in man_section_lines(page, "EXAMPLES") {
        match line.strip_prefix("$ ") {
            Some(code) => lines.push(format!("    {code}")),
            None => lines.push(format!("  {line}")),
        }
    }
    lines
}

/// Returns the text of `dblock help connection`.
#[must_use]
pub(crate) fn connection() -> String {
    let mut topic = StoreArgs::augment_args(Command::new("connection"))
        .about(
            "Options for all commands that use locks. The store can also be set with DBLOCK_URL \
             or a configuration file; see dblock(1).",
        )
        .max_term_width(100)
        .disable_help_flag(true)
        .help_template("{about-with-newline}\n{all-args}\n");
    topic.render_help().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns what a command line prints on a terminal of 80 columns.
    fn help(line: &str) -> String {
        let dblock = with_help(crate::cli::command().term_width(80));
        let help = dblock.try_get_matches_from(line.split(' '));
        help.expect_err("help ends the parsing").to_string()
    }

    /// Returns whether the help has an entry for an option, and not only a mention.
    fn lists(help: &str, option: &str) -> bool {
        let mut starts = help.lines().filter_map(|line| line.get(6..));
        starts.any(|line| line.split(' ').next() == Some(&format!("--{option}")))
    }

    #[test]
    fn short_help_of_run_fits_on_one_screen() {
        let help = help("dblock run -h");
        // The prompt takes the fortieth line.
        assert!(help.lines().count() < 40, "{help}");
        assert!(help.lines().all(|line| line.len() <= 80), "{help}");
        for option in COMMON_RUN_OPTIONS.split(' ') {
            assert!(lists(&help, option), "--{option}: {help}");
        }
        assert!(help.contains("/opt/worker\n\nUsage:"), "{help}");
    }

    #[test]
    fn long_help_of_run_has_all_options_variables_and_statuses() {
        let long = help("dblock run --help");
        assert_eq!(long, help("dblock help run"));
        let dblock = crate::cli::command();
        let run = dblock.find_subcommand("run").expect("a command");
        for option in run.get_arguments().filter_map(Arg::get_long) {
            assert!(lists(&long, option), "--{option}: {long}");
        }
        let variables = include_str!("../../tests/integration/surface/variables.txt").lines();
        let variables = variables.filter_map(|line| line.strip_prefix("job: "));
        for term in variables.chain(["DBLOCK_TOKEN", "75", "76", "79", "124"]) {
            assert!(long.contains(&format!("\n  {term} ")), "{term}: {long}");
        }
        assert!(!long.contains("status --check"), "{long}");
        assert!(!long.contains("see more with"), "{long}");
    }

    #[test]
    fn each_option_of_the_lock_and_the_job_has_a_group_and_the_schedule_comes_early() {
        let long = help("dblock run --help");

        assert!(
            !long.contains("\nLock:") && !long.contains("\nJob:"),
            "{long}"
        );
        let beginning = Vec::from_iter(long.lines().take(30)).join("\n");
        assert!(lists(&beginning, "every"), "{long}");
    }

    #[test]
    fn main_help_lists_each_command_once() {
        for help in ["dblock -h", "dblock --help"].map(help) {
            for command in crate::cli::command().get_subcommands() {
                let entries = help.matches(&format!("\n  {command}  ")).count();
                assert_eq!(entries, 1, "{command}: {help}");
            }
        }
    }

    #[test]
    fn every_option_is_in_the_help_of_its_command_or_in_the_connection_topic() {
        let topic = connection();
        for command in with_help(crate::cli::command()).get_subcommands_mut() {
            let help = command.render_long_help().to_string() + &topic;
            let options = command
                .get_arguments()
                .filter(|option| !option.is_hide_set());
            for name in options.filter_map(Arg::get_long) {
                let name = format!("--{name}");
                assert!(help.contains(&name), "{command} {name}");
            }
        }
    }

    #[test]
    fn each_command_with_a_connection_has_examples() {
        let mut all = crate::cli::command();
        all.build();
        for command in all.get_subcommands() {
            let connects = command.get_arguments().any(|arg| arg.get_id() == "url");
            let text = EXAMPLES
                .iter()
                .find(|(name, _)| *name == command.get_name());
            let shown = text.map(|(_, text)| example_lines(text).join("\n"));
            let shown = shown.unwrap_or_default();
            let needs_examples = connects || command.get_name() == "rerun";
            assert_eq!(
                shown.contains("\n    "),
                needs_examples,
                "{command}: {shown}"
            );
        }
    }
}
