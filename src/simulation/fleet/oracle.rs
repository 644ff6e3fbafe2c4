//! Judges what happened by what the schedulers intended.

use jiff::Timestamp;

use super::play::Record;
use super::scheduler::{DAY, HOUR, MINUTE};
use super::story::{END, Story};

/// The rule that was broken, and an example.
type Violation = (&'static str, String);

/// Something that people or monitoring were told, and when.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Warning<'a> {
    at: i64,
    text: &'a str,
}

impl Warning<'_> {
    fn violates(self, rule: &'static str) -> Result<(), Violation> {
        Err((rule, example(self.at, self.text)))
    }
}

fn mail(record: &Record) -> impl Iterator<Item = Warning<'_>> {
    record
        .mail
        .iter()
        .map(|(at, text)| Warning { at: *at, text })
}

fn diagnoses(record: &Record) -> impl Iterator<Item = Warning<'_>> {
    record
        .diagnoses
        .iter()
        .map(|(at, text, _)| Warning { at: *at, text })
}

/// Returns the diagnoses that have raised an alarm.
fn alarms(record: &Record) -> impl Iterator<Item = Warning<'_>> {
    let alarms = record.diagnoses.iter().filter(|(.., is_alarm)| *is_alarm);
    alarms.map(|(at, text, _)| Warning { at: *at, text })
}

/// Returns all that reaches a person who does not look for it.
fn mail_and_alarms(record: &Record) -> impl Iterator<Item = Warning<'_>> {
    mail(record).chain(alarms(record))
}

pub(super) fn judge(story: &Story, record: &Record) -> Result<(), Violation> {
    check_silence_before_mistake(story, record)?;
    check_silence_after_mistake(story, record)?;
    let explanations = explanations(story, record);
    if explanations.is_empty()
        && let Some(first) = mail_and_alarms(record).next()
    {
        return first.violates("the cause was never named");
    }
    check_runs(story, record, &explanations)?;
    check_not_tried(record)
}

/// Returns how long it may take until a mistake, or its end, is noticed.
fn time_to_notice(story: &Story) -> i64 {
    // Some mistakes show only at the third start, and a daily line has one a day.
    3 * story.period.max(DAY) + HOUR
}

fn check_silence_before_mistake(story: &Story, record: &Record) -> Result<(), Violation> {
    // A host in another zone may start the first wrong line half a day early.
    let earliest = story.trouble.start - DAY / 2;
    match mail(record).chain(diagnoses(record)).min() {
        Some(first) if first.at < earliest => first.violates("a correct fleet was not silent"),
        _ => Ok(()),
    }
}

fn check_silence_after_mistake(story: &Story, record: &Record) -> Result<(), Violation> {
    let latest = story.trouble.end + time_to_notice(story);
    let has_no_cause = |notice: &Warning<'_>| story.mistake.is_none() || notice.at > latest;
    match mail_and_alarms(record).find(has_no_cause) {
        Some(notice) => notice.violates("an alarm without a cause"),
        None => Ok(()),
    }
}

/// Returns the notices that name the story's mistake.
fn explanations<'a>(story: &Story, record: &'a Record) -> Vec<Warning<'a>> {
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

/// Checks that each intended run has happened once, unless the cause was named in time.
fn check_runs(
    story: &Story,
    record: &Record,
    explanations: &[Warning<'_>],
) -> Result<(), Violation> {
    for &intent @ (job, due) in &story.intended {
        let runs = record.runs.get(&intent).copied().unwrap_or(0);
        if runs == 1 || due >= END - HOUR {
            continue;
        }
        let is_in_time = |notice: &Warning<'_>| (notice.at - due).abs() <= time_to_notice(story);
        if !explanations.iter().any(is_in_time) {
            let what = format!("{job} ran {runs} times");
            return Err(("a run was lost or repeated in silence", example(due, &what)));
        }
    }
    Ok(())
}

/// Checks that no start has reached the store in the minute before an alarm says that none has.
fn check_not_tried(record: &Record) -> Result<(), Violation> {
    let arrivals = &record.arrivals;
    for alarm in alarms(record).filter(|alarm| alarm.text.starts_with("NOT TRIED")) {
        let first_recent = arrivals.partition_point(|at| *at < alarm.at - MINUTE);
        if arrivals.get(first_recent).is_some_and(|at| *at < alarm.at) {
            return alarm.violates("a host had just tried");
        }
    }
    Ok(())
}

fn example(at: i64, text: &str) -> String {
    format!(
        "{}: {text}",
        Timestamp::from_millisecond(at).expect("a time")
    )
}
