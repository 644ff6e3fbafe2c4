//! Judges what happened by what the schedulers intended.

use jiff::Timestamp;

use super::play::Record;
use super::scheduler::{DAY, HOUR, MINUTE};
use super::story::{END, Story};

/// The kind of a fault, and an example.
type Fault = (&'static str, String);

pub(super) fn judge(story: &Story, record: &Record) -> Result<(), Fault> {
    // Some mistakes show only at the third start, and a daily line has one a day.
    let in_time = 3 * story.period.max(DAY) + HOUR;
    let alarms = || record.diagnoses.iter().filter(|(.., is_alarm)| *is_alarm);
    let diagnoses = record.diagnoses.iter().map(|(at, text, _)| (at, text));
    let mail = || record.mail.iter().map(|(at, text)| (at, text));

    // A host in another zone may start the first wrong line half a day early.
    let first_sign = mail().chain(diagnoses).min();
    if let Some((at, text)) = first_sign.filter(|(at, _)| **at < story.trouble.start - DAY / 2) {
        return Err(("a correct fleet was not silent", example(*at, text)));
    }
    let loud = Vec::from_iter(mail().chain(alarms().map(|(at, text, _)| (at, text))));
    let is_stale = |at: i64| story.mistake.is_none() || at > story.trouble.end + in_time;
    if let Some((at, text)) = loud.iter().find(|(at, _)| is_stale(**at)) {
        return Err(("an alarm without a cause", example(**at, text)));
    }

    let words = story.mistake.map_or(&[][..], |mistake| mistake.words());
    let misses = record.diagnoses.iter().map(|(at, text, _)| (at, text));
    let misses = misses.filter(|(_, text)| text.starts_with("MISSED"));
    let is_right = |(_, text): &(&i64, &String)| words.iter().any(|word| text.contains(word));
    let right = Vec::from_iter(loud.iter().copied().chain(misses).filter(is_right));
    if let Some((at, text)) = loud.first().filter(|_| right.is_empty()) {
        return Err(("the cause was never named", example(**at, text)));
    }
    for &intent @ (job, due) in &story.intended {
        let runs = record.runs.get(&intent).copied().unwrap_or(0);
        let is_told = || right.iter().any(|(at, _)| (**at - due).abs() <= in_time);
        if runs != 1 && due < END - HOUR && !is_told() {
            let what = format!("{job} ran {runs} times");
            return Err(("a run was lost or repeated in silence", example(due, &what)));
        }
    }

    for (at, text, _) in alarms().filter(|(_, text, _)| text.starts_with("NOT TRIED")) {
        let recent = record
            .arrivals
            .partition_point(|start| *start < at - MINUTE);
        if record.arrivals.get(recent).is_some_and(|start| start < at) {
            return Err(("a host had just tried", example(*at, text)));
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
