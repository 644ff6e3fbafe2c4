//! What a key remembers of `--service`: that the service should be running, and when it last was.
//!
//! A lease does not show that. Its row may be gone, its holder may be a one-off command, and it may
//! outlast the service's first process.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::lock::rules::{self, Rows};
use crate::lock::{Grant, Holder, Key, Now, Owner, State};
use crate::system::moment::StoreTime;

/// How long a service's first process has to live before the service counts as up. From then on,
/// its holder confirms that at the same interval.
pub(crate) const MIN_UPTIME: Duration = Duration::from_secs(60);

/// A run that ends cleanly counts after this long. It is no shorter because a failing liveness probe
/// stops a worker after about 30 s, and that has to page.
pub(crate) const MIN_UPTIME_IF_CLEAN: Duration = Duration::from_secs(40);

/// How long into a run an early stop holds back the confirmation. It is short of the downtime that
/// pages, so a service that was up until then may take as long as it needs to finish its tasks.
const LONGEST_HOLD_BACK: Duration = Duration::from_secs(3 * 60);

/// With texts of this length, two runs fit into the row even if each character has to be escaped.
const TEXT_CHARS: usize = 64;

/// A key's service, as of one read of the store.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub key: Key,
    /// The store's time at that read.
    pub now: StoreTime,
    pub(super) record: ServiceRecord,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ServiceRecord {
    /// When the service was declared, or last confirmed to be up.
    confirmed_at: StoreTime,
    /// The owner id of the lease that has confirmed it, until that run ends.
    confirmed_by: Option<String>,
    /// The end of that run or, until it has ended, of a lease that is renewed at `confirmed_at`.
    up_until: StoreTime,
    /// The end of the last block. For a block without an end, this is when it was placed or lifted.
    block_end: Option<StoreTime>,
    last: ServiceRun,
    previous: Option<ServiceRun>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ServiceRun {
    owner: String,
    pub host: String,
    pub started_at: StoreTime,
    /// When and how its first process ended. A host that dies reports no end.
    pub end: Option<(StoreTime, String)>,
}

impl Service {
    /// Returns whether the service is up, given the key's rows.
    pub(crate) fn is_up(&self, holders: &[Holder]) -> bool {
        let owner = self.record.confirmed_by.as_ref();
        owner.is_some_and(|owner| is_live(owner, holders))
    }

    /// Returns how long ago the last run that counted as up has ended.
    pub(crate) fn time_since_good_run(&self) -> Option<Duration> {
        let record = &self.record;
        let has_ended = record.confirmed_by.is_none() && record.up_until == record.confirmed_at;
        // The declaration sets the same times, at the start of the very first run.
        let oldest = self.previous_run().unwrap_or(self.last_run());
        let is_only_declared = oldest.started_at == record.confirmed_at;

        if !has_ended || is_only_declared {
            return None;
        }
        Some(self.now.since(record.confirmed_at))
    }

    /// Returns whether a run has ended too early to count, after the last one that did.
    pub(crate) fn has_failed_since_good_run(&self) -> bool {
        self.runs()
            .filter_map(|run| run.end.as_ref())
            .any(|(at, _)| *at > self.record.confirmed_at)
    }

    /// Returns when a service that is not up was last up, or else when it was declared.
    pub(crate) fn down_since(&self) -> StoreTime {
        self.record.up_until.min(self.now)
    }

    /// Returns when the service was declared, or last confirmed to be up. This goes back only if
    /// the store has lost data.
    pub(crate) fn confirmed_at(&self) -> StoreTime {
        self.record.confirmed_at
    }

    /// Returns a value that is highest for the newest of a quorum's copies.
    #[cfg(feature = "net")]
    pub(crate) fn freshness(&self) -> impl Ord + use<> {
        let ServiceRecord { last, .. } = &self.record;
        let ended_at = last.end.as_ref().map_or(last.started_at, |(at, _)| *at);
        (self.confirmed_at().max(ended_at), self.record.block_end)
    }

    pub(crate) fn block_end(&self) -> Option<StoreTime> {
        self.record.block_end
    }

    /// Returns the latest run, which may still be going on.
    pub(crate) fn last_run(&self) -> &ServiceRun {
        &self.record.last
    }

    pub(crate) fn previous_run(&self) -> Option<&ServiceRun> {
        self.record.previous.as_ref()
    }

    fn runs(&self) -> impl Iterator<Item = &ServiceRun> {
        self.previous_run().into_iter().chain([self.last_run()])
    }

    /// Returns whether the latest run is still going on.
    pub(crate) fn is_running(&self, holders: &[Holder]) -> bool {
        let run = self.last_run();
        run.end.is_none() && is_live(&run.owner, holders)
    }

    /// Returns whether a run is known to have let its lease expire. A missing row alone does not show
    /// that, because the release can be quicker than the run's last report.
    pub(crate) fn has_expired(&self, run: &ServiceRun, holders: &[Holder]) -> bool {
        let row = holders
            .iter()
            .find(|row| row.grant.owner.as_str() == run.owner);
        match row {
            Some(row) => row.state == State::Expired,
            None => {
                let has_confirmed = self.record.confirmed_by.as_ref() == Some(&run.owner);
                has_confirmed && self.record.up_until <= self.now
            }
        }
    }

    /// Returns whether a holder has had time to report as the service, and has not. It may lack
    /// `--service`, or be unable to open its second connection.
    pub(crate) fn is_holder_late_to_report(&self, lease: &Holder) -> bool {
        let is_known = self
            .runs()
            .any(|run| run.owner == lease.grant.owner.as_str());
        lease.state.is_live() && lease.held >= MIN_UPTIME && !is_known
    }

    /// Returns whether the record has the wrong end for a block. Earlier versions do not update it.
    pub(crate) fn has_unnoted_block(&self, holders: &[Holder]) -> bool {
        let noted = self.block_end().unwrap_or_default().since(self.now);
        noted.abs_diff(maintenance_left(holders)) > MIN_UPTIME
    }

    /// Records the end of a key's block, after somebody has placed, changed or lifted it.
    pub(crate) fn note_block(rows: &mut Rows, now: Now) {
        let Some(mut service) = Self::from_rows(rows, now) else {
            return;
        };

        let left = maintenance_left(&rules::holders(rows, now));
        service.record.block_end = Some(service.now + left);
        service.write(rows, now);
    }
}

fn maintenance_left(holders: &[Holder]) -> Duration {
    let block = holders.iter().find(|row| row.is_maintenance());
    block.map(|block| block.remaining).unwrap_or_default()
}

fn is_live(owner: &str, holders: &[Holder]) -> bool {
    find_live_lease(owner, holders).is_some()
}

fn find_live_lease<'a>(owner: &str, holders: &'a [Holder]) -> Option<&'a Holder> {
    holders
        .iter()
        .find(|row| row.grant.owner.as_str() == owner && row.state.is_live())
}

/// How long a service's first process has lived, and why it has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Uptime {
    pub lasted: Duration,
    pub end: ServiceEnd,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServiceEnd {
    /// It exited by itself, with 0 or a status of `--success-exit`.
    Succeeded,
    /// It exited with another status, or was killed.
    Failed,
    /// dblock was asked to stop it, this long after its start.
    Stopped {
        after: Duration,
        /// Whether it then ended by SIGKILL, as it does after `--kill-after`.
        was_killed: bool,
    },
    LostLease,
}

impl ServiceEnd {
    /// Returns whether the process was stopped early and had to be killed, like a worker that hangs
    /// at its start and is stopped by a watchdog.
    pub(crate) fn is_kill_after_early_stop(self) -> bool {
        matches!(self, Self::Stopped { after, was_killed: true } if is_early(after))
    }
}

fn is_early(stopped_after: Duration) -> bool {
    stopped_after < MIN_UPTIME_IF_CLEAN
}

/// Returns whether a first process that is still alive counts as up. After an early stop, that
/// depends on how it will end.
pub(crate) fn counts_as_up_while_running(
    lasted: Duration,
    stopped_after: Option<Duration>,
) -> bool {
    if stopped_after.is_some_and(is_early) {
        lasted >= LONGEST_HOLD_BACK
    } else {
        lasted >= MIN_UPTIME
    }
}

impl Uptime {
    /// Returns whether the service counts as having been up until this run ended.
    pub(crate) fn counts_as_up(self) -> bool {
        match self.end {
            ServiceEnd::LostLease => false,
            end if end.is_kill_after_early_stop() => false,
            _ if self.lasted >= MIN_UPTIME => true,
            ServiceEnd::Succeeded => self.lasted >= MIN_UPTIME_IF_CLEAN,
            ServiceEnd::Stopped { after, .. } => !is_early(after),
            ServiceEnd::Failed => false,
        }
    }
}

/// What the holder of a service tells the store.
#[derive(Clone, Debug)]
pub(crate) struct ServiceReport {
    pub grant: Grant,
    pub host: String,
    /// Whether the store has yet to hear of this run. Only such a report declares the service, so a
    /// running holder never undoes `dblock retire`.
    pub is_first: bool,
    /// Whether the first process counts as up: [while it runs](counts_as_up_while_running), or
    /// [once it has ended](Uptime::counts_as_up).
    pub is_proven: bool,
    /// How that process has ended, once it has.
    pub end: Option<String>,
}

impl ServiceReport {
    pub(crate) fn apply(&self, rows: &mut Rows, now: Now) {
        let mut service = match Service::from_rows(rows, now) {
            Some(service) => service,
            None if self.is_first => self.new_service(now.store_time()),
            None => return,
        };

        let holders = rules::holders(rows, now);
        self.note_run(&mut service.record, service.now);
        self.note_uptime(&mut service.record, &holders, service.now);
        service.write(rows, now);
    }

    fn owner(&self) -> &Owner {
        &self.grant.owner
    }

    fn new_service(&self, now: StoreTime) -> Service {
        let record = ServiceRecord {
            confirmed_at: now,
            up_until: now,
            last: self.new_run(now),
            ..ServiceRecord::default()
        };
        let key = self.grant.key.clone();
        Service { key, now, record }
    }

    fn new_run(&self, started_at: StoreTime) -> ServiceRun {
        ServiceRun {
            owner: self.owner().to_string(),
            host: self.host.chars().take(TEXT_CHARS).collect(),
            started_at,
            end: None,
        }
    }

    fn note_run(&self, record: &mut ServiceRecord, now: StoreTime) {
        let is_own = |run: &ServiceRun| run.owner == self.owner().as_str();
        if self.is_first && !is_own(&record.last) {
            record.previous = Some(std::mem::replace(&mut record.last, self.new_run(now)));
            // The key has been granted, so it is not blocked, whoever has lifted the block.
            record.block_end = record.block_end.min(Some(now));
        }

        // The next holder may have been quicker to report its start.
        let mut runs = std::iter::once(&mut record.last).chain(&mut record.previous);
        if let Some(how) = &self.end
            && let Some(run) = runs.find(|run| is_own(run))
        {
            run.end = Some((now, how.chars().take(TEXT_CHARS).collect()));
        }
    }

    fn note_uptime(&self, record: &mut ServiceRecord, holders: &[Holder], now: StoreTime) {
        let own = self.owner().as_str();
        let has_ended =
            |owner: &mut String| !is_live(owner, holders) || (owner == own && self.end.is_some());
        if record.confirmed_by.take_if(has_ended).is_some() {
            record.up_until = record.up_until.min(now);
        }

        // With several slots, one holder confirms for all.
        let is_left_to_another = record
            .confirmed_by
            .as_ref()
            .is_some_and(|owner| owner != own);
        if !self.is_proven || is_left_to_another {
            return;
        }

        if self.end.is_some() {
            record.confirmed_at = now;
            record.up_until = now;
        } else if let Some(lease) = find_live_lease(own, holders) {
            record.confirmed_at = now;
            record.confirmed_by = Some(own.to_owned());
            record.up_until = now + lease.ttl;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{SERVICE_SLOT, Token};
    use crate::records::format::codec;

    #[test]
    fn the_stored_format_stays() {
        let json = concat!(
            r#"{"confirmed_at":1,"confirmed_by":"b","up_until":2,"block_end":3,"#,
            r#""last":{"owner":"b","host":"web-2","started_at":4,"end":null},"#,
            r#""previous":{"owner":"a","host":"web-1","started_at":5,"end":[6,"exit 1"]}}"#
        );
        assert_eq!(codec::encode(&codec::decode::<ServiceRecord>(json)), json);
        assert_eq!(SERVICE_SLOT, 59_994);
    }

    #[test]
    fn a_run_does_not_count_after_an_early_stop_and_a_kill_or_after_a_lost_lease() {
        let counts = |seconds, end| {
            let lasted = Duration::from_secs(seconds);
            Uptime { lasted, end }.counts_as_up()
        };
        let stopped = |seconds, was_killed| ServiceEnd::Stopped {
            after: Duration::from_secs(seconds),
            was_killed,
        };

        assert!(!counts(55, stopped(30, false)));
        assert!(counts(60, stopped(30, false)));
        assert!(!counts(99, stopped(39, true)));
        assert!(counts(41, stopped(40, true)));
        assert!(!counts(600, ServiceEnd::LostLease));
        assert!(counts(60, ServiceEnd::Failed));
    }

    #[test]
    fn only_an_early_stop_holds_back_the_confirmation_and_only_for_three_minutes() {
        let counts = |seconds, stopped_after: Option<u64>| {
            let lasted = Duration::from_secs(seconds);
            counts_as_up_while_running(lasted, stopped_after.map(Duration::from_secs))
        };

        assert!(!counts(59, None));
        assert!(counts(60, None));
        assert!(counts(60, Some(40)));
        assert!(!counts(179, Some(39)));
        assert!(counts(180, Some(39)));
    }

    #[test]
    fn two_runs_with_the_longest_texts_fit_into_the_row() {
        let now = Now {
            clock: i64::MAX,
            day: i64::MAX,
        };
        let mut rows = Rows::new();
        for _ in 0..2 {
            let report = ServiceReport {
                grant: Grant {
                    key: Key::from_store("k".into()),
                    slot: 0,
                    owner: Owner::generate(),
                    token: Token(1),
                },
                host: "\"".repeat(255),
                is_first: true,
                is_proven: true,
                end: Some("\"".repeat(255)),
            };
            report.apply(&mut rows, now);
            Service::note_block(&mut rows, now);
        }

        let mut record = Service::from_rows(&rows, now).expect("a service").record;
        record.confirmed_by = Some(Owner::generate().to_string());
        assert!(record.previous.is_some() && codec::fits_in_row(&record));
    }
}
