//! The first six rules for a story about crontabs, which is judged by what its schedulers intended.

use super::violations::{Kind, Violation};
use crate::simulation::fleet::crontabs::mistake::{Mistake, TWO_JOBS};
use crate::simulation::fleet::crontabs::record::StoryRecord;
use crate::simulation::fleet::crontabs::story::{END, Intent, Start, Story};
use crate::simulation::fleet::scheduler::{DAY, HOUR, MINUTE};

/// Something that people or monitoring were told, and when.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Warning<'a> {
    at: i64,
    text: &'a str,
}

impl Warning<'_> {
    fn violates(self, kind: Kind) -> Result<(), Violation> {
        Err(Violation::new(kind, self.at, self.text))
    }
}

fn mail(record: &StoryRecord) -> impl Iterator<Item = Warning<'_>> {
    record
        .mail
        .iter()
        .map(|(at, text)| Warning { at: *at, text })
}

fn suspicions(record: &StoryRecord) -> impl Iterator<Item = Warning<'_>> {
    let lines = record.suspicions.iter();
    lines.map(|(at, text)| Warning { at: *at, text })
}

fn diagnoses(record: &StoryRecord) -> impl Iterator<Item = Warning<'_>> {
    record
        .diagnoses
        .iter()
        .map(|(at, text, _)| Warning { at: *at, text })
}

/// Returns the diagnoses that have raised an alarm.
fn alarms(record: &StoryRecord) -> impl Iterator<Item = Warning<'_>> {
    let alarms = record.diagnoses.iter().filter(|(.., is_alarm)| *is_alarm);
    alarms.map(|(at, text, _)| Warning { at: *at, text })
}

/// Returns all that reaches a person who does not look for it.
fn mail_and_alarms(record: &StoryRecord) -> impl Iterator<Item = Warning<'_>> {
    mail(record).chain(alarms(record))
}

pub(in crate::simulation::fleet) fn judge_story(
    story: &Story,
    record: &StoryRecord,
) -> Vec<Violation> {
    let false_alarm = check_silence_before_mistake(story, record)
        .and_then(|()| check_silence_after_mistake(story, record))
        .and_then(|()| check_one_job_is_not_called_two(story, record));
    let explanations = explanations(story, record);
    let unexplained = unexplained_runs(story, record, &explanations);
    let results = [
        false_alarm,
        check_cause_is_named(record, &explanations),
        check_runs(&unexplained),
        check_suspicion(story, record),
        check_alarm_lasts(story, record),
        check_not_tried(record),
        check_suspected_hosts(story, record),
    ];
    results.into_iter().filter_map(Result::err).collect()
}

/// Returns how long it may take until a mistake, or its end, is noticed.
fn time_to_notice(story: &Story) -> i64 {
    // Some mistakes show only at the third start, and a daily line has one a day.
    3 * story.period.max(DAY) + HOUR
}

fn check_silence_before_mistake(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    // A host in another zone may start the first wrong line half a day early.
    let earliest = story.trouble.start - DAY / 2;
    match mail(record).chain(diagnoses(record)).min() {
        Some(first) if first.at < earliest => first.violates((6, "a correct fleet was not silent")),
        _ => Ok(()),
    }
}

fn check_silence_after_mistake(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    let latest = story.trouble.end + time_to_notice(story);
    let has_no_cause = |notice: &Warning<'_>| story.mistake.is_none() || notice.at > latest;
    match mail_and_alarms(record).find(has_no_cause) {
        Some(notice) => notice.violates((6, "an alarm without a cause")),
        None => Ok(()),
    }
}

fn check_one_job_is_not_called_two(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    let words = story.mistake.map(Mistake::words).unwrap_or_default();
    if words.contains(&TWO_JOBS) {
        return Ok(());
    }
    let mut notices = mail(record).chain(diagnoses(record));
    // docs/reference/run-schedules.md#limits-of-the-comparison: if cron starts a job several times for each due time and its command
    // changes in between, it can pass for two jobs for a few due times. The store does not record whether it
    // was the same host the next time.
    let follows_change = |at: i64| {
        story.mistake == Some(Mistake::FieldsMoreOften)
            && story.may_change_command_in(at - 4 * story.period..at)
    };
    match notices.find(|notice| notice.text.contains(TWO_JOBS) && !follows_change(notice.at)) {
        Some(notice) => notice.violates((5, "one job was called two")),
        None => Ok(()),
    }
}

/// Returns the notices that name the story's mistake.
fn explanations<'a>(story: &Story, record: &'a StoryRecord) -> Vec<Warning<'a>> {
    let Some(mistake) = story.mistake else {
        return Vec::new();
    };
    let misses = diagnoses(record).filter(|notice| notice.text.starts_with("MISSED"));
    let names_mistake = |notice: &Warning<'_>| {
        mistake
            .words()
            .iter()
            .any(|word| notice.text.contains(word))
    };
    mail_and_alarms(record)
        .chain(misses)
        .filter(names_mistake)
        .collect()
}

fn check_cause_is_named(
    record: &StoryRecord,
    explanations: &[Warning<'_>],
) -> Result<(), Violation> {
    match mail_and_alarms(record).next() {
        Some(first) if explanations.is_empty() => first.violates((5, "the cause was never named")),
        _ => Ok(()),
    }
}

/// Returns the intended runs that did not happen exactly once and whose cause was not named in
/// time, each with how often it happened.
fn unexplained_runs(
    story: &Story,
    record: &StoryRecord,
    explanations: &[Warning<'_>],
) -> Vec<(Intent, u32)> {
    let mut unexplained = Vec::new();
    for &intent @ (_, due) in &story.intended {
        let runs = record.runs.get(&intent).copied().unwrap_or(0);
        if runs != 1 && due < END - HOUR && !is_explained(due, story, record, explanations) {
            unexplained.push((intent, runs));
        }
    }
    unexplained
}

fn is_explained(
    due: i64,
    story: &Story,
    record: &StoryRecord,
    explanations: &[Warning<'_>],
) -> bool {
    let is_near =
        |notice: &Warning<'_>, moment: i64| (notice.at - moment).abs() <= time_to_notice(story);
    let is_named_in_time = || explanations.iter().any(|notice| is_near(notice, due));
    match story.mistake {
        // A suspicion is voiced once, and stands for as long as its cause.
        Some(Mistake::StagingSharesTheKey) => {
            let in_time = story.trouble.start..=latest_suspicion(story);
            record.suspected.iter().any(|at| in_time.contains(at))
        }
        // A line that Sunday's has replaced may have been removed on purpose. So its due times
        // are known to be missed only when it starts again, and then all of them have to be.
        Some(Mistake::WeekdayLineStops) => {
            let was_overdue = alarms(record).any(|alarm| (due..due + DAY).contains(&alarm.at));
            let is_in_gap = |&(first, last): &(i64, i64)| (first..=last).contains(&due);
            let was_shown = |notice: &Warning<'_>| notice.at > due;
            let was_missed =
                record.gaps.iter().any(is_in_gap) && explanations.iter().any(was_shown);
            was_overdue || was_missed
        }
        // docs/reference/run-schedules.md#late-starts-and-mismatches: a start is on time within the grace after the due
        // time, or after the start that ran the job. Such a start names no cause. The due time that it was
        // meant for then has to be an alarm.
        Some(Mistake::SchedulerInAnotherZone) => {
            let was_overdue = || alarms(record).any(|alarm| (due..due + DAY).contains(&alarm.at));
            is_named_in_time()
                || (explanations.iter().any(|notice| notice.at < due) && was_overdue())
        }
        // docs/reference/run-schedules.md#limits-of-the-comparison: two jobs under one key may be noticed days later if the command has a
        // host's name in it. The same two commands have to come at two due times in a row, and a host's own
        // name makes its command another one.
        Some(Mistake::OtherProgramSharesTheKey) if story.has_host_name_in_commands() => {
            explanations
                .iter()
                .any(|notice| story.trouble.contains(&notice.at))
        }
        _ => is_named_in_time(),
    }
}

/// Returns when two jobs have to be suspected at the latest.
///
/// docs/reference/run-schedules.md#limits-of-the-comparison: noticing them may take days longer if the command has a host's name in it,
/// or if a deployment changes it. The time to notice begins anew when the commands change.
fn latest_suspicion(story: &Story) -> i64 {
    if story.has_host_name_in_commands() {
        return story.trouble.end;
    }
    let length = time_to_notice(story);
    let starts = story.trouble.clone().step_by(length as usize);
    let mut spans = starts.map(|start| start..start + length);
    let unchanged = spans.find(|span| !story.may_change_command_in(span.clone()));
    unchanged.map_or(story.trouble.end, |span| span.end)
}

fn check_runs(unexplained: &[(Intent, u32)]) -> Result<(), Violation> {
    let Some(&((job, due), runs)) = unexplained.first() else {
        return Ok(());
    };
    let what = format!("job {job} ran {runs} times");
    Err(Violation::new(
        (1, "a run was lost or repeated in silence"),
        due,
        what,
    ))
}

/// Checks that what can only be suspected is said at most once, and changes no status.
fn check_suspicion(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    if let Some(&first) = record.suspected.first()
        && !story.gives_grounds_for_suspicion()
    {
        return Err(Violation::new(
            (5, "a suspicion without grounds"),
            first,
            "a check",
        ));
    }
    // docs/reference/run-schedules.md#limits-of-the-comparison: a suspicion is reported again if the difference returns with other
    // commands, or if a further command appears after the first week.
    let has_news = |first: Warning<'_>, second: Warning<'_>| {
        let has_further_command =
            second.at - first.at > 7 * DAY && second.text.contains("different commands");
        has_further_command || story.may_hide_difference_in(first.at..second.at)
    };
    let said = Vec::from_iter(suspicions(record));
    if let Some(&[_, repeat]) = said.windows(2).find(|it| !has_news(it[0], it[1])) {
        return repeat.violates((6, "a suspicion was repeated"));
    }
    if story.mistake == Some(Mistake::StagingSharesTheKey)
        && let Some(first) = mail(record).chain(diagnoses(record)).min()
    {
        return first.violates((3, "an alarm without proof"));
    }
    Ok(())
}

/// Checks that two jobs on one host are an alarm at every check, for as long as both are started.
fn check_alarm_lasts(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    if story.mistake != Some(Mistake::CopiedLine) {
        return Ok(());
    }
    let proven = story.trouble.start + time_to_notice(story)..story.trouble.end;
    let of_two_jobs = alarms(record).filter(|alarm| alarm.text.contains(TWO_JOBS));
    let alarm_times = Vec::from_iter(of_two_jobs.map(|alarm| alarm.at));
    let is_quiet = |at: &&i64| proven.contains(*at) && alarm_times.binary_search(at).is_err();
    match record.checks.iter().find(is_quiet) {
        Some(&at) => Err(Violation::new(
            (1, "proven jobs were no alarm"),
            at,
            "a check",
        )),
        None => Ok(()),
    }
}

/// Checks that no start has reached the store in the minute before an alarm says that none has.
fn check_not_tried(record: &StoryRecord) -> Result<(), Violation> {
    let arrivals = &record.arrivals;
    for alarm in alarms(record).filter(|alarm| alarm.text.starts_with("NOT TRIED")) {
        let first_recent = arrivals.partition_point(|at| *at < alarm.at - MINUTE);
        if arrivals.get(first_recent).is_some_and(|at| *at < alarm.at) {
            return alarm.violates((5, "a host had just tried"));
        }
    }
    Ok(())
}

/// Checks that a host is reported only as lost: after days without a start, or after an hour if another
/// host has started the job since. No story has a stale crontab.
fn check_suspected_hosts(story: &Story, record: &StoryRecord) -> Result<(), Violation> {
    for (at, host, text) in &record.suspected_hosts {
        // A host's record may be an hour or two behind, and lacks a start that is in progress.
        let mut own = story.starts.iter().filter(|it| it.line.host.name == *host);
        let last = own.rfind(|it| it.at < at - MINUTE).map_or(0, |it| it.at);
        let is_lost = if text.contains("In its place") {
            let is_substitute = |it: &&Start| it.line.host.name != *host;
            let mut substitutes = story.starts.iter().filter(is_substitute);
            at - last > HOUR && substitutes.any(|it| (last..*at).contains(&it.at))
        } else {
            at - last > 4 * DAY - 3 * HOUR
        };
        if !is_lost || !text.contains("has not been seen") {
            return Warning { at: *at, text }.violates((5, "a host is suspected without a cause"));
        }
    }
    Ok(())
}
