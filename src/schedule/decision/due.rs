//! Maps an invocation of `run --every` to its due time. The mapping uses the host's clock, as cron
//! does.

use std::cmp::Reverse;
use std::iter::successors;
use std::time::Duration;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::start::{Admission, RunPolicy, StartIdentity, Trigger};
use crate::records::{Calendar, JobEndCause, Stamp, StartId};
use crate::system::clock;
use crate::system::moment::{Clock, HostTime, Moment, StoreTime};

/// How long after its due time an invocation counts as near, which allows for a line that sleeps
/// first. Any two time zones differ by a multiple of these 15 minutes.
pub(super) const NEAR_DUE_TIME: Duration = Duration::from_secs(15 * 60);

pub(in crate::schedule) const MINUTE: Duration = Duration::from_secs(60);
pub(in crate::schedule) const HOUR: Duration = Duration::from_secs(3600);
pub(in crate::schedule) const DAY: Duration = Duration::from_secs(86_400);

/// How early an invocation may be for its due time. Less than a minute, so that cron's invocation
/// at 01:59 does not count for 02:00.
const MAX_EARLY_START: Duration = Duration::from_secs(50);

/// How far apart two lines for one key may be and still share a run. `--grace` overrides this.
const MAX_STAGGER: Duration = Duration::from_secs(1800);

/// The part of `--wait` that an invocation reserves for getting the lock, and never spends waiting
/// for preferred hosts.
const TIME_TO_GET_THE_LOCK: Duration = Duration::from_secs(10);

/// The part of the grace that an invocation never spends waiting for preferred hosts. Capped at
/// half the grace.
const GRACE_KEPT: Duration = Duration::from_secs(300);

/// How long a manual run of an interval job suppresses cron's runs.
pub(in crate::schedule) const MANUAL_RUN_COVERS: Duration = Duration::from_secs(300);

/// A job's schedule.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub(crate) enum Every {
    /// Once per interval. Intervals are not aligned, so each invocation is its own due time, and a
    /// success covers the invocations of the next 55 to 75% of an interval.
    Interval(Duration),
    /// At the times of a cron expression.
    Calendar(Calendar),
}

impl Every {
    /// Returns the due time of an invocation, by the same clock.
    pub(in crate::schedule) fn due_time_of<C: Clock>(&self, started: Moment<C>) -> Moment<C> {
        let [_previous, at, _next] = previous_current_and_next_due(self, started);
        at
    }

    /// Returns the due time that follows another.
    pub(in crate::schedule) fn next_after<C: Clock>(&self, due_time: Moment<C>) -> Moment<C> {
        match self {
            Self::Interval(interval) => due_time + *interval,
            Self::Calendar(calendar) => calendar.next_after(due_time),
        }
    }
}

/// Returns the grace of a cron expression whose due times are `period` apart.
pub(crate) fn default_grace(period: Duration) -> Duration {
    (period / 4).clamp(MINUTE, HOUR)
}

/// Returns the time between two moments, whichever comes first.
pub(in crate::schedule) fn distance<C: Clock>(one: Moment<C>, other: Moment<C>) -> Duration {
    one.max(other).since(one.min(other))
}

/// Returns whether about a day or more lies between two invocations. The tolerance is half a
/// `period`, up to 90 minutes, so a daily job also qualifies on a day of 23 hours.
pub(crate) fn is_a_day_after(started: HostTime, earlier: HostTime, period: Duration) -> bool {
    distance(started, earlier) + (period / 2).min(HOUR * 3 / 2) >= DAY
}

/// One invocation of dblock for a scheduled job on one host, whether or not it goes on to run the
/// job. Names in the code call this a *start*.
///
/// Three hosts with the same crontab entry make three invocations for each due time.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ScheduledStart {
    pub(crate) every: Every,
    /// When dblock was started.
    pub(crate) started: HostTime,
    /// The due time of this invocation, and its neighbours.
    pub(crate) due_at: HostTime,
    pub(in crate::schedule) previous: HostTime,
    pub(crate) next: HostTime,
    /// Whether `--every` names the first of the zones that the scheduler may use.
    pub(crate) names_zone: bool,
    /// The calendar in each zone that the scheduler may use, the likeliest first.
    zone_candidates: Vec<Calendar>,
    pub(crate) trigger: Trigger,
    pub(crate) policy: RunPolicy,
    pub(crate) identity: StartIdentity,
    pub(crate) admission: Admission,
    /// Known at the end of the run.
    pub(crate) end_cause: JobEndCause,
}

impl ScheduledStart {
    /// Creates a non-interactive invocation with unlimited tries.
    #[cfg(test)]
    pub(crate) fn new(every: Every, started: i64) -> Self {
        Self::starting_at(every, HostTime::from_unix_millis(started))
    }

    /// Creates a non-interactive invocation that began at `started`.
    pub(crate) fn starting_at(every: Every, started: HostTime) -> Self {
        let [previous, due_at, next] = previous_current_and_next_due(&every, started);
        Self {
            every,
            started,
            due_at,
            previous,
            next,
            names_zone: false,
            zone_candidates: Vec::new(),
            trigger: Trigger::Scheduler,
            policy: RunPolicy::default(),
            identity: StartIdentity {
                id: StartId::new(started.unix_millis(), false),
                ..StartIdentity::default()
            },
            admission: Admission::default(),
            end_cause: JobEndCause::Finished,
        }
    }

    /// Sets the zones that the scheduler may use, and chooses the one that best fits the
    /// invocation.
    pub(crate) fn with_candidate_zones(mut self, zones: &[TimeZone]) -> Self {
        if let Every::Calendar(calendar) = &self.every {
            self.zone_candidates = zones
                .iter()
                .map(|zone| calendar.with_default_zone(zone))
                .collect();
        }
        self.in_best_zone(None)
    }

    /// Chooses the zone in which the invocation is on time. `proven` is the calendar that has
    /// fitted the invocations so far. Its zone is replaced only by one in which the invocation is
    /// punctual, because a late invocation may fall within the grace in another zone by chance.
    pub(in crate::schedule) fn in_best_zone(self, proven: Option<&Calendar>) -> Self {
        let proven_due_time = match proven {
            Some(calendar) if self.zone_candidates.len() > 1 => {
                Some(self.with_calendar(calendar).due_at)
            }
            _ => None,
        };

        // Among equals the first wins, which is the likeliest zone.
        let best = self
            .zone_candidates
            .iter()
            .map(|calendar| self.with_calendar(calendar))
            .min_by_key(|start| {
                let is_proven = Some(start.due_at) == proven_due_time;
                let is_on_time = start.is_on_time();
                let is_convincing = start.is_punctual() || (is_proven && is_on_time);
                Reverse((is_convincing, is_proven, is_on_time))
            });
        best.unwrap_or(self)
    }

    /// Returns the invocation in the zone that `--every` names, if the scheduler may use another.
    pub(in crate::schedule) fn in_named_zone(&self) -> Option<Self> {
        if !self.names_zone {
            return None;
        }
        let named = self.zone_candidates.first()?;
        Some(self.with_calendar(named))
    }

    /// Returns the invocation in a zone other than the named one, if it is near its due time in
    /// that zone.
    pub(in crate::schedule) fn in_unnamed_zone(&self) -> Option<Self> {
        self.zone_candidates
            .iter()
            .skip(1)
            .map(|calendar| self.with_calendar(calendar))
            .find(Self::is_near_due_time)
    }

    fn with_calendar(&self, calendar: &Calendar) -> Self {
        self.rescheduled(Every::Calendar(calendar.clone()), self.started)
    }

    pub(in crate::schedule) fn is_near_due_time(&self) -> bool {
        self.delay() < NEAR_DUE_TIME
    }

    fn is_punctual(&self) -> bool {
        self.delay() < MINUTE
    }

    /// Returns whether the invocation is punctual in any zone that the scheduler may use.
    pub(in crate::schedule) fn is_punctual_in_any_zone(&self) -> bool {
        self.zone_candidates.iter().any(|calendar| {
            let due_at = Every::Calendar(calendar.clone()).due_time_of(self.started);
            self.started.since(due_at) < MINUTE
        })
    }

    /// Returns a punctual invocation for the next due time.
    pub(in crate::schedule) fn for_next_due_time(&self) -> Self {
        Self {
            started: self.next,
            previous: self.due_at,
            due_at: self.next,
            next: self.every.next_after(self.next),
            ..self.clone()
        }
    }

    /// Returns the due times after this invocation's, up to `end`.
    pub(in crate::schedule) fn due_times_until(
        &self,
        end: HostTime,
    ) -> impl Iterator<Item = HostTime> {
        successors(Some(self.next), |at| Some(self.every.next_after(*at)))
            .take_while(move |at| *at <= end)
    }

    /// Returns this invocation with its due times recomputed for another schedule or invocation
    /// time.
    pub(in crate::schedule) fn rescheduled(&self, every: Every, started: HostTime) -> Self {
        let [previous, due_at, next] = previous_current_and_next_due(&every, started);
        Self {
            every,
            started,
            due_at,
            previous,
            next,
            ..self.clone()
        }
    }

    /// Returns the short name of the invocation's host.
    pub(in crate::schedule) fn host(&self) -> &str {
        &self.identity.job.host
    }

    pub(crate) fn calendar(&self) -> Option<&Calendar> {
        match &self.every {
            Every::Interval(_) => None,
            Every::Calendar(calendar) => Some(calendar),
        }
    }

    /// Returns the calendar as it is stored, or `None` for an interval.
    pub(in crate::schedule) fn cron_expression(&self) -> Option<String> {
        self.calendar().map(Calendar::to_string)
    }

    pub(in crate::schedule) fn is_interval(&self) -> bool {
        self.calendar().is_none()
    }

    /// Formats a time as in RFC 3339, with the offset of the schedule's zone.
    pub(crate) fn format_rfc3339(&self, moment: HostTime) -> Option<String> {
        let zone = self.calendar().map_or_else(clock::zone, Calendar::zone);
        let moment = Timestamp::from_millisecond(moment.unix_millis())
            .ok()?
            .to_zoned_datetime(zone);
        Some(moment.strftime("%Y-%m-%dT%H:%M:%S%:z").to_string())
    }

    /// Returns the time from this invocation's due time to the next.
    pub(crate) fn period(&self) -> Duration {
        self.next.since(self.due_at)
    }

    /// Returns the time from this invocation's due time to the previous or the next, whichever is
    /// nearer.
    pub(in crate::schedule) fn distance_to_adjacent_due_time(&self) -> Duration {
        self.period().min(self.due_at.since(self.previous))
    }

    /// Returns how long after its due time the invocation came.
    pub(in crate::schedule) fn delay(&self) -> Duration {
        self.started.since(self.due_at)
    }

    /// Returns how late an invocation may be.
    pub(in crate::schedule) fn grace(&self) -> Duration {
        self.policy.grace.unwrap_or(match self.every {
            Every::Interval(interval) => interval / 4,
            Every::Calendar(_) => default_grace(self.period()),
        })
    }

    /// Returns whether the invocation is within the grace of a time in its calendar.
    pub(in crate::schedule) fn is_on_time(&self) -> bool {
        let Some(calendar) = self.calendar() else {
            return false;
        };

        // Some schedulers start a job again when the clocks go back and repeat its time.
        let seconds_set_back =
            (calendar.utc_offset(self.due_at) - calendar.utc_offset(self.started)).max(0);
        let set_back = Duration::from_secs(seconds_set_back.unsigned_abs().into());
        self.delay().saturating_sub(set_back) <= self.grace()
    }

    /// Returns whether a daily message is due again, if the invocation at `earlier` printed the
    /// last one.
    pub(crate) fn is_a_day_after(&self, earlier: HostTime) -> bool {
        is_a_day_after(self.started, earlier, self.period())
    }

    /// Returns whether the next due time is more than a day away, even a day of 25 hours.
    pub(in crate::schedule) fn has_period_over_a_day(&self) -> bool {
        self.period() > DAY + HOUR
    }

    /// Returns the time from the invocation to the next due time.
    pub(crate) fn time_to_next_due(&self) -> Duration {
        self.next.since(self.started)
    }

    /// Returns how long to wait for the key and for the store. After that, the next due
    /// time is closer.
    pub(crate) fn wait_limit(&self) -> Duration {
        self.cap_to_latest_start(self.time_to_next_due() / 2)
    }

    /// Shortens a wait to what `--wait` allows. The limit counts from the due time, or with
    /// `--trigger manual` from when dblock was started.
    fn cap_to_latest_start(&self, wait: Duration) -> Duration {
        let Some(limit) = self.policy.latest_start else {
            return wait;
        };

        let from = if self.trigger.is_certainly_manual() {
            self.started
        } else {
            self.due_at
        };
        let early_by = from.since(self.started);
        let late_by = self.started.since(from);
        let left = limit.saturating_add(early_by).saturating_sub(late_by);
        wait.min(left)
    }

    /// Returns whether `--wait` no longer allows the job to begin, after waiting for `waited`.
    pub(in crate::schedule) fn is_too_late(&self, waited: Duration) -> bool {
        if self.trigger.is_certainly_manual() {
            return false;
        }

        let delay = (self.started + waited).since(self.due_at);
        self.policy.latest_start.is_some_and(|limit| delay > limit)
    }

    /// Returns how long this invocation waits for the preferred hosts, unless the job is already
    /// done.
    pub(crate) fn delay_for_preferred_hosts(&self) -> Duration {
        let Some(preference) = &self.policy.preference else {
            return Duration::ZERO;
        };
        if self.trigger.is_manual() {
            return Duration::ZERO;
        }

        // An invocation that waits beyond its `--wait` may no longer run the job.
        let spare = self
            .cap_to_latest_start(Duration::MAX)
            .saturating_sub(TIME_TO_GET_THE_LOCK);
        preference.delay_within(
            self.max_postponement()
                .min(spare)
                .min(self.remaining_grace()),
        )
    }

    /// Returns how long to wait for the preferred hosts from now on, if the store has first answered after
    /// `waited`. An outage has held them up too, so their head start begins only now.
    pub(crate) fn delay_after_first_answer(&self, waited: Duration) -> Duration {
        let delay = self.delay_for_preferred_hosts();
        let spare = self
            .wait_limit()
            .saturating_sub(waited + TIME_TO_GET_THE_LOCK);
        delay.min(spare).max(delay.saturating_sub(waited))
    }

    /// Returns how long an invocation may wait without becoming late. This counts from the due
    /// time, because the waits of a script's steps add up.
    fn remaining_grace(&self) -> Duration {
        if self.delay() > self.grace() {
            return Duration::MAX;
        }
        let kept = GRACE_KEPT.min(self.grace() / 2);
        self.grace().saturating_sub(kept + self.delay())
    }

    /// Returns how long an invocation can be put off, and still be on time and able to wait for the
    /// key.
    pub(crate) fn max_postponement(&self) -> Duration {
        self.wait_limit().min(self.grace()) / 2
    }

    /// Returns the lifetime of a `done` row, counted from the grant. It shrinks after a long
    /// wait, so that the row does not suppress the next invocation.
    pub(crate) fn done_row_lifetime(&self, waited: Duration) -> Duration {
        let excess = waited.saturating_sub(self.time_to_next_due() / 4);
        self.time_to_next_due() - excess.min(self.time_to_next_due() * 3 / 4)
    }

    /// Returns how long to stand by while another host runs the job under a lease of `ttl`. This
    /// includes the TTL, because a dead host's lease must expire before a takeover. The wait ends
    /// before the next invocation, so that no processes pile up.
    pub(crate) fn standby_limit(&self, ttl: Duration) -> Duration {
        let until_takeover = self.time_to_next_due() / 2 + ttl;
        let before_next_start = self.time_to_next_due() * 9 / 10;
        self.cap_to_latest_start(until_takeover.min(before_next_start))
    }

    /// Returns how long any host may be ready to run the job for this due time. One that starts late
    /// stands by for longer than this one would.
    pub(crate) fn limit_of_all_standbys(&self) -> Duration {
        self.cap_to_latest_start(self.time_to_next_due())
    }

    /// Returns the time after which a run under another line counts for this invocation's due time.
    pub(in crate::schedule) fn earliest_run_that_counts(&self) -> HostTime {
        let half_period = self.due_at.since(self.previous) / 2;
        let lead = match self.every {
            Every::Interval(_) => half_period,
            Every::Calendar(_) => half_period.min(self.policy.grace.unwrap_or(MAX_STAGGER)),
        };
        self.due_at - lead
    }

    /// Returns the time from which a run counts for the next due time instead.
    fn cutoff_for_runs_that_count(&self) -> HostTime {
        self.due_at + self.distance_to_adjacent_due_time() / 2
    }

    /// Returns a checksum of the crontab fields, or 0 for an interval.
    fn line_checksum(&self) -> u32 {
        self.calendar().map_or(0, Calendar::line_checksum)
    }

    /// Returns the stored form of the due time.
    pub(crate) fn stamp(&self) -> Stamp {
        let is_trial = self.trigger.is_manual() && self.is_interval();
        let until = if is_trial {
            self.cutoff_for_runs_that_count()
                .min(self.due_at + MANUAL_RUN_COVERS)
        } else {
            self.cutoff_for_runs_that_count()
        };
        Stamp {
            at: self.due_at,
            until,
            line: self.line_checksum(),
        }
    }

    /// Returns whether a stamp is that of this invocation's due time, or of a later one.
    fn is_at_or_before_stamp(&self, stamp: Stamp) -> bool {
        // The same line in another time zone is the same job.
        let earliest = if stamp.line == self.line_checksum() {
            self.due_at.midpoint(self.previous)
        } else {
            self.earliest_run_that_counts()
        };
        stamp.at > earliest && self.due_at < stamp.until
    }

    /// Returns whether a stamp is that of this invocation's due time.
    pub(in crate::schedule) fn matches_stamp(&self, stamp: Stamp) -> bool {
        self.is_at_or_before_stamp(stamp) && stamp.at < self.cutoff_for_runs_that_count()
    }

    /// Returns whether a run for `stamp` counts for this invocation. The run must be for the same
    /// due time, or for a later one that the store's clock (`now`) has reached, although this
    /// host's has not.
    pub(in crate::schedule) fn is_covered_by(&self, stamp: Stamp, now: StoreTime) -> bool {
        let has_come = self.is_interval() || stamp.at.taken_as_store_time() <= now + MINUTE;
        self.matches_stamp(stamp) || (self.is_at_or_before_stamp(stamp) && has_come)
    }
}

/// Returns the due time of an invocation, between the previous and the next one.
fn previous_current_and_next_due<C: Clock>(every: &Every, started: Moment<C>) -> [Moment<C>; 3] {
    match every {
        Every::Interval(interval) => [started - *interval, started, started + *interval],
        Every::Calendar(calendar) => {
            let last = calendar.last_at_or_before(started);
            let next = calendar.next_after(started);
            // The scheduler may have another clock, which is a little ahead.
            let lead = (next.since(last) / 10).min(MAX_EARLY_START);
            let is_early_for_next = next.since(started) <= lead;
            if is_early_for_next {
                [last, next, calendar.next_after(next)]
            } else {
                [calendar.last_at_or_before(last.just_before()), last, next]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{at, hourly, interval};

    #[test]
    fn an_invocation_belongs_to_the_last_due_time_unless_the_next_is_seconds_away() {
        assert_eq!(hourly(60).due_at, at(60));
        let due_time = |seconds_early| {
            let started = at(120) - Duration::from_secs(seconds_early);
            ScheduledStart::starting_at(hourly(60).every, started).due_at
        };
        assert_eq!(due_time(59), at(60));
        assert_eq!(due_time(45), at(120));
    }

    #[test]
    fn the_grace_is_a_quarter_of_the_period_unless_it_is_given() {
        assert!(hourly(75).is_on_time());
        let mut late = hourly(76);
        assert!(!late.is_on_time());
        late.policy.grace = Some(20 * MINUTE);
        assert!(late.is_on_time());
    }

    #[test]
    fn a_manual_run_of_an_interval_job_counts_for_five_minutes() {
        let mut trial = interval(60);
        assert!(interval(65).matches_stamp(trial.stamp()));
        trial.trigger = Trigger::Terminal;
        assert!(interval(64).matches_stamp(trial.stamp()));
        assert!(!interval(65).matches_stamp(trial.stamp()));
    }

    #[test]
    fn a_proven_zone_is_given_up_only_for_a_punctual_invocation() {
        let nightly: Calendar = "0 2 * * *".parse().expect("a calendar");
        let west = TimeZone::fixed(jiff::tz::offset(-3));
        let due_time = |minute| {
            let start = ScheduledStart::starting_at(Every::Calendar(nightly.clone()), at(minute));
            let start = start.with_candidate_zones(&[west.clone(), TimeZone::UTC]);
            start
                .in_best_zone(Some(&nightly.with_default_zone(&TimeZone::UTC)))
                .due_at
        };
        assert_eq!(due_time(305), at(120));
        assert_eq!(due_time(300), at(300));
    }
}
