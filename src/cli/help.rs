//! Additions to clap's help: examples, and the `connection` topic.

use clap::{Arg, Args as _, Command};

use super::StoreArgs;

/// The man page source of each command. Its EXAMPLES section also appears in the help.
const EXAMPLES: &[(&str, &str)] = &[
    ("run", include_str!("../../man/sections/run.txt")),
    ("acquire", include_str!("../../man/sections/acquire.txt")),
    ("renew", include_str!("../../man/sections/acquire.txt")),
    ("release", include_str!("../../man/sections/acquire.txt")),
    ("check", include_str!("../../man/sections/check.txt")),
    ("status", include_str!("../../man/sections/status.txt")),
    ("history", include_str!("../../man/sections/history.txt")),
    ("crontab", include_str!("../../man/sections/crontab.txt")),
    ("alert", include_str!("../../man/sections/alert.txt")),
    ("metrics", include_str!("../../man/sections/metrics.txt")),
    (
        "force-release",
        include_str!("../../man/sections/force-release.txt"),
    ),
    ("block", include_str!("../../man/sections/block.txt")),
    ("unblock", include_str!("../../man/sections/block.txt")),
    ("retire", include_str!("../../man/sections/retire.txt")),
    ("gc", include_str!("../../man/sections/gc.txt")),
    ("init", include_str!("../../man/sections/init.txt")),
    ("doctor", include_str!("../../man/sections/doctor.txt")),
];

/// Examples come first: most people need no more.
const TEMPLATE: &str = "\
{about-with-newline}
{before-help}{usage-heading} {usage}

{all-args}{after-help}";

const CONNECTION: &str = "Connection: --url URL or --local; for more, see 'dblock help connection'";

/// Returns the output of `dblock` without arguments.
#[must_use]
pub fn first_steps() -> String {
    format!(
        "dblock runs a job on one host at a time.\n\n{FIRST_STEPS}\n\n\
         Add --local to try it without a server. 'dblock --help' lists all commands.\n"
    )
}

const FIRST_STEPS: &str = "  \
  dblock run --key report -- ./report.sh   run a job, unless it is already running
  dblock status                            show who holds which lock
  dblock force-release report              stop a job and free its lock";

/// Returns whether an option belongs to the topic `connection`.
pub(crate) fn is_connection(option: &Arg) -> bool {
    matches!(option.get_help_heading(), Some("Store" | "MySQL" | "TLS"))
}

/// Adds examples to the help of all commands, and replaces the connection options with one
/// line. The man pages list those options, so they use the plain definition.
#[must_use]
pub fn with_help(mut command: Command) -> Command {
    command.build();
    for (name, text) in EXAMPLES {
        command = command.mut_subcommand(*name, |sub| {
            let sub = sub.mut_args(|arg| {
                let is_hidden = is_connection(&arg);
                arg.hide_short_help(is_hidden).hide_long_help(is_hidden)
            });
            sub.help_template(TEMPLATE)
                .before_help(examples(text))
                .after_help(CONNECTION)
        });
    }
    command.help_template(TEMPLATE).before_help(FIRST_STEPS)
}

/// Returns the examples of a man page, as it is written in `man/sections`.
fn examples(text: &str) -> String {
    let lines = text
        .lines()
        .skip_while(|line| *line != "# EXAMPLES")
        .skip(1);
    let lines = lines.take_while(|line| !line.starts_with("# "));
    let lines = lines.map(|line| match line.strip_prefix("$ ") {
        Some(code) => format!("\n    {code}"),
        None => format!("\n  {line}"),
    });
    "Examples:".to_owned() + &lines.collect::<String>()
}

/// Returns the text of `dblock help connection`.
#[must_use]
pub fn connection() -> String {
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

    #[test]
    fn every_option_is_in_the_help_of_its_command_or_in_the_connection_topic() {
        let topic = connection();
        for command in with_help(crate::cli::command()).get_subcommands_mut() {
            let help = command.render_long_help().to_string() + &topic;
            let options = command.get_arguments().filter(|it| !it.is_hide_set());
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
            let shown = text.map(|(_, text)| examples(text)).unwrap_or_default();
            assert_eq!(shown.contains("\n    "), connects, "{command}: {shown}");
        }
    }
}
