//! The jobs of a crontab that run with `--every`, each with all of its lines.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ffi::OsString;
use std::time::Duration;

use super::command::random_delay;
use super::directives::{NamedKeys, named_key, named_keys};
use super::job_line::JobLine;
use super::launch::Launch;
use super::locked::LockedCommand;
use super::table::Table;
use super::times::{self, Times};
use crate::cli;
use crate::crontab::note::LineNote;
use crate::durations;
use crate::lock::Key;
use crate::schedule::{Calendar, Every};
use crate::script::redirections::file_for_errors;
use crate::script::shell::{ShellToken, TokenKind};
use crate::script::syntax::span_of;

pub(in crate::crontab) fn times_of(job: &JobLine<'_>) -> Result<Option<Times>, LineNote> {
    Times::from_job(job).map_err(|why| job.note(format!("in '{}': {why}", job.fields)))
}

/// A line with `--every`, and its own times.
pub(in crate::crontab) struct ScheduledLine<'a> {
    pub job: &'a JobLine<'a>,
    pub locked: LockedCommand<'a>,
    /// When the line starts dblock. Behind a test that dblock does not know, that happens less often.
    pub times: Times,
    pub are_times_known: bool,
}

/// Returns the lines of each job that has `--every`.
pub(in crate::crontab) fn scheduled_lines_by_job<'a>(
    table: &'a Table<'a>,
) -> Result<Vec<Vec<ScheduledLine<'a>>>, LineNote> {
    let mut jobs: Vec<Vec<ScheduledLine<'a>>> = Vec::new();
    let mut index_by_identity = HashMap::new();
    for job in &table.jobs {
        let Some(locked) = locked_command_with_every(job) else {
            continue;
        };
        let Some(mut times) = times_of(job)? else {
            continue;
        };
        if let Some(delay) = random_delay(&job.tokens) {
            times = times.with_delay(delay.longest.min(durations::FOREVER));
        }

        let behind_date_test = locked.times_behind_date_test(job, &times);
        let are_times_known = locked.always_reaches_dblock() || behind_date_test.is_some();
        let times = behind_date_test.unwrap_or(times);

        let key = match named_key(job) {
            Some(key) if !job.is_directive_stray => Some(key),
            _ => locked.value("key").map(str::to_owned),
        };
        let identity = (key, locked.job_words());

        let index = *index_by_identity.entry(identity).or_insert(jobs.len());
        if index == jobs.len() {
            jobs.push(Vec::new());
        }
        jobs[index].push(ScheduledLine {
            job,
            locked,
            times,
            are_times_known,
        });
    }
    Ok(jobs)
}

fn locked_command_with_every<'a>(job: &'a JobLine<'_>) -> Option<LockedCommand<'a>> {
    LockedCommand::parse(job).filter(|locked| locked.option("every").is_some())
}

impl ScheduledLine<'_> {
    /// Returns the `--every` that the job's `lines` call for, if this line's value does not fit
    /// them.
    pub(in crate::crontab) fn corrected_every(&self, lines: &[Self]) -> Option<String> {
        let given = self.locked.value("every")?;
        // A variable has a value only when cron runs the line.
        let is_known = !given.contains('$') && self.are_times_known;
        if self.is_every_set_by_comment() || !is_known {
            return None;
        }

        let right = times::every_value(self.job, lines.iter().map(|line| &line.times));
        if given == right || times::starts_fit_every(&right, given, self.locked.value("grace")) {
            return None;
        }
        Some(right)
    }

    pub(in crate::crontab) fn is_every_set_by_comment(&self) -> bool {
        self.job
            .directive
            .is_some_and(|text| text.contains("--every"))
    }

    /// Returns whether its `--every` has a time at which cron starts none of the job's `lines`.
    pub(in crate::crontab) fn misses_due_times(&self, lines: &[Self]) -> bool {
        let starts = times::every_value(self.job, lines.iter().map(|line| &line.times));
        let every = self.locked.value("every").map(cli::parse_every);
        match (starts.parse::<Calendar>(), every) {
            (Ok(starts), Some(Ok(Every::Calendar(due)))) => {
                !due.has_named_zone() && !starts.includes(&due)
            }
            _ => false,
        }
    }

    /// Returns the beginning of its `--every`, if that repeats a `CRON_TZ` which BusyBox ignores.
    pub(in crate::crontab) fn ignored_zone(&self) -> Option<String> {
        let zone = format!("CRON_TZ={} ", self.job.ignored_cron_tz()?);
        let every = self.locked.value("every")?;
        every.starts_with(&zone).then_some(zone)
    }

    /// Returns its `--every` without the zone, if that repeats a `CRON_TZ` which its cron ignores.
    /// Earlier conversions wrote that.
    pub(in crate::crontab) fn every_without_ignored_zone(&self, lines: &[Self]) -> Option<String> {
        let zone = self.ignored_zone()?;
        let fields = self.locked.value("every")?.strip_prefix(&zone)?;

        // A line that starts more often than its job is due can serve any time zone.
        let starts = times::every_value(self.job, lines.iter().map(|line| &line.times));
        times::starts_fit_every(&starts, fields, None).then(|| fields.to_owned())
    }
}

/// A job that the store is to expect.
pub(crate) struct ExpectedJob<'a> {
    pub key: Key,
    pub every: Every,
    pub grace: Option<Duration>,
    pub wait: Option<Duration>,
    /// The words of its command, unless the shell expands some of them.
    pub command: Option<Vec<OsString>>,
    /// The `CRON_TZ` of its first line, and the `TZ`.
    pub cron_tz: Option<String>,
    pub tz: Option<String>,
    /// Whether one of its lines has `--at-most-once`.
    pub at_most_once: bool,
    /// The keys of the `--after` on its first line, unless the shell expands one of them.
    pub after: Option<Vec<Key>>,
    pub keeps_output: bool,
    /// Whether its command sends both streams elsewhere, so that dblock sees no output.
    pub redirects_output: bool,
    /// Whether it seems to leave its work to processes that outlast it. Magento's entry has `--shared`,
    /// and leaves only its queue consumers.
    pub only_starts_others: bool,
    /// Its lines. There is at least one.
    pub lines: Vec<usize>,
    /// Whether a conversion has written it, so that a comment can give it another key.
    pub is_converted: bool,
    /// Whether a comment names its key.
    pub is_named: bool,
    pub launch: Option<Launch<'a>>,
}

impl ExpectedJob<'_> {
    /// Returns the keys of its `--after`, as far as they are known.
    pub(crate) fn leaders(&self) -> &[Key] {
        self.after.as_deref().unwrap_or_default()
    }
}

/// Returns the scheduled jobs of a crontab.
pub(crate) fn expected_jobs<'a>(table: &'a Table<'a>) -> Result<Vec<ExpectedJob<'a>>, LineNote> {
    let named = named_keys(table);
    let jobs = scheduled_lines_by_job(table)?;
    Ok(jobs
        .iter()
        .filter_map(|lines| expected_job(lines, &named))
        .collect())
}

/// Returns the keys of the scheduled jobs in `old` that cron no longer starts under `new`.
pub(crate) fn abandoned_keys(old: &Table<'_>, new: &Table<'_>) -> Vec<Key> {
    let before: BTreeSet<_> = old.jobs.iter().filter_map(scheduled_key).collect();
    let after: BTreeSet<_> = new
        .jobs
        .iter()
        .filter(|job| is_ever_started(job))
        .filter_map(scheduled_key)
        .collect();
    before.difference(&after).cloned().collect()
}

/// Returns the key of a line with `--every`, unless it is invalid or the shell has to expand it.
fn scheduled_key(job: &JobLine<'_>) -> Option<Key> {
    let locked = locked_command_with_every(job)?;
    let key = locked.value("key")?;
    if key.contains(['$', '`']) {
        return None;
    }
    Key::new(key).ok()
}

fn is_ever_started(job: &JobLine<'_>) -> bool {
    job.fields == "@reboot" || !matches!(times_of(job), Ok(None))
}

/// Returns a note on each line with a scheduled job that [`expected_jobs`] leaves out: one whose key or schedule
/// a shell expands, or one within a script.
pub(crate) fn notes_on_undeclarable_jobs(table: &Table<'_>) -> Vec<LineNote> {
    let jobs = expected_jobs(table).unwrap_or_default();
    let declared: HashSet<usize> = jobs.into_iter().flat_map(|job| job.lines).collect();

    let mut notes = Vec::new();
    for job in &table.jobs {
        let declared_runs = usize::from(declared.contains(&job.line));
        let has_undeclared_job = count_runs_with_every(job.command) > declared_runs;
        if has_undeclared_job && matches!(times_of(job), Ok(Some(_))) {
            notes.push(job.note(
                "a job on this line was not declared in the store, because dblock cannot \
                 determine its --key and --every values; the job and any change to its schedule \
                 will be recorded the next time it runs",
            ));
        }
    }
    notes
}

/// Counts each `dblock run … --every` in the text of a command, even within `sh -c '…'`.
fn count_runs_with_every(command: &str) -> usize {
    command
        .split("dblock run")
        .skip(1)
        .filter_map(|rest| rest.split(" -- ").next())
        .filter(|options| options.contains("--every"))
        .count()
}

fn literal_words(tokens: &[ShellToken]) -> Option<Vec<OsString>> {
    if tokens.iter().any(|token| token.kind != TokenKind::Literal) {
        return None;
    }
    Some(tokens.iter().map(|token| (&token.text).into()).collect())
}

/// Returns `None` if the job's key or schedule is invalid, or known only when cron runs the line.
fn expected_job<'a>(lines: &[ScheduledLine<'a>], named: &NamedKeys) -> Option<ExpectedJob<'a>> {
    let ScheduledLine { job, locked, .. } = lines.first()?;
    let key = locked.value("key")?;
    if key.contains(['$', '`']) {
        return None;
    }

    let every = with_cron_zone(locked.value("every")?, job);
    let length_of = |option| durations::duration(locked.value(option)?).ok();
    Some(ExpectedJob {
        key: Key::new(key).ok()?,
        every: cli::parse_every(&every).ok()?,
        grace: length_of("grace"),
        wait: length_of("wait"),
        command: literal_words(locked.command),
        tz: job.zone("TZ").map(str::to_owned),
        cron_tz: job.zone("CRON_TZ").map(str::to_owned),
        at_most_once: lines
            .iter()
            .any(|line| line.locked.option("at-most-once").is_some()),
        after: locked.leaders(),
        keeps_output: locked.option("keep-output").is_some(),
        redirects_output: file_for_errors(&job.command[span_of(locked.command)]).is_some(),
        only_starts_others: locked.value("leftovers") == Some("leave")
            && locked.option("shared").is_none(),
        lines: lines.iter().map(|line| line.job.line).collect(),
        is_converted: locked.is_converted(job, named),
        is_named: lines.iter().any(|line| named_key(line.job).is_some()),
        launch: Launch::from_locked(job, locked),
    })
}

/// Puts the crontab's `CRON_TZ` before the value of `--every`, if that has time fields and no zone.
fn with_cron_zone(every: &str, job: &JobLine<'_>) -> String {
    let has_fields = every.contains(['*', '@']);
    let has_zone = every.contains('=');
    match job.zone("CRON_TZ") {
        Some(zone) if has_fields && !has_zone => format!("CRON_TZ={zone} {every}"),
        _ => every.to_owned(),
    }
}
