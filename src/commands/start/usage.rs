//! The answer to a command line that runs no command: help, or a usage error.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::parsing::first_paragraph;
use crate::cli;
use crate::commands::crontab::pass_crontab_through;
use crate::exit::{Exit, Status};
use crate::masking;
use crate::output::{self, Console, ErrorMessage};
use crate::problem::Problem;
use crate::url;

/// Prints the requested help, or one line about what is wrong with the command line.
pub(in crate::commands) fn print_help_or_error(error: clap::Error, args: &[OsString]) -> Exit {
    if args.iter().skip(1).eq(["help", "connection"]) {
        return print_help(&cli::connection());
    }
    let asks_for_help = !error.use_stderr();
    if asks_for_help {
        // Add the examples only now, because that requires building every subcommand.
        let help = cli::with_help(cli::command()).try_get_matches_from(args);
        return print_help(&help.err().unwrap_or(error).to_string());
    }

    let command = subcommand(args);
    if command.is_none() && error.kind() == ErrorKind::MissingSubcommand {
        output::print_to_stderr(&cli::first_steps());
        return Status::Usage.into();
    }
    if command == Some("crontab") {
        pass_crontab_through(args);
    }

    let advice = pointer_to_help(command);
    let line = mistake_with_tip(&error, args, command) + &advice;
    let line = mask_url_login(&masking::without_passwords(&line));

    Console::default().error(&ErrorMessage::new(Problem::ending_in(&line, &advice)));
    Status::Usage.into()
}

fn print_help(text: &str) -> Exit {
    match output::print(text) {
        Ok(()) => Status::Success.into(),
        Err(_) => Status::Internal.into(),
    }
}

/// Returns the subcommand of a command line, if it names one that exists.
fn subcommand(args: &[OsString]) -> Option<&str> {
    args.iter()
        .skip(1)
        .filter_map(|word| word.to_str())
        .find(|word| !word.starts_with('-'))
        .filter(|name| cli::command().find_subcommand(name).is_some())
}

/// Returns the first paragraph of clap's message, in one line and with a tip.
fn mistake_with_tip(error: &clap::Error, args: &[OsString], command: Option<&str>) -> String {
    let mut line = first_paragraph(&masked_message(error, args));

    let tip = cli::advice(error, command.unwrap_or_default()).or_else(|| suggestion(error));
    if let Some(tip) = tip {
        line += &format!(" ({tip})");
    }
    line
}

fn pointer_to_help(command: Option<&str>) -> String {
    match command {
        Some(command) => format!("; see 'dblock {command} --help'"),
        None => "; see 'dblock --help'".to_owned(),
    }
}

/// Returns clap's message without the passwords in the arguments that it quotes.
fn masked_message(error: &clap::Error, args: &[OsString]) -> String {
    let mut message = error.to_string();
    // Mask each argument separately: clap's quotes around it would be confused with its own quotes.
    for word in args.iter().filter_map(|word| word.to_str()) {
        let masked = masking::without_passwords(word);
        if masked != word {
            message = message.replace(word, &masked);
        }
    }
    message
}

/// Returns clap's likeliest guess at what was meant.
fn suggestion(error: &clap::Error) -> Option<String> {
    similar_names(error, ContextKind::SuggestedSubcommand, "subcommand")
        .or_else(|| similar_names(error, ContextKind::SuggestedArg, "argument"))
        .or_else(|| similar_names(error, ContextKind::SuggestedValue, "value"))
        .or_else(|| tip_from_clap(error))
}

fn similar_names(error: &clap::Error, kind: ContextKind, noun: &str) -> Option<String> {
    let mut names = match error.get(kind)? {
        ContextValue::Strings(names) => names.clone(),
        name => vec![name.to_string()],
    };
    if let Some(word) = error.get(ContextKind::InvalidSubcommand) {
        names.retain(|name| cli::may_be_suggested(name, &word.to_string()));
    } else if let (ContextKind::SuggestedArg, Some(word)) =
        (kind, error.get(ContextKind::InvalidArg))
    {
        names.retain(|name| cli::resembles(&word.to_string(), name));
    }

    match &names[..] {
        [] => None,
        [name] => Some(format!("a similar {noun} exists: '{name}'")),
        _ => Some(format!(
            "some similar {noun}s exist: '{}'",
            names.join("', '")
        )),
    }
}

fn tip_from_clap(error: &clap::Error) -> Option<String> {
    let ContextValue::StyledStrs(tips) = error.get(ContextKind::Suggested)? else {
        return None;
    };
    // The tip about passing an option as a value would mislead: values are commands to run.
    tips.iter()
        .map(ToString::to_string)
        .find(|tip| !tip.contains("as a value"))
}

/// Masks the text between `://` and `@`: clap quotes unexpected arguments, and a misplaced
/// URL may contain a password.
fn mask_url_login(line: &str) -> String {
    if let Some((before, rest)) = url::split_scheme(line)
        && let Some(login) = url::longest_login(rest.as_bytes())
        && !login.is_empty()
    {
        return format!("{before}://***{}", &rest[login.len()..]);
    }
    line.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_in_the_wrong_place_lose_their_login() {
        let line = "unexpected argument 'mysql://u:p w@x@h/d' found";
        assert_eq!(
            mask_url_login(line),
            "unexpected argument 'mysql://***@h/d' found"
        );
        assert_eq!(mask_url_login("a sqlite:x"), "a sqlite:x");
        assert_eq!(mask_url_login("mysql://h/d"), "mysql://h/d");
    }
}
