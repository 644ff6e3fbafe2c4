//! Carries out the plan of a pause. No step sleeps or starts a process, so the fleet simulation
//! takes the same steps.

use std::slice;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::Error;

use super::plan::{Plan, RowsByKey, Step, Upkeep};
use super::selection::select;
use crate::cli::{BlockOptions, WithPattern};
use crate::commands::block::changes::{
    PATTERN_COMMAND, operator, print_keys_in_state, record_change, update_records,
};
use crate::commands::session::Session;
use crate::commands::shared::batches::for_each_batch;
use crate::commands::shared::operator_entries;
use crate::commands::shared::short_lease::ShortLease;
use crate::config;
use crate::lock::{Holder, Key, Owner, PAUSE_TTL, PauseChange, Pauser, foremost};
use crate::output::text::list_first_names;
use crate::output::{self, Console, format_duration};
use crate::records::Job;
use crate::store::StoreError;
use crate::system::clock::{self, Tick};

/// How often the rows are read during the wait, and during the command.
const POLL: Duration = Duration::from_millis(500);
const LOOK: Duration = Duration::from_secs(5);

/// The default of `--for`.
const LONGEST_PAUSE: Duration = Duration::from_secs(2 * 3600);

/// How long to wait for the lease in one step, however short `--wait` is. Signals wait meanwhile.
const LEASE_WAIT: Duration = Duration::from_secs(2);

/// A missing block needs three readings: to notice it, to try a renewal, and to see the new block.
const READINGS_MAX: usize = 3;

pub(crate) enum Readiness {
    Ready,
    AskAgainIn(Duration),
    /// `--wait` has run out.
    GaveUp,
}

/// What the command waits for.
struct Obstacle {
    key: Key,
    explanation: String,
}

pub(crate) struct Pause {
    session: Session,
    console: Console,
    plan: Plan,
    by: Pauser,
    wait_limit: Duration,
    longest: Duration,
    /// When the wait began, and later when the command did.
    since: Tick,
    /// The key that the last line about the wait has named.
    announced: Option<Key>,
    is_store_failing: bool,
    is_over: bool,
}

impl Pause {
    /// Selects the keys, and changes nothing yet.
    pub(in crate::commands) fn new(
        mut session: Session,
        args: &WithPattern<BlockOptions>,
    ) -> Result<Self, Error> {
        let options = &args.rest;
        let keys = select(&mut session, args)?;

        // `unblock --match` ends only the blocks that a pattern has selected.
        let command: &[_] = if args.patterns.is_empty() {
            &[]
        } else {
            &PATTERN_COMMAND.map(Into::into)
        };
        let by = Pauser {
            owner: Owner::generate(),
            claimant: operator(command, options.block.reason.clone()),
        };
        Ok(Self {
            console: session.console,
            session,
            plan: Plan::new(by.owner.clone(), config::enclosing_pauses(), keys),
            by,
            wait_limit: options.wait.unwrap_or_default(),
            longest: options.block.length.unwrap_or(LONGEST_PAUSE),
            since: clock::now(),
            announced: None,
            is_store_failing: false,
            is_over: false,
        })
    }

    pub(crate) fn owner(&self) -> &Owner {
        &self.by.owner
    }

    /// Pauses what can be paused now, and returns whether the command may run.
    pub(crate) fn prepare(&mut self) -> Result<Readiness, Error> {
        let advanced = self.advance();
        let time_left = self.since + self.wait_limit - clock::now();

        match advanced {
            Ok(None) => return Ok(Readiness::Ready),
            Ok(Some(obstacle)) if time_left.is_zero() => {
                self.console.warn(&format_args!(
                    "gave up after waiting {}, and did not run the command: {}",
                    format_duration(self.wait_limit),
                    obstacle.explanation
                ));
                return Ok(Readiness::GaveUp);
            }
            Ok(Some(obstacle)) => {
                if self.announced.as_ref() != Some(&obstacle.key) {
                    self.console
                        .report_waiting(&format_args!("waiting: {}", obstacle.explanation));
                }
                self.announced = Some(obstacle.key);
            }
            Err(error) if time_left.is_zero() || !self.can_outwait(&error) => {
                return Err(error.context("the command did not run"));
            }
            Err(error) => self.warn_once_per_outage(&format!("{error:#}; waiting for the store")),
        }
        Ok(Readiness::AskAgainIn(POLL.min(time_left)))
    }

    /// An outage at the very start fails at once, as for any other command.
    fn can_outwait(&self, error: &Error) -> bool {
        let has_begun = self.plan.has_claimed_keys() || self.announced.is_some();
        has_begun && error.downcast_ref().is_some_and(StoreError::is_outage)
    }

    fn advance(&mut self) -> Result<Option<Obstacle>, Error> {
        loop {
            let rows = self.keep_in_force()?;
            let obstacle = match self.plan.next_step(&rows) {
                Step::RunCommand => return Ok(None),
                Step::Claim => self.claim()?,
                Step::WaitFor(row) => Some(Obstacle::from_row(&row)),
                Step::WaitForBlock(key) => Some(Obstacle {
                    explanation: format!("the store does not show the block of \"{key}\""),
                    key,
                }),
            };
            if obstacle.is_some() {
                return Ok(obstacle);
            }
        }
    }

    /// Pauses the keys whose turn it is, unless another command has paused one of them. Without the
    /// lease, two commands could each get some of the keys, and wait for the rest.
    fn claim(&mut self) -> Result<Option<Obstacle>, Error> {
        let key = Key::for_placing_pauses();
        let give_up = clock::now() + LEASE_WAIT;
        let lease = match ShortLease::take(&key, "dblock block", self.session.settings()?, give_up)?
        {
            Ok(lease) => Mutex::new(lease),
            Err(holders) => return Ok(Some(Obstacle::from_busy_lease(key, &holders))),
        };

        let rows = self.read()?;
        if let Some(rival) = self.plan.claim(&rows) {
            return Ok(Some(Obstacle::from_row(&rival)));
        }
        let upkeep = self.plan.upkeep(&rows, clock::now());
        self.carry_out(&upkeep, &|| {
            lease
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .renew_if_due()
        })?;
        Ok(None)
    }

    /// Returns when to call [`Self::keep_during_command`].
    pub(crate) fn begin_command(&mut self) -> Duration {
        self.since = clock::now();
        // A progress line would overwrite the command's output.
        self.session.console.quiet = true;
        LOOK.min(self.longest)
    }

    /// Returns when to call it again, or `None` once `--for` has ended the pause. It never fails.
    pub(crate) fn keep_during_command(&mut self) -> Option<Duration> {
        if !self.plan.has_claimed_keys() {
            return None;
        }
        let ends_at = self.since + self.longest;
        if clock::now() >= ends_at {
            self.console.warn(&format_args!(
                "warning: the command has run for {}, so the pause ends now; to allow more, raise --for",
                format_duration(self.longest)
            ));
            self.end();
            return None;
        }

        if let Err(error) = self.keep_in_force() {
            self.warn_once_per_outage(&format!(
                "the command goes on, but dblock cannot renew its pause, which lapses within {}: {error:#}",
                format_duration(PAUSE_TTL)
            ));
        }
        Some(LOOK.min(ends_at - clock::now()))
    }

    /// Removes the blocks that are still the pause's own. A failure is only a warning.
    pub(crate) fn end(&mut self) {
        if self.is_over || !self.plan.has_claimed_keys() {
            return;
        }
        match self.resume() {
            Ok(()) => self.is_over = true,
            Err(error) => self.console.warn(&format_args!(
                "warning: cannot end the pause, which will lapse within {}: {error:#}",
                format_duration(PAUSE_TTL)
            )),
        }
    }

    fn resume(&mut self) -> Result<(), Error> {
        let rows = self.read()?;
        let resumption = self.plan.resumption(&rows, clock::now());
        let by = &self.by;

        let resumer = operator(&[], None);
        for_each_batch(
            &mut self.session,
            &resumption.remove,
            "resumed",
            |session, keys| {
                session.write_and_confirm(|store, _| {
                    store.change_pause(keys, PauseChange::Remove, by)
                })?;
                record_change(session, keys, &resumer, "unblocked");
                Ok(())
            },
        )?;
        for (key, rest) in &resumption.shorten {
            write(
                &mut self.session,
                slice::from_ref(key),
                PauseChange::Extend(*rest),
                by,
            )?;
        }

        print_keys_in_state(self.console, "no longer paused", &resumption.remove);
        Ok(())
    }

    fn read(&mut self) -> Result<RowsByKey, Error> {
        self.session.rows_by_key(&self.plan.keys())
    }

    /// Writes the blocks that are missing or due for a renewal, and returns the last rows that it has read.
    fn keep_in_force(&mut self) -> Result<RowsByKey, Error> {
        let mut rows = RowsByKey::new();
        for _ in 0..READINGS_MAX {
            rows = self.read()?;
            let upkeep = self.plan.upkeep(&rows, clock::now());
            self.carry_out(&upkeep, &|| {})?;
            if upkeep.place.is_empty() && upkeep.missing.is_empty() {
                break;
            }
        }
        self.is_store_failing = false;
        Ok(rows)
    }

    fn carry_out(
        &mut self,
        upkeep: &Upkeep,
        before_placing: &(dyn Fn() + Sync),
    ) -> Result<(), Error> {
        print_keys_in_state(
            self.console,
            "no longer paused, because of an unblock",
            &upkeep.unblocked,
        );
        if !upkeep.lapsed.is_empty() {
            self.console.warn(&format_args!(
                "warning: the pause had lapsed, so these jobs may have started; pausing them again: {}",
                list_first_names(&upkeep.lapsed)
            ));
        }

        let sent = clock::now();
        let by = &self.by;
        let renew = |session: &mut Session, keys: &[Key]| {
            write(session, keys, PauseChange::Extend(PAUSE_TTL), by)
        };
        for_each_batch(&mut self.session, &upkeep.renew, "kept paused", renew)?;
        self.plan.note_written(&upkeep.renew, sent);
        for_each_batch(&mut self.session, &upkeep.missing, "kept paused", renew)?;
        self.plan.note_missing_renewed(&upkeep.missing);

        for_each_batch(
            &mut self.session,
            &upkeep.place,
            "paused",
            |session, keys| {
                before_placing();
                write(session, keys, PauseChange::Place, by)?;
                operator_entries::record_command(
                    session,
                    keys,
                    &by.claimant,
                    "blocked during a command",
                )
                .ok();
                Ok(())
            },
        )?;
        self.plan.note_written(&upkeep.place, sent);
        print_keys_in_state(self.console, "paused until the command ends", &upkeep.place);
        Ok(())
    }

    fn warn_once_per_outage(&mut self, text: &str) {
        if !self.is_store_failing {
            self.console.warn(&format_args!("warning: {text}"));
        }
        self.is_store_failing = true;
    }
}

/// Changes the blocks, and moves the jobs' maintenance windows along with them.
fn write(
    session: &mut Session,
    keys: &[Key],
    change: PauseChange,
    by: &Pauser,
) -> Result<(), Error> {
    session.write_and_confirm(|store, _| store.change_pause(keys, change, by))?;
    update_records(session, keys, Job::note_pause);
    Ok(())
}

impl Obstacle {
    fn from_row(row: &Holder) -> Self {
        let key = row.grant.key.clone();
        let explanation = output::explain_busy(&key, slice::from_ref(row));
        Self { key, explanation }
    }

    /// The lease's key would mean nothing to the user.
    fn from_busy_lease(key: Key, holders: &[Holder]) -> Self {
        let explanation = match foremost(holders) {
            Some(row) if row.is_settling() => {
                format!(
                    "the store has just started, and grants no lease for another {}",
                    format_duration(row.remaining)
                )
            }
            _ => "another 'dblock block' is pausing jobs".to_owned(),
        };
        Self { key, explanation }
    }
}
