//! Finds what may be wrong with a crontab, although each of its lines can run.

use std::collections::{HashMap, HashSet};
use std::mem::discriminant;

use super::comments::check_comment_is_applied;
use super::refusals::check_refused_lines;
use crate::cli::CrontabFormat as Format;
use crate::crontab::host::{
    CronHost, ShellRequirement, StoreSetting, shell_requirement, withheld_password,
};
use crate::crontab::judge::certainly_local::is_certainly_host_local;
use crate::crontab::judge::doubts::{Doubt, find_doubts};
use crate::crontab::note::LineNote;
use crate::crontab::read::alert::leaves_alerts_to_cron;
use crate::crontab::read::arguments::position_of_dblock;
use crate::crontab::read::command::can_run_without_shell;
use crate::crontab::read::directives::{named_keys, options_in_comment};
use crate::crontab::read::job_line::{JobLine, SYSTEM_PATH};
use crate::crontab::read::launch::Launch;
use crate::crontab::read::locked::{LockedCommand, mentions_dblock};
use crate::crontab::read::naming;
use crate::crontab::read::scheduled::times_of;
use crate::crontab::read::table::Table;
use crate::crontab::write::convert::undo;
use crate::crontab::write::remedies;

/// Returns the mentions, in the order of their lines.
pub(crate) fn review(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut mentions = table.warnings.clone();
    mentions.extend(check_refused_lines(table, host));
    mentions.extend(check_missing_settings(table, host));
    let named = named_keys(table);
    for job in &table.jobs {
        mentions.extend(check_ignored_path_line(job, host));
        mentions.extend(check_missing_mail_program(job, host));
        mentions.extend(check_comment_is_applied(job, &named));
        match options_in_comment(job) {
            Ok(_) => {
                mentions.extend(check_missing_user(job, host).or_else(|| check_missing_lock(job)))
            }
            Err(mistake) => mentions.push(mistake),
        }
    }

    for (line, review) in review_conversions(table, host) {
        for text in review.texts {
            mentions.push(LineNote::new(line, text));
        }
    }

    mentions.sort_by_key(|note| note.line);
    mentions
}

/// Returns a note on the first line that would find no store, or would miss a setting. All others
/// are likely to have the same cause.
pub(crate) fn check_missing_settings(table: &Table<'_>, host: &dyn CronHost) -> Option<LineNote> {
    let mut tried = HashSet::new();
    for job in &table.jobs {
        let Some(launch) =
            LockedCommand::parse(job).and_then(|locked| Launch::from_locked(job, &locked))
        else {
            continue;
        };

        if let Some(name) = launch.setting_dropped_by_cron() {
            let file = host.file_for_settings(job.user);
            return Some(job.note(format!(
                "BusyBox's crond does not pass {name} on to jobs; put the setting in {file} instead"
            )));
        }

        let is_new = tried.insert(launch.store_identity(false));
        if is_new && host.store_setting(&launch) == StoreSetting::Missing {
            let file = host.file_for_settings(job.user);
            let text = format!(
                "this host has no store configured for cron jobs; configure one in \
                {file}"
            );
            return Some(job.note(text));
        }
    }
    None
}

/// Returns a note on a line that seems to rely on a `PATH=` line which BusyBox ignores. It works
/// only as long as crond itself is started with an unusual `PATH`.
fn check_ignored_path_line(job: &JobLine<'_>, host: &dyn CronHost) -> Option<LineNote> {
    if job.format != Format::Busybox || host.busybox().obeys_path_line != Some(false) {
        return None;
    }

    let program = &job.tokens[position_of_dblock(&job.tokens)?].text;
    let is_found_in = |path| host.finds_program(program, path);
    let relies_on_line = is_found_in(job.variable("PATH")?) && !is_found_in(SYSTEM_PATH);
    let is_reported_as_mistake = !is_found_in(&host.busybox().inherited_path);
    if !relies_on_line || is_reported_as_mistake {
        return None;
    }

    Some(job.note(format!(
        "BusyBox's crond ignores a PATH line before version 1.36, so it may not find {program}; \
         use the full path to the program"
    )))
}

fn check_missing_mail_program(job: &JobLine<'_>, host: &dyn CronHost) -> Option<LineNote> {
    if !leaves_alerts_to_cron(job) || job.has_own_skip_comment() || host.can_send_mail() {
        return None;
    }

    Some(job.note(
        "cron cannot mail these alerts, because this host has no sendmail; install a mail server, \
         or send the alerts with --command; if your cron logs them and something monitors that \
         log, put '# dblock: skip' above this entry",
    ))
}

/// Returns a note on a line of dblock that was copied from a user's crontab into /etc/cron.d.
fn check_missing_user(job: &JobLine<'_>, host: &dyn CronHost) -> Option<LineNote> {
    let user = job.user?;
    let is_dblock = user.rsplit('/').next() == Some("dblock");
    if !is_dblock || mentions_dblock(job) || host.has_user(user) {
        return None;
    }

    let text = "cron cannot run this line; in this file, a user name is required before the \
        dblock command";
    Some(job.note(text))
}

fn check_missing_lock(job: &JobLine<'_>) -> Option<LineNote> {
    let is_decided = job.is_skipped() || mentions_dblock(job);
    let has_due_times = matches!(times_of(job), Ok(Some(_)));
    if is_decided || !has_due_times {
        return None;
    }
    if job.directive.is_none() && is_certainly_host_local(job) {
        return None;
    }

    let remedy = match job.marker {
        Some(marker) => format!("add dblock to it in your {} configuration", marker.program),
        None => "convert it with --install".to_owned(),
    };
    Some(job.note(format!(
        "this job has no lock, so each host runs it; {remedy}, or put '# dblock: skip' above it"
    )))
}

/// What is to be said about a converted job.
#[derive(Default)]
pub(in crate::crontab) struct Review {
    pub texts: Vec<String>,
    /// The gravest doubt that neither a comment nor an option answers.
    pub doubt: Option<Doubt>,
}

/// Judges each converted job by its original line. Returns the reviews by line.
pub(in crate::crontab) fn review_conversions(
    table: &Table<'_>,
    host: &dyn CronHost,
) -> HashMap<usize, Review> {
    let named = named_keys(table);
    let original_text = undo(table).unwrap_or_default().text;
    let plain_text = original_text.replace(" -o pipefail -c ", " -c ");
    let read = |text| Table::read(text, Some(table.format), host);
    let (Ok(originals), Ok(plain)) = (read(&original_text), read(&plain_text)) else {
        return HashMap::new();
    };

    let mut reviews = HashMap::new();
    for ((job, original), without_pipefail) in
        table.jobs.iter().zip(&originals.jobs).zip(&plain.jobs)
    {
        if let Some(locked) = LockedCommand::parse(job)
            && locked.is_converted(job, &named)
        {
            let review = review_conversion(job, &locked, original, without_pipefail, host);
            reviews.insert(job.line, review);
        }
    }
    reviews
}

fn review_conversion(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    original: &JobLine<'_>,
    without_pipefail: &JobLine<'_>,
    host: &dyn CronHost,
) -> Review {
    let mut texts = differences_from_cron(job, locked, host);
    if let Some(name) = naming::legacy_name_with_password(&original.tokens)
        && locked.value("key").is_some_and(|key| key.contains(&name))
    {
        texts.push(
            "the job's key reveals the password that is piped into the command; choose a \
            different key, and retire the old one with 'dblock retire KEY'"
                .into(),
        );
    }
    if job.has_own_skip_comment() {
        texts.push(
            "this job has a '# dblock: skip' comment, but it still runs under the lock; remove \
             either the comment or 'dblock run'"
                .into(),
        );
    }

    // Any comment shows that a person has looked at the job.
    if job.directive.is_some() {
        return Review { texts, doubt: None };
    }

    let doubt = doubts_regardless_of_pipefail(original, without_pipefail, host)
        .into_iter()
        .filter(|doubt| *doubt != Doubt::TestOfResult)
        .find(|doubt| !is_remedied(*doubt, locked));
    if let Some(doubt) = doubt {
        let mut text = format!("{doubt}; {}", remedies::remedy_for_converted_job(doubt));
        if remedies::may_need_no_lock(doubt) && locked.may_skip_starts(job) {
            text = format!("{text}; {}", remedies::CORRECT_TIMES_FIRST);
        }
        texts.push(text);
    }
    Review { texts, doubt }
}

/// Returns the doubts that apply both with and without `-o pipefail`. After that option, the rules
/// treat the whole script as one argument, which may look like a URL. The rules cannot change,
/// because earlier versions convert by them. But dblock suggests the option, so it must not raise a
/// doubt by itself.
fn doubts_regardless_of_pipefail(
    original: &JobLine<'_>,
    without_pipefail: &JobLine<'_>,
    host: &dyn CronHost,
) -> Vec<Doubt> {
    let mut found = find_doubts(original, host);
    if original.command != without_pipefail.command {
        let kinds: Vec<_> = find_doubts(without_pipefail, host)
            .iter()
            .map(discriminant)
            .collect();
        found.retain(|doubt| kinds.contains(&discriminant(doubt)));
    }
    found
}

/// Returns in which ways a converted job is started differently than cron started it.
fn differences_from_cron(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    host: &dyn CronHost,
) -> Vec<String> {
    let mut differences = Vec::new();
    if locked.option("pass-credentials").is_none()
        && let Some(launch) = Launch::from_locked(job, locked)
        && let Some(name) = withheld_password(&launch, host)
    {
        differences.push(format!(
            "dblock may treat {name} as one of its own credentials and remove it from the job's \
             environment; to pass it on to the job, add --pass-credentials"
        ));
    }

    let program = &locked.command[0].text;
    if can_run_without_shell(job, locked.command)
        && let Some(ShellRequirement { what, .. }) = shell_requirement(job, program, host)
    {
        let shell = job.shell();
        differences.push(format!(
            "{program} is {what}, so it may not work unless a shell starts it; wrap the command \
             in {shell} -c '…'"
        ));
    }
    differences
}

fn is_remedied(doubt: Doubt, locked: &LockedCommand<'_>) -> bool {
    match doubt {
        Doubt::EndsIn(_) => locked.option("success-exit").is_some(),
        // Up to 0.5.0, the conversion put a dispatcher into the background, with `--leftovers leave`.
        Doubt::Dispatcher { .. } => {
            locked.option("shared").is_some() || locked.value("leftovers") == Some("leave")
        }
        _ => false,
    }
}
