//! `--every` and `--grace` for the time fields of some lines.

use std::time::Duration;

use super::table::Job;
use crate::cli::{self, CrontabFormat as Format};
use crate::schedule::{Calendar, Every, default_grace};

/// The schedule of one line.
#[derive(Clone, Debug)]
pub(super) struct Times {
    /// The earliest times at which cron starts it, as `--every` reads them.
    fields: String,
    /// How much later cron may start it.
    spread: Duration,
    /// The shortest time between two starts.
    pub period: Duration,
}

impl Times {
    /// Returns `None` for a line that has no due times.
    pub(super) fn of(job: &Job<'_>) -> Result<Option<Self>, String> {
        let (mut fields, mut spread) = match &*job.fields {
            "@reboot" => return Ok(None),
            fields => cli::earliest_times(fields)?,
        };
        if job.format == Format::Busybox {
            fields = as_busybox_reads(&fields);
        }
        let minutes = job
            .variable("RANDOM_DELAY")
            .and_then(|it| it.parse::<u16>().ok());
        spread += Duration::from_secs(60) * minutes.unwrap_or(0).into();
        let calendar = match fields.parse::<Calendar>() {
            Err(why) if why == Calendar::NEVER => return Ok(None),
            calendar => calendar?,
        };
        Ok(Some(Self {
            period: calendar.gaps().0,
            fields,
            spread,
        }))
    }

    pub(super) fn delayed(mut self, delay: Duration) -> Self {
        self.spread += delay;
        self
    }
}

/// BusyBox counts a step in the days of the month from 0.
fn as_busybox_reads(fields: &str) -> String {
    let mut fields = Vec::from_iter(fields.split(' ').map(str::to_owned));
    if let Some(days) = fields.get_mut(2)
        && let Some(step) = days.strip_prefix("*/")
    {
        *days = format!("{step}-31/{step}");
    }
    fields.join(" ")
}

/// Returns the value of `--every` for all lines of one job.
pub(super) fn every<'a>(job: &Job<'_>, lines: impl IntoIterator<Item = &'a Times>) -> String {
    let mut all = Vec::new();
    for times in lines {
        if !all.contains(&&*times.fields) {
            all.push(&times.fields);
        }
    }
    let zone = job
        .variable("CRON_TZ")
        .map(|name| format!("CRON_TZ={name} "));
    zone.unwrap_or_default() + &all.join("; ")
}

/// Returns the value of `--grace`, if any line may start late.
pub(super) fn grace<'a>(lines: impl IntoIterator<Item = &'a Times>) -> Option<String> {
    let late = lines.into_iter().filter(|times| !times.spread.is_zero());
    let longest = late.map(|it| it.spread + default_grace(it.period)).max()?;
    Some(format!("{}m", longest.as_secs().div_ceil(60)))
}

/// Returns whether the starts of some lines fit a given `--every` and `--grace`.
pub(super) fn fits(lines: &str, every: &str, grace: Option<&str>) -> bool {
    let Ok(starts) = lines.parse::<Calendar>() else {
        return true;
    };
    let grace = grace
        .and_then(|text| cli::duration(text).ok())
        .unwrap_or_default();
    match cli::every(every) {
        Ok(Every::Calendar(due)) => {
            // With a long grace, a line asks more often on purpose.
            let asks_more_often = || grace >= due.gaps().0 / 2 && starts.includes(&due);
            let is_same_zone = !lines.starts_with("CRON_TZ=")
                || !every.starts_with("CRON_TZ=")
                || starts.zone() == due.zone();
            is_same_zone && (starts.includes(&due) && due.includes(&starts) || asks_more_often())
        }
        Ok(Every::Interval(length)) => {
            let (shortest, longest) = starts.gaps();
            (shortest > length / 2 || grace >= length / 2)
                && longest <= length + grace.max(length / 4)
        }
        Err(_) => false,
    }
}
