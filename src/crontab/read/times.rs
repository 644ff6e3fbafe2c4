//! `--every` and `--grace` for the time fields of some lines.

use std::time::Duration;

use super::job_line::JobLine;
use super::tested_days::{TestedDays, WEEKDAYS};
use crate::cli::{self, CrontabFormat as Format};
use crate::durations;
use crate::schedule::{Calendar, Every, default_grace};

/// The schedule of one line.
#[derive(Clone, Debug)]
pub(in crate::crontab) struct Times {
    /// The earliest times at which cron starts it, as `--every` reads them.
    fields: String,
    /// How much later cron may start it.
    spread: Duration,
    /// The shortest time between two starts.
    pub period: Duration,
}

impl Times {
    /// Returns `None` for a line that has no due times.
    pub(in crate::crontab) fn from_job(job: &JobLine<'_>) -> Result<Option<Self>, String> {
        let (mut fields, mut spread) = match &*job.fields {
            "@reboot" => return Ok(None),
            fields => cli::replace_random_with_earliest(fields)?,
        };
        if job.format == Format::Busybox {
            fields = fields_for_busybox(&fields);
        }
        if let Some(delay) = job.variable("RANDOM_DELAY")
            && let Ok(minutes) = delay.parse::<u16>()
        {
            spread += Duration::from_secs(60) * minutes.into();
        }

        let calendar = match fields.parse::<Calendar>() {
            Err(why) if why == Calendar::NEVER => return Ok(None),
            calendar => calendar?,
        };
        Ok(Some(Self {
            period: calendar.min_period(),
            fields,
            spread,
        }))
    }

    /// Returns whether the job is due at each start of the line, with this value of `--every`.
    pub(super) fn is_due_at_each_start(&self, every: &str) -> bool {
        match cli::parse_every(every) {
            Ok(Every::Calendar(due)) => self
                .fields
                .parse::<Calendar>()
                .is_ok_and(|starts| due.includes(&starts)),
            Ok(Every::Interval(interval)) => interval <= self.period,
            Err(_) => false,
        }
    }

    /// Returns the times at which the line starts and its date test is true, if these are the last
    /// day or the first such weekday of each of its months.
    pub(in crate::crontab) fn on_tested_days(
        &self,
        job: &JobLine<'_>,
        tested: TestedDays,
    ) -> Option<Self> {
        // With these variables, cron and date(1) may be in different zones, and so on different days.
        let has_zone = job.zone("TZ").is_some() || job.zone("CRON_TZ").is_some();
        if has_zone || job.cut.is_some() {
            return None;
        }

        let fields: Vec<_> = as_five_fields(&self.fields).split(' ').collect();
        let [minute, hour, _, month, _] = fields[..] else {
            return None;
        };
        let on = |day: &str, weekday: &str| format!("{minute} {hour} {day} {month} {weekday}");
        let starts: Calendar = self.fields.parse().ok()?;
        let starts_exactly = |fields: String| {
            let other = fields.parse::<Calendar>();
            other.is_ok_and(|other| other.includes(&starts) && starts.includes(&other))
        };
        let on_first = |weekday: usize| {
            let name = WEEKDAYS[weekday][..3].to_uppercase();
            match job.format {
                // BusyBox ends a line at any `#`.
                Format::Busybox => on("1-7", &format!("+{name}")),
                Format::User | Format::System => on("*", &format!("{name}#1")),
            }
        };

        let fields = match tested {
            TestedDays::LastOfMonth => on("L", "*"),
            TestedDays::Weekday(day) if starts_exactly(on("1-7", "*")) => on_first(day),
            TestedDays::Weekday(_) => return None,
            TestedDays::FirstWeek => (0..WEEKDAYS.len())
                .find(|day| starts_exactly(on("*", &day.to_string())))
                .map(on_first)?,
        };
        let due: Calendar = fields.parse().ok()?;
        if !starts.includes(&due) {
            return None;
        }

        Some(Self {
            period: due.min_period(),
            fields,
            spread: self.spread,
        })
    }

    pub(super) fn with_delay(mut self, delay: Duration) -> Self {
        self.spread += delay;
        self
    }
}

/// Spells out the names that a line with a date test may have in place of its fields.
fn as_five_fields(fields: &str) -> &str {
    match fields {
        "@hourly" => "0 * * * *",
        "@daily" | "@midnight" => "0 0 * * *",
        "@weekly" => "0 0 * * 0",
        _ => fields,
    }
}

/// BusyBox counts a step in the days of the month from 0.
fn fields_for_busybox(fields: &str) -> String {
    let mut fields: Vec<_> = fields.split(' ').map(str::to_owned).collect();
    if let Some(days) = fields.get_mut(2)
        && let Some(step) = days.strip_prefix("*/")
    {
        *days = format!("{step}-31/{step}");
    }
    fields.join(" ")
}

/// Returns the value of `--every` for all lines of one job.
pub(in crate::crontab) fn every_value<'a>(
    job: &JobLine<'_>,
    lines: impl IntoIterator<Item = &'a Times>,
) -> String {
    let mut all = Vec::new();
    for times in lines {
        if !all.contains(&&*times.fields) {
            all.push(&times.fields);
        }
    }

    let fields = all.join("; ");
    match job.zone("CRON_TZ") {
        Some(zone) => format!("CRON_TZ={zone} {fields}"),
        None => fields,
    }
}

/// Returns the value of `--grace`, if any line may start late.
pub(in crate::crontab) fn grace_value<'a>(
    lines: impl IntoIterator<Item = &'a Times>,
) -> Option<String> {
    let longest = lines
        .into_iter()
        .filter(|times| !times.spread.is_zero())
        .map(|times| times.spread + default_grace(times.period))
        .max()?;
    Some(format!("{}m", longest.as_secs().div_ceil(60)))
}

/// Returns whether the starts of some lines fit a given `--every` and `--grace`.
pub(in crate::crontab) fn starts_fit_every(lines: &str, every: &str, grace: Option<&str>) -> bool {
    let Ok(starts) = lines.parse::<Calendar>() else {
        return true;
    };
    let grace = grace
        .and_then(|text| durations::duration(text).ok())
        .unwrap_or_default();

    match cli::parse_every(every) {
        Ok(Every::Calendar(due)) => {
            let both_name_a_zone = lines.starts_with("CRON_TZ=") && every.starts_with("CRON_TZ=");
            let zones_differ = both_name_a_zone && starts.zone() != due.zone();
            !zones_differ && fits_calendar(&starts, &due, grace)
        }
        Ok(Every::Interval(interval)) => fits_interval(&starts, interval, grace),
        Err(_) => false,
    }
}

fn fits_calendar(starts: &Calendar, due: &Calendar, grace: Duration) -> bool {
    if !starts.includes(due) {
        return false;
    }
    if due.includes(starts) {
        return true;
    }

    // With a long grace, a line deliberately starts more often than its job is due.
    let shortest_gap = due.min_period();
    grace >= shortest_gap / 2 || starts.is_never_later_than(due, grace)
}

fn fits_interval(starts: &Calendar, interval: Duration, grace: Duration) -> bool {
    // Time fields have no seconds, so they don't show how often such a job starts. One that runs every
    // 30 s has a second entry, which begins with `sleep 30`.
    if interval < Duration::from_secs(60) {
        return true;
    }

    let (shortest_gap, longest_gap) = starts.min_and_max_period();
    let has_long_grace = grace >= interval / 2;
    let starts_too_often = shortest_gap <= interval / 2
        && !has_long_grace
        && !starts.comes_in_bursts(grace, interval / 2);
    let starts_too_rarely = longest_gap > interval + grace.max(interval / 4);
    !starts_too_often && !starts_too_rarely
}
