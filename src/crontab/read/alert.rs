//! An entry that starts `dblock alert`, and where its messages go.

use std::collections::BTreeSet;

use super::arguments::position_of_dblock;
use super::job_line::JobLine;
use crate::cli::CrontabFormat as Format;
use crate::script::shell::ShellToken;
use crate::script::steps::{is_among, parse_steps};

/// Why nobody gets what an entry prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::crontab) enum Discarded {
    /// With the result of [`why_mail_reaches_nobody`].
    Mailto(&'static str),
    /// cronie expands a variable in `MAILTO`, so the mail may still arrive.
    VariableInMailto,
    DevNull,
    /// A log file, which no later command of the entry could send on.
    File,
    /// cronie's `-n`. `alert` exits with 0 when it has printed its message.
    MailOnlyOnFailure,
    /// chronic(1) and cronic have the same effect.
    Chronic,
}

/// Returns whether an entry starts `dblock alert`, if only within a script.
pub(in crate::crontab) fn mentions_alert(job: &JobLine<'_>) -> bool {
    tokens_after_alert(job).is_some() || job.command.contains("dblock alert")
}

/// Returns why cron's mail reaches nobody, if so. That also holds for an entry that is added directly below this one.
pub(in crate::crontab) fn why_mail_reaches_nobody(job: &JobLine<'_>) -> Option<&'static str> {
    // Debian's cron and cronie log "UNSAFE" for any other character, and send nothing.
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "@!:%-.,_+=/".contains(c);
    let Some(list) = job.variables.get("MAILTO") else {
        // Other crons mail the crontab's user.
        return (job.format == Format::Busybox)
            .then_some("there is no MAILTO=ADDRESS line, which BusyBox's crond requires");
    };

    match list.trim() {
        "" => Some("MAILTO is empty"),
        "/dev/null" => Some("MAILTO is /dev/null"),
        list if job.format == Format::Busybox || list.contains('$') => None,
        list if !list.chars().all(is_safe) => Some(
            "MAILTO contains a space or another character that cron rejects (only a comma is \
             allowed between addresses)",
        ),
        _ => None,
    }
}

/// Returns whether an entry starts `dblock alert`, and leaves the delivery of its messages to cron.
pub(in crate::crontab) fn leaves_alerts_to_cron(job: &JobLine<'_>) -> bool {
    let Some(rest) = tokens_after_alert(job) else {
        return false;
    };
    let mut own = rest.iter().take_while(|token| !token.is_control());
    !own.any(ShellToken::redirects_output) && !rest.iter().any(may_deliver_alerts)
}

/// Returns why nobody gets the messages of an entry with `dblock alert`, if the crontab shows that.
pub(in crate::crontab) fn why_alerts_are_discarded(job: &JobLine<'_>) -> Option<Discarded> {
    let rest = tokens_after_alert(job)?;
    let own_length = rest.iter().take_while(|token| !token.is_control()).count();
    let (own, after) = rest.split_at(own_length);
    let redirection = own.windows(2).rfind(|pair| pair[0].redirects_output());
    if let Some(pair) = redirection {
        let mut arguments = own.iter().filter(|token| **token != pair[1]);
        if arguments.any(may_deliver_alerts) {
            return None;
        }
        if let Some(why) = why_file_discards_alerts(job, &pair[1].text, after) {
            return Some(why);
        }
    } else if rest.iter().any(may_deliver_alerts) {
        return None;
    }

    let before = &job.tokens[..job.tokens.len() - rest.len()];
    let mut own_command = before.iter().rev().take_while(|token| !token.is_control());
    if own_command.any(|word| is_among("chronic cronic", word.file_name())) {
        return Some(Discarded::Chronic);
    }

    if redirection.is_some() {
        return None;
    }

    if let Some(why) = why_mail_reaches_nobody(job) {
        return Some(Discarded::Mailto(why));
    }
    if let Some(list) = job.variables.get("MAILTO")
        && list.contains('$')
    {
        return Some(Discarded::VariableInMailto);
    }

    if job.head.split_whitespace().next_back() == Some("-n") {
        return Some(Discarded::MailOnlyOnFailure);
    }
    None
}

/// Judges the file to which `dblock alert` writes. `after` is the rest of the entry.
fn why_file_discards_alerts(
    job: &JobLine<'_>,
    path: &str,
    after: &[ShellToken],
) -> Option<Discarded> {
    if path == "/dev/null" {
        return Some(Discarded::DevNull);
    }

    // `/proc/1/fd/1` is a container's log, and `$LOG` may be anything.
    let is_unknown = path.starts_with(['$', '`']) && !path.contains('/');
    let may_be_stream = is_unknown || path.starts_with("/dev/") || path.starts_with("/proc/");
    let may_be_read = !parse_steps(after).is_empty() || job.has_own_skip_comment();
    if may_be_stream || may_be_read {
        return None;
    }
    Some(Discarded::File)
}

/// For an entry whose alerts cron mails, and which does not name its recipient, returns the values
/// of the options that choose its store and its keys.
pub(in crate::crontab) fn mailed_alerts_without_name<'a>(
    job: &'a JobLine<'_>,
) -> Option<[BTreeSet<&'a str>; 4]> {
    let rest = tokens_after_alert(job)?;
    let sets_mailto = job
        .tokens
        .iter()
        .any(|word| word.text.starts_with("MAILTO="));
    let is_named = sets_mailto || !option_values(rest, "--name").is_empty();
    if is_named || rest.iter().any(may_deliver_alerts) {
        return None;
    }
    Some(["--url", "--config", "--match", "--except"].map(|name| option_values(rest, name)))
}

fn option_values<'a>(words: &'a [ShellToken], name: &str) -> BTreeSet<&'a str> {
    let mut values = BTreeSet::new();
    for (at, word) in words.iter().enumerate() {
        if word.text == name {
            values.extend(words.get(at + 1).map(|value| &*value.text));
        } else if let Some((option, value)) = word.text.split_once('=')
            && option == name
        {
            values.insert(value);
        }
    }
    values
}

/// Returns whether a token after `dblock alert` may send the alerts by other means than cron's mail.
fn may_deliver_alerts(token: &ShellToken) -> bool {
    let is_command_option = token.text.split('=').next() == Some("--command");
    // A substitution may expand to `--command`, and a pipe may lead to a program that delivers the
    // alerts.
    is_command_option || token.has_substitution() || token.is_operator_in(&["|", "|&", ")"])
}

/// Returns the tokens that follow `dblock alert`.
fn tokens_after_alert<'a>(job: &'a JobLine<'_>) -> Option<&'a [ShellToken]> {
    match &job.tokens[position_of_dblock(&job.tokens)? + 1..] {
        [command, rest @ ..] if command.text == "alert" => Some(rest),
        _ => None,
    }
}
