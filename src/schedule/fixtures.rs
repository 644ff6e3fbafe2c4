//! What the tests of the scheduling rules share: an hourly job, and the rows of its key. Times are
//! minutes since 1970.

use std::time::Duration;

use super::decision::due::{HOUR, MINUTE};
use super::{
    CheckIn, CheckedIn, DeclarationNotice, DeclaredJob, Declarer, Every, Mismatch, ScheduledStart,
    Stage, Warning,
};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Ending, Entry, Grant, Holder, Key, Kind, Now, Owner, Phase, Row, State, Token,
};
use crate::records::{self, Job, JobIdentity, Origin, change_job};
use crate::system::moment::{Clock, Moment, StoreTime};

pub(super) fn at<C: Clock>(minute: u32) -> Moment<C> {
    Moment::EPOCH + minute * MINUTE
}

/// Returns the skew of a clock that is some minutes ahead.
pub(super) fn skew_of(minutes: u32) -> i64 {
    i64::from(minutes) * 60_000
}

pub(super) fn now(minute: u32) -> Now {
    store_time(at(minute))
}

pub(super) fn store_time(time: StoreTime) -> Now {
    let day = time.unix_millis();
    Now { clock: day, day }
}

pub(super) fn key_name() -> Key {
    Key::from_store("k".into())
}

/// Returns an invocation of a job that is due at each full hour.
pub(super) fn start(host: &str, command: &str, minute: u32) -> ScheduledStart {
    start_of_any_line(host, "0 * * * *", command, minute)
}

/// Returns an invocation of `report` under other fields.
pub(super) fn start_of_line(host: &str, fields: &str, minute: u32) -> ScheduledStart {
    start_of_any_line(host, fields, "report", minute)
}

pub(super) fn start_of_any_line(
    host: &str,
    fields: &str,
    command: &str,
    minute: u32,
) -> ScheduledStart {
    let calendar = format!("CRON_TZ=UTC {fields}").parse().expect("a calendar");
    let who = Claimant {
        host: host.into(),
        command: command.into(),
        ..Claimant::default()
    };
    let mut start = ScheduledStart::starting_at(Every::Calendar(calendar), at(minute));
    start.identity.job = JobIdentity::new(&who, command, None);
    start.identity.origin = Some(Origin::new(host, "", command, None));
    start
}

/// Returns an hourly invocation of `report` on web-1.
pub(super) fn hourly(minute: u32) -> ScheduledStart {
    start("web-1", "report", minute)
}

/// Returns an invocation of a job with an interval of one hour.
pub(super) fn interval(minute: u32) -> ScheduledStart {
    ScheduledStart::starting_at(Every::Interval(HOUR), at(minute))
}

/// Returns a job whose records are empty.
pub(super) fn without_starts() -> Job {
    Job::unknown(key_name(), at(0))
}

/// Returns the lease of a run on web-1 that has been going for some minutes.
pub(super) fn lease(token: u64, minutes: u32) -> Holder {
    Holder {
        grant: Grant {
            key: key_name(),
            slot: 0,
            owner: Owner::generate(),
            token: Token(token),
        },
        state: State::Held,
        kind: Kind::Run,
        slots: 1,
        claimant: Claimant {
            host: "web-1".into(),
            command: "report".into(),
            ..Claimant::default()
        },
        acquired_at: None,
        held: minutes * MINUTE,
        remaining: MINUTE,
        ttl: MINUTE,
        renewals: 0,
        revocation: None,
    }
}

pub(super) fn exited(run: &Holder, status: u8) -> Entry {
    Entry {
        status: Some(status),
        ..Entry::reported_by_others(run, Ending::Exited, None)
    }
}

impl CheckedIn {
    /// Returns the mismatch that the invocation has to report. It must have no suspicion.
    pub(super) fn mismatch(&self) -> Option<Mismatch> {
        match self.remarks.warning.clone()? {
            Warning::Mismatch(mismatch) => Some(mismatch),
            Warning::Suspicion(suspicion) => panic!("{suspicion:?}"),
        }
    }
}

/// The rows of one key, with the calls that a store would apply to them.
#[derive(Default)]
pub(super) struct TestKey {
    pub rows: Rows,
    last_token: u64,
}

impl TestKey {
    /// Returns a key whose hourly job was started at these minutes, and succeeded each time.
    pub(super) fn with_successes(minutes: &[u32]) -> Self {
        let mut key = Self::default();
        for minute in minutes {
            key.run(&hourly(*minute), 0);
        }
        key
    }

    pub(super) fn state(&self, minute: u32) -> Job {
        Job::from_rows(&self.rows, now(minute)).expect("a schedule")
    }

    /// Lets an invocation arrive whose host agrees with the store about the time.
    pub(super) fn arrive(&mut self, start: &ScheduledStart) -> CheckedIn {
        self.apply(
            start,
            Stage::Arriving,
            store_time(start.started.taken_as_store_time()),
        )
    }

    /// Lets an invocation check in at a minute of the store's clock.
    pub(super) fn check_in(
        &mut self,
        start: &ScheduledStart,
        stage: Stage,
        minute: u32,
    ) -> CheckedIn {
        self.apply(start, stage, now(minute))
    }

    /// Lets an invocation check in some time after it was started, by a right clock.
    pub(super) fn check_in_after_wait(
        &mut self,
        start: &ScheduledStart,
        stage: Stage,
        waited: Duration,
    ) -> CheckedIn {
        let call = CheckIn {
            key: key_name(),
            start: start.clone(),
            waited,
            stage,
        };
        let now = store_time(start.started.taken_as_store_time() + waited);
        self.call(&call, now)
    }

    pub(super) fn check_out(
        &mut self,
        run: &Holder,
        status: u8,
        start: &ScheduledStart,
        minute: u32,
    ) {
        self.record_run_end(&exited(run, status), start, now(minute));
    }

    /// Lets an invocation arrive, get the key, and exit at once with `status`.
    pub(super) fn run(&mut self, start: &ScheduledStart, status: u8) {
        self.last_token += 1;
        let run = lease(self.last_token, 0);
        let now = store_time(start.started.taken_as_store_time());
        let start = self.arrive(start).start;
        let decision = self.apply(&start, Stage::Granted(run.grant.token), now);
        assert_eq!(decision.skip_reason, None);
        self.record_run_end(&exited(&run, status), &start, now);
    }

    /// Gives the key to somebody else for one minute.
    pub(super) fn hold(&mut self, minute: u32) {
        let mut row = Row::released(lease(1, 0).grant, Claimant::default(), now(minute));
        row.phase = Phase::Held;
        row.expires_at = now(minute + 1).clock;
        self.rows.insert(row.grant.slot, row);
    }

    fn apply(&mut self, start: &ScheduledStart, stage: Stage, now: Now) -> CheckedIn {
        let call = CheckIn {
            key: key_name(),
            start: start.clone(),
            waited: Duration::ZERO,
            stage,
        };
        self.call(&call, now)
    }

    pub(super) fn call(&mut self, call: &CheckIn, now: Now) -> CheckedIn {
        change_job(&mut self.rows, &key_name(), now, |job, holders| {
            job.check_in(call, holders)
        })
    }

    pub(super) fn change(&mut self, now: Now, rule: impl FnOnce(&mut Job)) {
        change_job(&mut self.rows, &key_name(), now, |job, _| rule(job));
    }

    pub(super) fn record_run_end(&mut self, entry: &Entry, start: &ScheduledStart, now: Now) {
        change_job(&mut self.rows, &key_name(), now, |job, holders| {
            job.check_out(entry, start, holders)
        });
    }

    pub(super) fn record_unscheduled_run_end(&mut self, entry: &Entry, now: Now) {
        change_job(&mut self.rows, &key_name(), now, |job, holders| {
            job.check_out_unscheduled(entry, holders)
        });
    }

    pub(super) fn declare(
        &mut self,
        entries: &[DeclaredJob],
        declarer: &Declarer,
        now: Now,
    ) -> Vec<DeclarationNotice> {
        change_job(&mut self.rows, &key_name(), now, |job, holders| {
            job.declare(holders, entries, declarer)
        })
    }

    pub(super) fn resolve(&mut self, by: &str, reason: &str, now: Now) -> Result<(), Box<Holder>> {
        change_job(&mut self.rows, &key_name(), now, |job, holders| {
            job.resolve(holders, by, reason)
        })
    }

    pub(super) fn note_block(&mut self, now: Now) {
        change_job(&mut self.rows, &key_name(), now, Job::note_block);
    }

    /// Takes both steps of `dblock retire`.
    pub(super) fn retire(&mut self, now: Now) {
        self.change(now, Job::note_retirement);
        records::retire(&mut self.rows);
    }
}
