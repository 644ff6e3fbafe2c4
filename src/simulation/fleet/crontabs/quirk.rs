//! Unusual but valid ways to write a crontab line, which dblock must not report as mistakes.

use std::time::Duration;

use fastrand::Rng;

use super::command::pick;
use super::line::{Line, zone};
use crate::simulation::fleet::scheduler::{CronDialect, DAY, HOUR, MINUTE, SECOND};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Quirk {
    None,
    Interval,
    /// Each host starts once per interval, less than half an interval after the first host.
    OwnTimesInAnInterval,
    RandomDelayHarmless,
    StaggeredLines,
    ZoneSetForTheJob,
    CronJob,
    /// Each host has one line for Monday to Saturday, and one for Sunday.
    SundayLine,
    /// Each host has a second line 45 minutes after the first, and both are meant to run.
    SecondLineAtNight,
}

impl Quirk {
    /// Returns a quirk that suits a schedule. `interval` is empty if it cannot be written as one.
    pub(super) fn random(interval: &str, period: i64, random: &mut Rng) -> Self {
        let mut suitable = vec![Self::None, Self::CronJob];
        if !interval.is_empty() {
            suitable.extend([Self::Interval, Self::OwnTimesInAnInterval]);
        }
        if period == DAY {
            suitable.extend([
                Self::RandomDelayHarmless,
                Self::StaggeredLines,
                Self::ZoneSetForTheJob,
                Self::SundayLine,
                Self::SecondLineAtNight,
            ]);
        }
        pick(&suitable, random)
    }

    /// Changes the hosts' lines, and appends their second ones.
    pub(super) fn apply(
        self,
        lines: &mut Vec<Line>,
        interval: &str,
        period: i64,
        random: &mut Rng,
    ) {
        let mut second_lines = Vec::new();
        for line in lines.iter_mut() {
            match self {
                Self::None => {}
                Self::Interval => line.every = interval.to_owned(),
                Self::OwnTimesInAnInterval => {
                    line.every = interval.to_owned();
                    // The host that is never off comes first, so that the job is never overdue.
                    if line.host.number > 0 {
                        let offset = random.i64(0..period * 45 / 100);
                        line.delay = offset..offset + 2 * SECOND;
                    }
                }
                Self::RandomDelayHarmless => {
                    line.delay = 0..6 * HOUR;
                    line.grace = Some(Duration::from_secs(7 * 3600));
                }
                Self::StaggeredLines => {
                    let (minute, rest) = line.fields.split_once(' ').expect("fields");
                    let minute = minute.parse::<u8>().expect("a minute") + random.u8(..29);
                    line.set_fields(&format!("{minute} {rest}"));
                }
                Self::ZoneSetForTheJob => {
                    line.zones.insert(0, zone("Asia/Tokyo"));
                    line.delay = 0..3 * MINUTE;
                }
                Self::CronJob => {
                    line.dialect = CronDialect::Kubernetes;
                    line.delay = 0..90 * SECOND;
                    if let Some(name) = line.zone.iana_name() {
                        line.every = format!("CRON_TZ={name} {}", line.fields);
                        line.zones = vec![zone("UTC")];
                    }
                }
                Self::SundayLine => second_lines.push(split(line, "0 4 * * 1-6", "0 4 * * 0")),
                // Not at two, because that hour is missing when the clocks go forward.
                Self::SecondLineAtNight => {
                    second_lines.push(split(line, "0 4 * * *", "45 4 * * *"));
                }
            }
        }
        lines.extend(second_lines);
    }
}

/// Gives a line the `first` fields, and returns a second line with a command of its own.
fn split(line: &mut Line, first: &str, second: &str) -> Line {
    line.set_fields(first);
    let mut second_line = line.for_job(1);
    second_line.set_fields(second);
    second_line
}
