//! The due time that a rerun counts for, and the zones in which its job may read the date.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::environment::variables_of;
use super::search::Found;
use crate::crontab::Cron;
use crate::records::Calendar;
use crate::schedule::{Every, ScheduledStart};
use crate::system::moment::HostTime;
use crate::system::zones::{host_zone, named_zone, zone_of_tz};

pub(super) struct DueDay {
    pub due_at: HostTime,
    /// The schedule's zone, and then the others.
    zones: Vec<TimeZone>,
}

impl DueDay {
    /// `times` are in the zone in which cron reads them. The job may read the date in `other_zones` too.
    pub(super) fn new(times: Calendar, other_zones: Vec<TimeZone>, now: HostTime) -> Self {
        let zones = [vec![times.zone()], other_zones].concat();
        let due_at = ScheduledStart::starting_at(Every::Calendar(times), now).due_at;
        Self { due_at, zones }
    }

    /// Returns `None` for an entry without due times.
    pub(super) fn from_entry(found: &Found, now: HostTime) -> Option<Self> {
        let mut times = found.entry.times.clone()?;
        let variables = variables_of(found).unwrap_or_default();
        let variable = |name: &str| variables.iter().rfind(|it| it.0 == name)?.1.to_str();

        // The caller's own TZ means nothing to cron or to the job.
        let host_zone = host_zone();
        let mut cron_zone = None;
        if let Some(name) = variable("CRON_TZ") {
            times.remove_zone(name);
            if found.cron == Cron::Cronie {
                cron_zone = named_zone(name);
            }
        }
        let times = times.with_default_zone(cron_zone.as_ref().unwrap_or(&host_zone));

        let values_of_tz = values_of_tz(&found.entry.command).chain(variable("TZ"));
        let zones = values_of_tz.filter_map(zone_of_tz).chain([host_zone]);
        Some(Self::new(times, zones.collect(), now))
    }

    /// Formats the due time in the schedule's zone.
    pub(super) fn format(&self) -> String {
        self.format_in(&self.zones[0])
    }

    /// Formats the due time in a zone in which the date has changed since, if there is one.
    pub(super) fn format_if_earlier_day(&self, now: HostTime) -> Option<String> {
        let is_earlier_day = |zone: &&TimeZone| {
            let date = |moment| {
                to_timestamp(moment)
                    .to_zoned_datetime((*zone).clone())
                    .date()
            };
            date(self.due_at) < date(now)
        };
        let zone = self.zones.iter().find(is_earlier_day)?;
        Some(self.format_in(zone))
    }

    fn format_in(&self, zone: &TimeZone) -> String {
        let due_at = to_timestamp(self.due_at).to_zoned_datetime(zone.clone());
        due_at.strftime("%a %Y-%m-%d %H:%M %Z").to_string()
    }
}

fn to_timestamp(moment: HostTime) -> Timestamp {
    Timestamp::from_millisecond(moment.unix_millis()).unwrap_or(Timestamp::MAX)
}

/// Returns the values that a line gives to `TZ`, also within a quoted script.
fn values_of_tz(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split([' ', '\t', '(', ')', '`', ';', '&']);
    words.filter_map(|word| {
        let value = word.trim_start_matches(['\'', '"']).strip_prefix("TZ=")?;
        Some(value.trim_matches(['\'', '"']))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the earlier day of a rerun at a time in UTC, for a job that is due at 02:00 UTC.
    fn earlier_day(now: &str, zone_of_job: &str) -> Option<String> {
        let Ok(Every::Calendar(times)) = crate::cli::parse_every("CRON_TZ=UTC 0 2 * * *") else {
            panic!("no calendar");
        };
        let now: Timestamp = now.parse().expect("a time");
        let now = HostTime::from_unix_millis(now.as_millisecond());
        let zones = vec![zone_of_tz(zone_of_job).expect("a zone")];
        DueDay::new(times, zones, now).format_if_earlier_day(now)
    }

    #[test]
    fn the_day_is_earlier_once_the_date_has_changed_in_any_zone() {
        for (now, zone, expected) in [
            ("2027-01-05T23:59Z", "UTC", None),
            ("2027-01-06T00:00Z", "UTC", Some("Tue 2027-01-05 02:00 UTC")),
            ("2027-01-05T04:59Z", ":America/New_York", None),
            (
                "2027-01-05T05:00Z",
                "EST5",
                Some("Mon 2027-01-04 21:00 EST"),
            ),
            // A start this close to the next due time counts for that.
            ("2027-01-06T01:59:30Z", "UTC", None),
        ] {
            assert_eq!(earlier_day(now, zone).as_deref(), expected, "{now} {zone}");
        }
    }

    #[test]
    fn tz_is_found_wherever_a_line_sets_it() {
        let line =
            r#"TZ=A dblock run --every 'CRON_TZ=X 0 2 * * *' sh -c 'TZ="B" a $(TZ=C date);TZ=D b'"#;
        assert_eq!(Vec::from_iter(values_of_tz(line)), ["A", "B", "C", "D"]);
    }
}
