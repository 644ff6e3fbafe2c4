//! `--after`: a *follower* starts only once its *leaders* have succeeded, and only on their host.
//!
//! A leader does not know its followers, and nothing starts a follower but its scheduler. The follower's
//! invocations read the leaders before each check-in, and wait until the [`Gate`] lets one of them through.

use std::time::Duration;
use std::{fmt, slice};

use super::due::{MINUTE, ScheduledStart};
use super::leaders::{Leader, Leaders};
use crate::lock::{Holder, Key, State};
use crate::records::{Job, RecordedRunState, Run};
use crate::system::moment::StoreTime;

/// How long the waiting hosts may take to notice a leader's success.
const HANDOVER: Duration = MINUTE;

/// What a leader has done, as far as one due time of its follower is concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LeaderState {
    SucceededOn(String),
    /// It is due, and has not begun.
    Due,
    /// A run is in progress on this host, or the host has died.
    UnfinishedOn(String),
    Failed,
    /// It is not due, and a run without `--every` has failed since its success.
    FailedUnscheduled,
    Resolved,
    /// The store has no scheduled job with its key.
    Unknown,
    /// It has an interval or `--shared`, so no single run belongs to a due time.
    Unusable,
    /// It comes after the follower in turn.
    InCycle,
}

/// The leaders that decide whether a follower may start: the first that has not succeeded, or else all.
#[derive(Debug)]
pub(crate) struct Gate(Vec<(Key, LeaderState)>);

impl Leaders {
    /// Returns the gate for a due time of the `follower`, which comes `after` these keys.
    pub(crate) fn gate(&self, follower: &Key, after: &[Key], due: StoreTime) -> Gate {
        let mut succeeded = Vec::new();
        for key in after {
            match self.state(follower, key, due) {
                None => {}
                Some(state @ LeaderState::SucceededOn(_)) => succeeded.push((key.clone(), state)),
                Some(state) => return Gate(vec![(key.clone(), state)]),
            }
        }
        Gate(succeeded)
    }

    /// Returns `None` for a leader that was declared, and has never run or been due.
    pub(crate) fn state(&self, follower: &Key, key: &Key, due: StoreTime) -> Option<LeaderState> {
        let Some(leader) = self.get(key) else {
            return Some(LeaderState::Unknown);
        };
        let job = &leader.job;
        let chain = self.chain(slice::from_ref(key));
        let is_in_cycle = chain.iter().any(|it| it.options.after.contains(follower));

        Some(
            if job.times.calendar.is_none() || job.has_overlapping_runs() {
                LeaderState::Unusable
            } else if is_in_cycle {
                LeaderState::InCycle
            } else if let Some(host) = leader.host_of_unfinished_run() {
                // Even a run for a later due time is overwriting what the last success has left.
                LeaderState::UnfinishedOn(host)
            } else if job.failed_at().is_some() {
                LeaderState::Failed
            } else if job.first_open_due_time() <= due {
                LeaderState::Due
            } else if job.has_failed_unscheduled() {
                LeaderState::FailedUnscheduled
            } else if job.resolved_at().is_some() {
                LeaderState::Resolved
            } else {
                LeaderState::SucceededOn(job.last_host()?.to_owned())
            },
        )
    }

    /// Returns whether a follower is merely waiting: its hosts have not given up, no job before it has failed,
    /// and one of those is on its way.
    pub(crate) fn excuse_delay_of(&self, follower: &Job) -> bool {
        let after = &follower.options.after;
        if after.is_empty() || follower.failed_at().is_some() {
            return false;
        }
        let due = follower.first_open_due_time();
        if !(due..=follower.end_of_wait(due)).contains(&follower.now) {
            return false;
        }

        let is_misconfigured = |key| {
            let state = self.state(&follower.key, key, due);
            state.is_some_and(|state| state.is_mistake())
        };
        let chain = self.chain(after);
        let is_hopeless =
            after.iter().any(is_misconfigured) || chain.iter().any(|it| it.failed_at().is_some());
        let mut leaders = chain.iter().filter_map(|job| self.get(&job.key));
        !is_hopeless && leaders.any(|leader| leader.is_on_its_way(due))
    }
}

impl Leader {
    fn host_of_unfinished_run(&self) -> Option<String> {
        let job = &self.job;
        // A run without `--every` shows only in its lease. One that has recorded its end is about to release it.
        let is_unfinished = |row: &&Holder| {
            matches!(row.state, State::Held | State::Revoked | State::Expired)
                && row.grant.token > job.last_ended_token()
                && job.is_lease_of_job(row, None)
        };
        if let Some(lease) = self.rows.iter().find(is_unfinished) {
            return Some(lease.claimant.host.clone());
        }

        let run = job.last_run()?;
        if run.end != RecordedRunState::Unrecorded || self.has_made_up_for(&run) {
            return None;
        }
        Some(run.job.host)
    }

    /// Returns whether a dead run has been followed by a resolution, or by a success without `--every`.
    fn has_made_up_for(&self, run: &Run) -> bool {
        let mut due_times = self.job.due_times.iter();
        due_times.any(|due| due.stamp.at == run.due && due.is_done)
            && self.job.last_success_or_resolution() > Some(run.started.taken_as_store_time())
    }

    /// Only a due time up to the follower's own counts, or a frequent leader would excuse it all day.
    fn is_on_its_way(&self, due: StoreTime) -> bool {
        let job = &self.job;
        let runs_as_usual = job.progress.running.is_some() && !job.progress.has_run_too_long;
        if job.first_open_due_time() <= due {
            return runs_as_usual || self.rows.iter().any(Holder::is_maintenance);
        }

        // It may run for a due time that is no longer open: one that a long run has covered, or by `rerun --force`.
        let is_awaited = |run: Run| {
            run.end == RecordedRunState::Unrecorded && run.due.taken_as_store_time() <= due
        };
        if runs_as_usual && job.last_run().is_some_and(is_awaited) {
            return true;
        }

        let was_awaited = (job.done.due).is_some_and(|own| own.taken_as_store_time() <= due);
        let has_just_succeeded =
            job.resolved_at().is_none() && job.time_since_done_or_created() < HANDOVER;
        was_awaited && has_just_succeeded
    }
}

impl LeaderState {
    /// Returns whether somebody has to change a crontab.
    fn is_mistake(&self) -> bool {
        matches!(self, Self::Unknown | Self::Unusable | Self::InCycle)
    }
}

impl Gate {
    /// Returns whether no leader has run or been due yet, so that any host may start the follower.
    pub(crate) fn is_open_everywhere(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the one host on which all leaders have succeeded.
    pub(crate) fn host(&self) -> Option<&str> {
        let mut hosts = self.0.iter().map(|(_, state)| match state {
            LeaderState::SucceededOn(host) => Some(host.as_str()),
            _ => None,
        });
        let first = hosts.next()??;
        hosts
            .all(|host| host.is_some_and(|host| host.eq_ignore_ascii_case(first)))
            .then_some(first)
    }

    pub(crate) fn first_leader(&self) -> Option<&(Key, LeaderState)> {
        self.0.first()
    }

    fn lets_through(&self, host: &str) -> bool {
        self.is_open_everywhere() || self.host().is_some_and(|it| it.eq_ignore_ascii_case(host))
    }
}

/// A clause about the follower, such as `it runs after "dump", which has failed`.
impl fmt::Display for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut beginning = match self.0.first() {
            Some((_, LeaderState::SucceededOn(_))) => "it runs on the same host as",
            _ => "it runs after",
        };
        for (key, state) in &self.0 {
            write!(f, "{beginning} \"{key}\", which {state}")?;
            beginning = ", and as";
        }
        Ok(())
    }
}

/// What follows "which".
impl fmt::Display for LeaderState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SucceededOn(host) => write!(f, "ran on {host}"),
            Self::Due => f.write_str("is due and has not run yet"),
            Self::UnfinishedOn(host) => write!(f, "has not finished on {host}"),
            Self::Failed => f.write_str("has failed"),
            Self::FailedUnscheduled => f.write_str("has failed in a run without --every"),
            Self::Resolved => f.write_str("was resolved without a success"),
            Self::Unknown => f.write_str("is not a scheduled job in this store"),
            Self::Unusable => f.write_str("has an interval or --shared"),
            Self::InCycle => f.write_str("in turn runs after this job"),
        }
    }
}

impl ScheduledStart {
    pub(crate) fn is_follower(&self) -> bool {
        !self.policy.after.is_empty()
    }

    /// `key` is the invocation's own.
    pub(in crate::schedule) fn gate(&self, key: &Key) -> Gate {
        let due = self.due_at.taken_as_store_time();
        self.admission.leaders.gate(key, &self.policy.after, due)
    }

    /// Returns why the leaders keep this invocation from running the job now, if they do.
    pub(super) fn why_held_back(&self, key: &Key) -> Option<String> {
        let gate = self.gate(key);
        if gate.lets_through(&self.identity.host) {
            return None;
        }
        Some(gate.to_string())
    }
}

impl Job {
    /// Stores an invocation's `--after`. A person may be trying it out or doing without it, and replaces nothing.
    pub(in crate::schedule) fn note_leaders(&mut self, start: &ScheduledStart) {
        if !start.trigger.is_manual() || self.options.after.is_empty() {
            self.options.after.clone_from(&start.policy.after);
        }
    }
}
