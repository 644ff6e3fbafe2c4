//! The time fields that cron does not understand, although `--every` and other schedulers may.
//!
//! Debian's cron and cronie accept a list of `*`, values and ranges. Only `*` and a range can have
//! a step.

use std::collections::BTreeSet;

use crate::cli::CrontabFormat as Format;
use crate::crontab::read::job_line::JobLine;

/// Cron compares these case-sensitively.
const NICKNAMES: [&str; 8] = [
    "@reboot",
    "@hourly",
    "@daily",
    "@midnight",
    "@weekly",
    "@monthly",
    "@yearly",
    "@annually",
];

#[derive(PartialEq, Eq)]
struct Field {
    title: &'static str,
    lowest: u16,
    highest: u16,
    /// The names of its values, starting at the lowest.
    names: &'static [&'static str],
}

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

const DAY: Field = Field::new("day-of-month", 1, 31, &[]);
const WEEKDAY: Field = Field::new("day-of-week", 0, 7, &WEEKDAYS);
const FIELDS: [Field; 5] = [
    Field::new("minute", 0, 59, &[]),
    Field::new("hour", 0, 23, &[]),
    DAY,
    Field::new("month", 1, 12, &MONTHS),
    WEEKDAY,
];

/// A part of a line that cron does not understand.
pub(super) struct Unreadable {
    pub what: String,
    pub remedy: String,
}

/// Returns what cron does not understand in the time fields of a job.
pub(super) fn unreadable_times(job: &JobLine<'_>, is_cronie_possible: bool) -> Vec<Unreadable> {
    let mut texts = job.fields.split(' ').zip(&FIELDS);
    // All later fields are shifted, so there is no point in looking at them.
    if let Some((_, field)) = texts.clone().find(|(text, _)| has_odd_space(text)) {
        let place = if job.fields.starts_with('@') {
            "schedule".to_owned()
        } else {
            format!("{} field", field.title)
        };
        return vec![Unreadable {
            what: format!("the no-break space or other special space in the {place}"),
            remedy: "replace it with an ordinary space".to_owned(),
        }];
    }

    let mut found = Vec::new();
    if !is_cronie_possible && job.head.trim_start().starts_with('-') {
        found.push(Unreadable {
            what: "the '-' before the time fields".to_owned(),
            remedy: "remove it".to_owned(),
        });
    }
    if job.fields.starts_with('@') {
        found.extend(unreadable_nickname(&job.fields));
        return found;
    }

    for (text, field) in &mut texts {
        let mut items = text.split(',');
        if let Some(item) = items.find(|item| !field.accepts(item, is_cronie_possible)) {
            let shown = if item.is_empty() { text } else { item };
            found.push(Unreadable {
                what: format!("'{shown}' in the {} field", field.title),
                remedy: field.remedy(item, job),
            });
        }
    }
    found
}

/// Returns the ranges that end before they begin. `Sat-Sun` is one, because Sunday is 0.
pub(super) fn backward_ranges(job: &JobLine<'_>) -> Vec<Unreadable> {
    let mut found = Vec::new();
    for (text, field) in job.fields.split(' ').zip(&FIELDS) {
        for item in text.split(',') {
            if let Some(range) = field.range(item)
                && range.first > range.last
            {
                found.push(field.misread(item, range));
            }
        }
    }
    found
}

/// Returns the weekdays and ranges with a 7, for which BusyBox fills in the whole week.
pub(super) fn items_with_weekday_seven(job: &JobLine<'_>) -> Vec<Unreadable> {
    let weekdays = job.fields.split(' ').nth(4).unwrap_or_default();
    let items: Vec<_> = weekdays
        .split(',')
        .filter_map(|item| Some((item, WEEKDAY.range(item)?)))
        .collect();

    // With `1-7`, the whole week is what was meant.
    let meant: BTreeSet<_> = items
        .iter()
        .flat_map(|(_, range)| WEEKDAY.values(*range))
        .collect();
    if meant.len() == WEEKDAYS.len() {
        return Vec::new();
    }

    items
        .into_iter()
        .filter(|(_, range)| range.first == 7 || range.last == 7)
        .map(|(item, range)| WEEKDAY.misread(item, range))
        .collect()
}

/// A value or a range in a field's list.
#[derive(Clone, Copy)]
struct Range {
    first: u16,
    last: u16,
    step: u16,
}

fn has_odd_space(text: &str) -> bool {
    text.contains(|c: char| c.is_whitespace() && !c.is_ascii())
}

fn unreadable_nickname(name: &str) -> Option<Unreadable> {
    if NICKNAMES.contains(&name) {
        return None;
    }

    let remedy = match NICKNAMES.iter().find(|it| it.eq_ignore_ascii_case(name)) {
        Some(right) => format!("write {right} instead"),
        None => format!("write five time fields, or one of {}", NICKNAMES.join(", ")),
    };
    Some(Unreadable {
        what: format!("the schedule '{name}'"),
        remedy,
    })
}

impl Field {
    const fn new(
        title: &'static str,
        lowest: u16,
        highest: u16,
        names: &'static [&'static str],
    ) -> Self {
        Self {
            title,
            lowest,
            highest,
            names,
        }
    }

    /// Returns whether cron accepts one item of a list.
    fn accepts(&self, item: &str, is_cronie_possible: bool) -> bool {
        let is_value = |text| self.value(text).is_some();
        let is_range = |text: &str| match text.split_once('-') {
            Some((first, last)) => self.value(first).and(self.value(last)).is_some(),
            None => text == "*",
        };

        // Cronie picks a random value. Other crons take the first number, so they need one.
        if let Some((first, last)) = item.split_once('~') {
            let begins_well = is_value(first) || (first.is_empty() && is_cronie_possible);
            return begins_well && (last.is_empty() || is_value(last));
        }
        match item.split_once('/') {
            Some((range, step)) => is_range(range) && number(step).is_some_and(|step| step > 0),
            None => is_range(item) || is_value(item),
        }
    }

    fn value(&self, text: &str) -> Option<u16> {
        let mut named = (self.lowest..).zip(self.names);
        match named.find(|(_, name)| name.eq_ignore_ascii_case(text)) {
            Some((value, _)) => Some(value),
            None => number(text).filter(|value| (self.lowest..=self.highest).contains(value)),
        }
    }

    fn range(&self, item: &str) -> Option<Range> {
        let (ends, step) = item.split_once('/').unwrap_or((item, "1"));
        let (first, last) = ends.split_once('-').unwrap_or((ends, ends));
        Some(Range {
            first: self.value(first)?,
            last: self.value(last)?,
            step: number(step).filter(|step| *step > 0)?,
        })
    }

    /// Returns the values that a range is meant to have. A backward one wraps around, and Sunday is 0.
    fn values(&self, Range { first, last, step }: Range) -> BTreeSet<u16> {
        let highest = if *self == WEEKDAY { 6 } else { self.highest };
        let count = highest - self.lowest + 1;
        let end = if last < first { last + count } else { last };

        (first..=end)
            .step_by(step.into())
            .map(|value| self.lowest + (value - self.lowest) % count)
            .collect()
    }

    /// Describes an item that cron accepts but misreads, with a spelling that suits every cron.
    fn misread(&self, item: &str, range: Range) -> Unreadable {
        let values = Vec::from_iter(self.values(range));
        let runs: Vec<_> = values
            .chunk_by(|value, next| value + 1 == *next)
            .map(|run| match run {
                [first, .., last] => format!("{first}-{last}"),
                single => single[0].to_string(),
            })
            .collect();

        Unreadable {
            what: format!("'{item}' in the {} field", self.title),
            remedy: format!("write {} instead", runs.join(",")),
        }
    }

    /// Returns what to write in place of an item that cron refuses.
    fn remedy(&self, item: &str, job: &JobLine<'_>) -> String {
        if let Some(spelling) = self.equivalent(item) {
            return format!("write {spelling} instead");
        }
        if let Some((spelling, test)) = self.equivalent_with_test(item, job.format) {
            let test = job.escape_percent(&test);
            return format!("write {spelling} instead, and begin the command with: {test} &&");
        }
        if *self == DAY
            && let Some(day) = item.strip_suffix(['W', 'w'])
            && self.value(day).is_some()
        {
            return format!("cron cannot pick the nearest weekday, so write a fixed day: {day}");
        }

        let (lowest, highest) = (self.lowest, self.highest);
        format!("write *, a number from {lowest} to {highest}, or a range or list of such numbers")
    }

    /// Returns cron's own spelling of an item, if it has one.
    fn equivalent(&self, item: &str) -> Option<String> {
        let spelling = match item.split_once('/') {
            Some(("" | "?", step)) => format!("*/{step}"),
            Some((first, step)) => {
                let first = self.value(first)?;
                // A week ends on Saturday, although 7 is another number for Sunday.
                let last = if *self == WEEKDAY { 6 } else { self.highest };
                format!("{first}-{}/{step}", last.max(first))
            }
            None if item == "?" => "*".to_owned(),
            None => {
                let names: Vec<_> = item.split('-').map(abbreviated).collect();
                names.join("-")
            }
        };
        self.accepts(&spelling, false).then_some(spelling)
    }

    /// For an item such as `L`, returns a spelling with more days, and a shell test that picks the
    /// right one.
    fn equivalent_with_test(&self, item: &str, format: Format) -> Option<(String, String)> {
        // BusyBox's date has no relative dates.
        let day_after = |days: u32| match format {
            Format::Busybox => format!("$(date -d @$(($(date +%s) + {days} * 86400)) +%d)"),
            Format::User | Format::System => format!("$(date -d '+{days} day' +%d)"),
        };

        if *self == DAY && item.eq_ignore_ascii_case("L") {
            return Some(("28-31".to_owned(), format!("[ {} = 01 ]", day_after(1))));
        }
        if *self != WEEKDAY {
            return None;
        }

        let (weekday, week) = match item.strip_suffix(['L', 'l']) {
            Some(weekday) => (weekday.trim_end_matches('#'), None),
            None => {
                let (weekday, week) = item.split_once('#')?;
                (weekday, Some(number(week)?))
            }
        };
        let test = match week {
            Some(week) => format!("[ $((($(date +%e) + 6) / 7)) = {week} ]"),
            None => format!("[ {} -le 7 ]", day_after(7)),
        };
        Some((self.value(weekday)?.to_string(), test))
    }
}

/// Turns `Monday` into `Mon`, and leaves a number as it is.
fn abbreviated(value: &str) -> &str {
    let is_name = value.bytes().all(|byte| byte.is_ascii_alphabetic());
    value.get(..3).filter(|_| is_name).unwrap_or(value)
}

fn number(text: &str) -> Option<u16> {
    // `parse` would also accept a plus sign, and more leading zeros than fit into cron's buffer.
    let is_plain = text.len() <= 10 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain)
}
