//! The value of `--every`, including the forms in which other schedulers write a schedule.

use std::time::Duration;

use super::since::WEEKDAYS;
use super::values::up_to_a_year;
use crate::durations::duration;
use crate::schedule::Every;

const MINUTE: Duration = Duration::from_secs(60);

pub(crate) fn every(text: &str) -> Result<Every, String> {
    own_form(text).or_else(|why| match translated(text.trim()) {
        Some(own) => own_form(&own?),
        None => Err(why),
    })
}

fn own_form(text: &str) -> Result<Every, String> {
    let starts_with_number = text.split_whitespace().next().is_some_and(|word| {
        word.chars()
            .all(|c| c.is_ascii_digit() || "-,/".contains(c))
    });
    if text.contains(['*', '@', '=']) || (starts_with_number && duration(text).is_err()) {
        return text.trim().parse().map(Every::Calendar);
    }
    let length = duration(text).map_err(|why| format!("{why}, nor five crontab fields"))?;
    if length < Duration::from_secs(10) {
        return Err("must be at least 10s, or five crontab fields in quotes".to_owned());
    }
    // Whoever writes 15 probably means minutes.
    if length < MINUTE && text.trim().ends_with(|c: char| c.is_ascii_digit()) {
        return Err(format!("needs a unit: {0}s or {0}m", text.trim()));
    }
    up_to_a_year(text).map(Every::Interval)
}

/// Returns another scheduler's form in dblock's, or what to write instead. Returns `None` if it
/// is no such form.
fn translated(text: &str) -> Option<Result<String, String>> {
    let words = Vec::from_iter(text.split_whitespace());
    let (first, rest) = (*words.first()?, words[1..].join(" "));
    if let Some(zone) = first.strip_prefix("TZ=").or(first.strip_prefix("CRON_TZ=")) {
        let fields = translated(&rest).unwrap_or(Ok(rest));
        return Some(fields.map(|fields| format!("CRON_TZ={zone} {fields}")));
    }
    Some(match (first, words.len()) {
        ("@every", _) => Ok(rest),
        (_, 5) if words.iter().any(|word| is_random(word)) => Err(random_advice(text)),
        (_, 6 | 7) if !text.contains([';', ':']) => Err(format!(
            "crontab has five fields; if the first is seconds, as in Quartz and Spring, write '{}'; \
             if the last is the year, as in AWS, write '{}'; and check that 0 is Sunday",
            words[1..6].join(" ").replace('?', "*"),
            words[..5].join(" ").replace('?', "*"),
        )),
        _ => on_calendar(text.trim_start_matches("OnCalendar="))?,
    })
}

/// Returns whether a field has cronie's `~` or Jenkins' `H`.
fn is_random(field: &str) -> bool {
    field.contains('~') || field.starts_with('H')
}

fn random_advice(fields: &str) -> String {
    let form = if fields.contains('~') {
        "cronie's ~"
    } else {
        "Jenkins' H"
    };
    match earliest_times(fields) {
        Ok((earliest, spread)) => format!(
            "{form} is a random time, and the hosts need the same one; write '{earliest}' and add \
             --grace {}m",
            spread.as_secs() / 60 + 5
        ),
        Err(why) => why,
    }
}

/// Replaces the random minutes and hours in five fields by their earliest values. Returns the
/// fields, and how much later a start may come.
pub(crate) fn earliest_times(fields: &str) -> Result<(String, Duration), String> {
    let (mut earliest, mut spread) = (Vec::new(), Duration::ZERO);
    let units = [(59, MINUTE), (23, MINUTE * 60)].map(Some).into_iter();
    for (field, unit) in fields.split_whitespace().zip(units.chain([None; 3])) {
        let mut parts = Vec::new();
        let mut widest = Duration::ZERO;
        for part in field.split(',') {
            if !is_random(part) {
                parts.push(part.to_owned());
                continue;
            }
            let (highest, length) = unit.ok_or("a random day differs between hosts; choose one")?;
            let (first, width) = earliest_value(part, highest).ok_or("not a random range")?;
            parts.push(first);
            widest = widest.max(length * width);
        }
        earliest.push(parts.join(","));
        spread += widest;
    }
    Ok((earliest.join(" "), spread))
}

/// Reads `~`, `10~40`, `H` or `H(10-40)`, each with an optional step.
fn earliest_value(part: &str, highest: u32) -> Option<(String, u32)> {
    let (range, step) = part
        .split_once('/')
        .map_or((part, None), |(a, b)| (a, Some(b)));
    let range = range.trim_matches(['H', '(', ')']);
    let (low, high) = range.split_once(['~', '-']).unwrap_or((range, ""));
    let bound = |text: &str, usual| {
        if text.is_empty() {
            Some(usual)
        } else {
            text.parse().ok()
        }
    };
    let (low, high) = (
        bound(low, 0)?,
        bound(high, highest).filter(|it| *it <= highest)?,
    );
    let width = high.checked_sub(low)?;
    Some(match step {
        Some(step) => {
            let widest = step.parse::<u32>().ok()?.checked_sub(1)?;
            (format!("{low}-{high}/{step}"), widest.min(width))
        }
        None => (low.to_string(), width),
    })
}

/// Translates a calendar event of systemd.time(7): `[WEEKDAYS] [DATE] [TIME] [ZONE]`.
fn on_calendar(text: &str) -> Option<Result<String, String>> {
    let mut words = text.split_whitespace().peekable();
    let named = match words.peek()?.to_ascii_lowercase().as_str() {
        "minutely" => Some("* * * * *"),
        "hourly" => Some("0 * * * *"),
        "daily" => Some("0 0 * * *"),
        "monthly" => Some("0 0 1 * *"),
        "quarterly" => Some("0 0 1 1,4,7,10 *"),
        "yearly" | "annually" => Some("0 0 1 1 *"),
        "weekly" => {
            let why = "systemd's week begins on Monday and cron's on Sunday; write '0 0 * * 1' or @weekly";
            return Some(Err(why.to_owned()));
        }
        _ => None,
    };
    let fields = match named {
        Some(fields) => words.next().map(|_| Ok(fields.to_owned()))?,
        None => {
            let weekdays = words
                .next_if(|word| weekdays(word).is_some())
                .and_then(weekdays);
            let date = words.next_if(|word| word.contains(['-', '~']) && !word.contains(':'));
            let time = words.next_if(|word| word.contains(':'));
            weekdays
                .as_ref()
                .map(|_| "")
                .or(time)
                .or(date.filter(|it| it.contains('*')))?;
            event_fields(weekdays, date.unwrap_or("*-*"), time.unwrap_or("0:0")).ok_or_else(|| {
                "this OnCalendar form of systemd has seconds, a year, a last day, or both a weekday and \
                 a day, which crontab fields write differently; write those, as in '0 2 * * MON#1' or \
                 '0 2 L * *'"
                    .to_owned()
            })
        }
    };
    let zone = words.next().map(|name| format!("CRON_TZ={name} "));
    words
        .next()
        .is_none()
        .then(|| Ok(zone.unwrap_or_default() + &fields?))
}

/// Reads `Mon..Fri` or `Sat,Sunday`, and returns a field of numbers.
fn weekdays(text: &str) -> Option<String> {
    let number = |name: &str| {
        let is_named = |day: &&str| {
            [*day, &day[..3]]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        Some((WEEKDAYS.iter().position(is_named)? + 1).to_string())
    };
    let text = text.replace("..", "-");
    let range = |part: &str| {
        Some(
            part.split('-')
                .map(number)
                .collect::<Option<Vec<_>>>()?
                .join("-"),
        )
    };
    let parts = text.split_terminator(',').map(range);
    Some(parts.collect::<Option<Vec<_>>>()?.join(","))
}

fn event_fields(weekdays: Option<String>, date: &str, time: &str) -> Option<String> {
    let (["*", month, day] | [month, day]) = Vec::from_iter(date.split('-'))[..] else {
        return None;
    };
    let ([hour, minute, "0" | "00"] | [hour, minute]) = Vec::from_iter(time.split(':'))[..] else {
        return None;
    };
    // systemd needs both the day and the weekday to match, and cron either of them.
    if date.contains('~') || weekdays.is_some() && day != "*" {
        return None;
    }
    let field = |text: &str, highest: u8| {
        let parts = text.split(',').map(|part| match part.split_once('/') {
            Some((from, step)) if from.parse::<u8>().is_ok() => format!("{from}-{highest}/{step}"),
            _ => part.replace("..", "-"),
        });
        Vec::from_iter(parts).join(",")
    };
    let fields = [(minute, 59), (hour, 23), (day, 31), (month, 12)];
    let fields = fields.map(|(text, highest)| field(text, highest)).join(" ");
    Some(format!("{fields} {}", weekdays.as_deref().unwrap_or("*")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_of_another_scheduler_is_accepted_or_named() {
        let table = "\
            TZ=Europe/London 0 2 * * *   | CRON_TZ=Europe/London 0 2 * * *
            @every 1h30m                 | 5400s
            @midnight                    | @midnight
            daily                        | 0 0 * * *
            Mon..Fri 02:00               | 00 02 * * 1-5
            OnCalendar=*-*-* 02:30:00    | 30 02 * * *
            Sat,Sunday *:0/15 UTC        | CRON_TZ=UTC 0-59/15 * * * 6,7
            *-01,07-01 6..8:00           | 00 6-8 01 01,07 *
            weekly                       | write '0 0 * * 1' or @weekly
            Mon *-*-1..7 02:00           | OnCalendar form of systemd
            2027-*-* 02:00:30            | OnCalendar form of systemd
            10~40 2 * * *                | cronie's ~ is a random time, and the hosts need the same one; write '10 2 * * *' and add --grace 35m
            H H(0-3) * * *               | write '0 0 * * *' and add --grace 244m
            TZ=UTC H/15 * * * *          | write '0-59/15 * * * *' and add --grace 19m
            0 2 * * H                    | a random day
            0 0 2 * * ?                  | write '0 2 * * *'
            0 2 * *                      | five time fields
            soon                         | not a duration";
        for line in table.lines() {
            let (text, expected) = line.split_once('|').expect(line);
            match every(text.trim()) {
                Ok(Every::Calendar(calendar)) => assert_eq!(calendar.to_string(), expected.trim()),
                Ok(Every::Interval(length)) => assert_eq!(format!("{length:?}"), expected.trim()),
                Err(why) => assert!(why.contains(expected.trim()), "{line}: {why}"),
            }
        }
    }
}
