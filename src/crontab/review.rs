//! Finds what may be wrong with a crontab, although each of its lines can run.

use std::collections::{HashMap, HashSet};

use super::chores::is_chore;
use super::command::is_plain;
use super::convert::undo;
use super::doubts::{Doubt, doubts};
use super::host::{Host, NeedOfShell, StoreSetting, need_of_shell, withheld_password};
use super::launch::Launch;
use super::locked::{Locked, directed, mentions_dblock, named_keys};
use super::scheduled::times_of;
use super::table::{Job, Note, Table};
use super::{naming, remedies};

/// Returns the mentions, in the order of their lines.
pub(crate) fn review(table: &Table<'_>, host: &dyn Host) -> Vec<Note> {
    let mut mentions = table.slips.clone();
    mentions.extend(missing_settings(table, host));
    for job in &table.jobs {
        match directed(job) {
            Ok(_) => mentions.extend(without_lock(job)),
            Err(mistake) => mentions.push(mistake),
        }
    }
    mentions.extend(
        doubtful_conversions(table, host)
            .into_iter()
            .flat_map(|(line, review)| {
                review
                    .texts
                    .into_iter()
                    .map(move |text| Note { line, text })
            }),
    );
    mentions.sort_by_key(|note| note.line);
    mentions
}

/// Returns a note on the first line that would find no store, or would miss a setting. All others
/// are likely to have the same cause.
pub(crate) fn missing_settings(table: &Table<'_>, host: &dyn Host) -> Option<Note> {
    let mut tried = HashSet::new();
    table.jobs.iter().find_map(|job| {
        let launch = Launch::of(job, &Locked::of(job)?)?;
        if let Some(name) = launch.lost_setting() {
            return Some(job.note(format!(
                "BusyBox's crond does not pass {name} on; put the setting into \
                 /etc/dblock/config.toml"
            )));
        }
        let text = "this host has no store for cron's jobs; name one in /etc/dblock/config.toml";
        let is_new = tried.insert(launch.identity(false));
        (is_new && host.store(&launch) == StoreSetting::Missing).then(|| job.note(text))
    })
}

fn without_lock(job: &Job<'_>) -> Option<Note> {
    let is_decided = job.is_skipped() || mentions_dblock(job);
    let has_due_times = matches!(times_of(job), Ok(Some(_)));
    let is_chore = || job.directive.is_none() && is_chore(job);
    if is_decided || !has_due_times || is_chore() {
        return None;
    }
    let remedy = match job.marker {
        Some(marker) => format!("let {} write it with dblock in it", marker.program),
        None => "convert it with --install".to_owned(),
    };
    Some(job.note(format!(
        "this job has no lock, so each host runs it; {remedy}, or put '# dblock: skip' above it"
    )))
}

/// What is to be said about a converted job.
#[derive(Default)]
pub(super) struct Review {
    pub texts: Vec<String>,
    /// The gravest doubt that neither a comment nor an option answers.
    pub doubt: Option<Doubt>,
}

/// Judges each converted job by its original line. Returns the reviews by line.
pub(super) fn doubtful_conversions(table: &Table<'_>, host: &dyn Host) -> HashMap<usize, Review> {
    let (text, named) = (undo(table).unwrap_or_default().text, named_keys(table));
    let originals = Table::read(&text, Some(table.format), host).map(|table| table.jobs);
    let mut reviews = HashMap::new();
    for (job, original) in table.jobs.iter().zip(&originals.unwrap_or_default()) {
        let Some(locked) = Locked::of(job).filter(|it| it.is_converted(job, &named)) else {
            continue;
        };
        let mut texts = differences(job, &locked, host);
        let password = naming::name_with_password(&original.tokens);
        if password.is_some_and(|name| locked.value("key").is_some_and(|it| it.contains(&name))) {
            texts.push("its key shows the password that it pipes in; give it another key".into());
        }
        let mut doubt = None;
        if job.is_skipped() {
            texts
                .push("its comment says skip, but it is under the lock; remove one of them".into());
        } else if job.directive.is_none() {
            let is_open = |doubt: &Doubt| !is_remedied(*doubt, &locked);
            doubt = doubts(original, host).into_iter().find(is_open);
            texts.extend(doubt.map(|it| format!("{it}; {}", remedies::of_converted(it))));
        }
        reviews.insert(job.line, Review { texts, doubt });
    }
    reviews
}

/// Returns in which ways a converted job is started differently than cron started it.
fn differences(job: &Job<'_>, locked: &Locked<'_>, host: &dyn Host) -> Vec<String> {
    let mut differences = Vec::new();
    if locked.option("pass-credentials").is_none()
        && let Some(launch) = Launch::of(job, locked)
        && let Some(name) = withheld_password(&launch, host)
    {
        differences.push(format!(
            "dblock may take {name} for its own, and keep it from the job; add --pass-credentials"
        ));
    }
    let program = &locked.command[0].text;
    if is_plain(job, locked.command)
        && let Some(NeedOfShell { what, .. }) = need_of_shell(job, program, host)
    {
        let shell = job.shell();
        differences.push(format!(
            "{program} is {what}, and may need its shell; put the command into {shell} -c '…'"
        ));
    }
    differences
}

fn is_remedied(doubt: Doubt, locked: &Locked<'_>) -> bool {
    match doubt {
        Doubt::EndsIn(_) => locked.option("success-exit").is_some(),
        Doubt::Dispatcher => locked.value("leftovers") == Some("leave"),
        _ => false,
    }
}
