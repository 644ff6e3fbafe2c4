//! Advice on mistakes in the command line that clap cannot give.

use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::values::DURATION_NAMES;
use crate::durations::advice_on_months;
use crate::system::guides::guide;

/// What somebody wants who types a command of another program.
struct Intent {
    /// With spaces between them.
    words: &'static str,
    answer: &'static str,
    /// The heading in docs/tasks.md that has more.
    task: Option<&'static str>,
}

impl Intent {
    fn has_word(&self, word: &str) -> bool {
        self.words
            .split(' ')
            .any(|known| known.eq_ignore_ascii_case(word))
    }
}

const INTENTS: &[Intent] = &[
    Intent {
        words: "unlock free steal force break",
        answer: "'force-release KEY' takes a lock from its holder; 'unblock KEY' lifts a block",
        task: None,
    },
    Intent {
        words: "lock exec start with",
        answer: "'run --key KEY -- COMMAND' runs a command while holding a lock",
        task: None,
    },
    Intent {
        words: "list ls ps show who locks info jobs describe inspect",
        answer: "'status' shows locks and their holders",
        task: None,
    },
    Intent {
        words: "log logs output tail why errors failures",
        answer: "'history' shows past runs, and 'status KEY' shows how the last one ended",
        task: Some("Why did it fail?"),
    },
    Intent {
        words: "retry re-try retrie retries re-run redo repeat replay requeue again \
                trigger run-now runnow backfill",
        answer: "'rerun KEY' runs a job of this host's crontab now",
        task: Some("Run it again"),
    },
    Intent {
        words: "restart",
        answer: "a service ('run --service') is restarted by its service manager; for a job, \
                 use 'rerun KEY'",
        task: Some("Run it again"),
    },
    Intent {
        words: "service services daemon worker",
        answer: concat!(
            "'run --service' runs a service on one host, and its service manager restarts it; see ",
            guide!("services")
        ),
        task: None,
    },
    Intent {
        words: "stop kill cancel abort terminate interrupt halt revoke",
        answer: "'force-release KEY' stops the job that holds a key",
        task: Some("Stop a job"),
    },
    Intent {
        words: "pause suspend disable hold freeze skip maintenance",
        answer: "'block KEY' keeps a job from starting until you run 'unblock KEY', or for the \
            duration given with --for",
        task: Some("Pause a job"),
    },
    Intent {
        words: "resume unpause enable unfreeze continue",
        answer: "'unblock KEY' lets a blocked job start again",
        task: Some("Pause a job"),
    },
    Intent {
        words: "ack acknowledge dismiss clear reset close",
        answer: "'resolve KEY' clears a problem that you have dealt with; it doesn't run the job",
        task: Some("Say that you have dealt with it"),
    },
    Intent {
        words: "silence mute snooze suppress ignore",
        answer: "'resolve KEY' ends the alerts about a problem that you have dealt with, and \
                 'block KEY --for D' pauses a job without paging anybody",
        task: Some("Say that you have dealt with it"),
    },
    Intent {
        words: "drain cordon uncordon reboot shutdown evacuate",
        answer: "to drain a host, keep new jobs from starting on it, and wait for its dblock \
            processes to exit",
        task: Some("Reboot one host"),
    },
    Intent {
        words: "next upcoming schedule schedules due timers",
        answer: "'status --all' shows when each job is due next",
        task: Some("What runs next?"),
    },
    Intent {
        words: "wait queue",
        answer: "'run --key KEY --wait -- COMMAND' waits for a busy key",
        task: Some("Wait for a lock"),
    },
    Intent {
        words: "move migrate export import",
        answer: "'init' creates or upgrades the tables, but dblock has no command for copying a \
            store",
        task: Some("Move to another database"),
    },
    Intent {
        words: "remove rm delete forget",
        answer: "remove the job from the crontab on every host, then run 'retire KEY' so that \
            dblock stops expecting the job",
        task: None,
    },
    Intent {
        words: "cron install convert",
        answer: "'crontab --install' converts your crontab so that its jobs run under locks",
        task: None,
    },
];

/// The heading in docs/tasks.md for somebody who has tried `alert --test`.
const TEST_ALERT: &str = "Send a test alert";

/// The commands that do no harm to somebody who has meant another one.
const HARMLESS_COMMANDS: &str =
    "status history hosts metrics check doctor config show completions help";

/// Returns the answer to a word that is no command.
fn advice_on_unknown_command(word: &str) -> Option<String> {
    let Intent { answer, task, .. } = INTENTS.iter().find(|intent| intent.has_word(word))?;
    Some(match task {
        Some(task) => with_link_to_task_guide(answer, task),
        None => (*answer).to_owned(),
    })
}

fn with_link_to_task_guide(answer: &str, task: &str) -> String {
    format!("{answer}; see \"{task}\" in {}", guide!("tasks"))
}

/// Returns whether `word` may be a misspelling or a part of the name `known`, and not another word.
pub(crate) fn resembles(word: &str, known: &str) -> bool {
    let bare = |name: &str| name.trim_start_matches('-').to_lowercase();
    let (word, known) = (bare(word), bare(known));

    let is_part = |part: &str, whole: &str| part.len() >= 3 && whole.contains(part);
    let typos = strsim::damerau_levenshtein(&word, &known);
    typos <= 1 + known.len() / 6 || is_part(&word, &known) || is_part(&known, &word)
}

/// Returns whether a command that is spelt like a word may be suggested for it. One that changes
/// something has to be a plain typo away: `retry` resembles `retire`, which does the opposite.
pub(crate) fn may_be_suggested(command: &str, word: &str) -> bool {
    if HARMLESS_COMMANDS.split(' ').any(|name| name == command) {
        return resembles(word, command);
    }
    strsim::damerau_levenshtein(command, &word.to_lowercase()) <= 1 + command.len() / 8
}

/// Suggests a correction, if the user's intent can be guessed. `command` is
/// the subcommand, if one was given.
#[must_use]
pub(crate) fn advice(error: &clap::Error, command: &str) -> Option<String> {
    let argument = error_detail(error, ContextKind::InvalidArg);
    let value = error_detail(error, ContextKind::InvalidValue);
    let takes_duration = DURATION_NAMES
        .iter()
        .any(|name| argument.contains(&format!("<{name}>")));

    let advice = match (error.kind(), command) {
        (ErrorKind::InvalidSubcommand, "config") => "'config show' prints the settings".to_owned(),
        (ErrorKind::InvalidSubcommand, _) => {
            advice_on_unknown_command(error_detail(error, ContextKind::InvalidSubcommand))?
        }
        (ErrorKind::ValueValidation, _)
            if argument.starts_with("--wait")
                && !value.starts_with(|c: char| c.is_ascii_digit()) =>
        {
            format!("put -- before the command: --wait -- {value}")
        }
        (ErrorKind::ValueValidation, _) if takes_duration => advice_on_months(value)?,
        (ErrorKind::ArgumentConflict, "run") if is_about_needless_slots(error) => {
            "neither a scheduled job nor a shared lock has slots; with --every and --shared, \
             --timeout limits how many runs overlap"
                .to_owned()
        }
        (ErrorKind::UnknownArgument, "run") if argument == "--schedule" => {
            "the schedule goes after --every: --every '0 2 * * *'".to_owned()
        }
        (ErrorKind::UnknownArgument, "crontab") if argument == "--dry-run" => {
            "without --install, dblock changes nothing and only prints the converted crontab: \
             'crontab -l | dblock crontab'"
                .to_owned()
        }
        (ErrorKind::UnknownArgument, "crontab") if argument == "--uninstall" => {
            "'crontab --install --undo' removes dblock from the converted lines of your crontab"
                .to_owned()
        }
        (ErrorKind::UnknownArgument, "alert") if argument == "--test" => with_link_to_task_guide(
            "to test your alerts, make a job fail on purpose",
            TEST_ALERT,
        ),
        (ErrorKind::UnknownArgument, "acquire") if !argument.starts_with('-') => {
            "the key goes after --key: dblock acquire --key KEY".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "run") if is_missing_option(error, "--key") => {
            "the key goes after --key: dblock run --key KEY -- COMMAND".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "check") if is_missing_option(error, "--owner") => {
            "'dblock status KEY' shows who holds a key".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "release" | "renew")
            if is_missing_option(error, "--owner") =>
        {
            "use the owner id that 'dblock acquire' printed; to release a lock without the id, \
             use 'dblock force-release KEY'"
                .to_owned()
        }
        _ => return None,
    };
    Some(advice)
}

/// Returns a detail of an error, such as the refused value, or an empty text.
fn error_detail(error: &clap::Error, kind: ContextKind) -> &str {
    match error.get(kind) {
        Some(ContextValue::String(text)) => text,
        _ => "",
    }
}

fn is_about_needless_slots(error: &clap::Error) -> bool {
    let options: String = [ContextKind::InvalidArg, ContextKind::PriorArg]
        .into_iter()
        .filter_map(|kind| Some(error.get(kind)?.to_string()))
        .collect();
    options.contains("--slots") && (options.contains("--shared") || options.contains("--every"))
}

/// Returns whether an option is among the missing arguments that an error lists.
fn is_missing_option(error: &clap::Error, option: &str) -> bool {
    match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::Strings(missing)) => missing.iter().any(|name| name.starts_with(option)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn each_word_has_one_answer_and_is_no_command() {
        let dblock = crate::cli::command();
        let mut seen = HashSet::new();
        for word in INTENTS.iter().flat_map(|intent| intent.words.split(' ')) {
            assert!(seen.insert(word), "{word}");
            assert!(dblock.find_subcommand(word).is_none(), "{word}");
        }
    }

    /// Installed versions go on naming these headings, so they have to stay.
    #[test]
    fn each_task_that_an_answer_names_is_in_the_manual() {
        let page = include_str!("../../docs/tasks.md");
        let tasks = INTENTS.iter().filter_map(|intent| intent.task);
        for task in tasks.chain([TEST_ALERT]) {
            assert!(page.contains(&format!("\n## {task}\n")), "{task}");
        }
    }
}
