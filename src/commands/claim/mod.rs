//! The lock that `run` or `acquire` asks for, and the messages while they wait for it.

pub(super) mod nested;
pub(super) mod pause;
pub(super) mod probe;
pub(super) mod refusal;
pub(super) mod shortened_key;

use std::io;
use std::time::Duration;

use anyhow::{Context, Error};

use super::claim::probe::BlockerProbe;
use super::claim::shortened_key::warn_if_shortened;
use super::local::host;
use super::local::short_outages::ShortOutageFile;
use crate::cli::{LockArgs, WakeArg};
use crate::commands::rerun;
use crate::config::{self, Settings};
use crate::lease::acquire::{AcquireParams, Acquisition, Refusal, WaitLimit};
use crate::lease::call::Call;
use crate::lease::events::{ConnectMode, Events, Incoming};
use crate::lease::obtain::{AcquireObserver, Obtained, obtain_in_turns};
use crate::lease::turns::Turns;
use crate::lock::{
    Cause, Claimant, Holder, Key, Kind, Owner, Skip, Terms, TimeLimit, Ttl, slot_of,
};
use crate::output::{self, Console, sentences};
use crate::problem::Advice;
use crate::records::Condition;
use crate::schedule::{ScheduledStart, SkipReason};
use crate::store::{Limits, Reliance, StoreError};
use crate::system::clock::Tick;
use crate::system::signals::{Relay, Sig};
use crate::system::{clock, signals};

/// How often to repeat the waiting message.
const REMINDER_INTERVAL: Duration = Duration::from_secs(30);

/// How long after reading a key's rows their ages still count as current.
const ROWS_FRESH_FOR: Duration = Duration::from_secs(1);

/// The lock options as plain values.
pub(super) struct Claim {
    pub key: Key,
    pub ttl: Ttl,
    /// Whether to accept a shorter TTL if the server refuses this one.
    pub may_shorten_ttl: bool,
    pub terms: Terms,
    /// The slot that `--slot-by` selects.
    pub slot: Option<u16>,
    pub kind: Kind,
    pub condition: Option<Condition>,
    pub time_limit: Option<TimeLimit>,
    pub wait_limit: WaitLimit,
    pub note: Option<String>,
    pub busy_exit: u8,
    pub is_service: bool,
    pub is_rerun: bool,
    reliance: Reliance,
    queues: bool,
    has_wait_option: bool,
}

/// What a scheduled start needs while it waits for the lock.
pub(super) struct ScheduledWait<'a> {
    pub start: &'a ScheduledStart,
    pub turns: Option<Turns>,
    pub on_outage: OnOutage<'a>,
}

/// See [`AcquireObserver::on_outage`].
type OnOutage<'a> = &'a mut dyn FnMut(&StoreError, Duration, &mut Events) -> Option<Sig>;

impl Claim {
    pub(super) fn new(args: &LockArgs, kind: Kind) -> Self {
        Self {
            key: args.key.clone(),
            ttl: args.ttl,
            may_shorten_ttl: false,
            terms: Terms {
                slots: args.slots,
                at_least: args.at_least,
                once_per: args.once_per,
                lock_delay: args.lock_delay,
            },
            slot: args.slot_by.as_ref().map(|by| slot_of(by, args.slots)),
            kind,
            condition: None,
            time_limit: None,
            wait_limit: match args.wait {
                None => WaitLimit::None,
                Some(None) => WaitLimit::Forever,
                Some(Some(timeout)) => WaitLimit::For(timeout),
            },
            note: args.note.clone(),
            busy_exit: args.busy_exit,
            is_service: false,
            is_rerun: false,
            reliance: Reliance::Lease,
            queues: args.wake == WakeArg::Auto,
            has_wait_option: args.no_wait || args.wait.is_some(),
        }
    }

    /// Adds the condition of `--once` or `--order`. `--once` waits for the lock by default.
    pub(super) fn with_condition(mut self, condition: Option<Condition>) -> Self {
        self.condition = condition;
        if condition == Some(Condition::Once) && !self.has_wait_option {
            self.wait_limit = WaitLimit::Forever;
        }
        self
    }

    /// Demands a store that still knows of the run after a crash.
    pub(super) fn durable_if(mut self, is_durable: bool) -> Self {
        if is_durable {
            self.reliance = Reliance::DurableRecord;
        }
        self
    }

    /// A service waits for the lock by default.
    pub(super) fn service_if(mut self, is_service: bool) -> Self {
        self.is_service = is_service;
        if is_service && !self.has_wait_option {
            self.wait_limit = WaitLimit::Forever;
            self.has_wait_option = true;
        }
        self
    }

    pub(super) fn shared_if(mut self, is_shared: bool) -> Self {
        if is_shared {
            self.terms = self.terms.shared();
        }
        self
    }

    /// Starts the store's thread, with `call` as the limit for each call.
    pub(super) fn open_store(
        &self,
        settings: &Settings,
        call: Duration,
        connects: ConnectMode,
    ) -> Result<Events, Error> {
        host::check_can_hold_lease()?;
        let store = settings.open(Limits {
            connect: settings.connect_timeout,
            call,
            idle: self.ttl.get(),
            queue: self.queues,
            history: settings.history,
            reliance: self.reliance,
        });

        // The store connects while the handlers are installed.
        let (events, relay) = Relay::install_after(|| Events::with_connect_mode(store, connects))
            .context("cannot install signal handlers")?;
        Ok(events
            .context("cannot wait for events")?
            .with_relay(Some(relay)))
    }

    /// Acquires the lock and keeps the user informed. A busy key counts as a skip.
    pub(super) fn acquire_with_progress(
        &self,
        claimant: Claimant,
        scheduled: Option<ScheduledWait<'_>>,
        settings: &Settings,
        events: &mut Events,
        console: Console,
    ) -> io::Result<Obtained> {
        // `turns` is dropped on return, so a start that runs nothing disconnects before its turn ends.
        let (start, mut turns, on_outage) = match scheduled {
            Some(scheduled) => (
                Some(scheduled.start),
                scheduled.turns,
                Some(scheduled.on_outage),
            ),
            None => (None, None, None),
        };
        if console.shows_waiting_to_a_person() && start.is_none() {
            warn_if_shortened(&self.key, settings, console);
        }

        let mut short_outages = None;
        if self.kind == Kind::Run {
            short_outages = Some(ShortOutageFile::new(&*settings.endpoint, &claimant.host));
        }
        let wanted = self.acquire_options(claimant, start, settings);
        let mut command = WaitingCommand {
            key: &self.key,
            console,
            remind_at: None,
            was_failing: false,
            has_wait_option: self.has_wait_option,
            is_scheduled: start.is_some(),
            outwaits_outage: wanted.outwaits_outage,
            has_announced_wait: false,
            has_logged_head_start: false,
            is_standby: self.is_service,
            announced_holders: Vec::new(),
            is_manual: start.is_some_and(|start| start.trigger.is_manual()),
            is_rerun: self.is_rerun,
            is_watched: console.shows_waiting_to_a_person(),
            probe: BlockerProbe::new(settings),
            on_outage,
            short_outages,
        };
        let obtained = obtain_in_turns(wanted, turns.as_mut(), events, &mut command)?;

        // Otherwise the last line of the service's log would say that it is still waiting.
        if self.is_service && command.has_announced_wait && obtained.answer.is_ok() {
            console.report_waiting(&format_args!(
                "took over \"{}\"; starting the service",
                self.key
            ));
        }
        if let Err(refusal) = &obtained.answer {
            let start = obtained.scheduled_start.as_ref();
            let sighting = self.record_refusal(refusal, start, |call| events.send_call(call));
            events.close_store_after(sighting);
            if let Refusal::Failed(error) | Refusal::WaitEndedInOutage(error) = refusal {
                command.note_outage(error);
            }
        }
        Ok(obtained)
    }

    /// Returns what to ask the store for.
    pub(super) fn acquire_options(
        &self,
        claimant: Claimant,
        start: Option<&ScheduledStart>,
        settings: &Settings,
    ) -> AcquireParams {
        let outers = config::outer_leases().unwrap_or_default();
        let wanted = AcquireParams {
            key: self.key.clone(),
            ttl: self.ttl,
            may_shorten_ttl: self.may_shorten_ttl,
            terms: self.terms,
            scheduled_start: None,
            condition: self.condition,
            outers: outers.into_iter().map(|outer| outer.owner).collect(),
            slot: self.slot,
            kind: self.kind,
            claimant,
            wait_limit: self.wait_limit,
            time_limit: self.time_limit,
            outwaits_settling: !self.has_wait_option,
            outwaits_outage: self.is_service && self.wait_limit != WaitLimit::None,
            connect_timeout: settings.connect_timeout,
        };
        match start {
            Some(start) => wanted.with_scheduled_start(start.clone()),
            None => wanted,
        }
    }

    /// Sends the call that counts a refusal as a skip, if it is one. Returns the call that then notes the host.
    pub(super) fn record_refusal(
        &self,
        refusal: &Refusal,
        start: Option<&ScheduledStart>,
        send: impl FnOnce(Call),
    ) -> Option<Call> {
        let note_host = || Call::note_host(&self.key, start, rerun::finds_own_entry);
        send(Call::Skip(match refusal {
            // A skip would say that the key was busy.
            Refusal::Skipped(SkipReason::HeldBack(_), _) => return note_host(),
            Refusal::Skipped(reason, rows) if reason.is_final() => Skip {
                cause: Cause::Done,
                ..Skip::of(&self.key, rows)
            },
            Refusal::Busy(rows) | Refusal::Skipped(_, rows) => Skip::of(&self.key, rows),
            Refusal::Marked(_)
            | Refusal::SlotsDiffer(_)
            | Refusal::Failed(_)
            | Refusal::WaitEndedInOutage(_)
            | Refusal::Interrupted(_)
            | Refusal::ThreadDied => return None,
        }));
        note_host()
    }
}

/// A waiting command: it prints its progress, and signals end it.
struct WaitingCommand<'a, 'start> {
    key: &'a Key,
    console: Console,
    /// Set after the first message.
    remind_at: Option<Tick>,
    was_failing: bool,
    has_wait_option: bool,
    is_scheduled: bool,
    /// See [`AcquireParams::outwaits_outage`].
    outwaits_outage: bool,
    /// Whether a line about the wait was printed without `--verbose`.
    has_announced_wait: bool,
    has_logged_head_start: bool,
    /// A standby may wait for months, so it names each holder only once.
    is_standby: bool,
    /// The holders that the last printed line was about.
    announced_holders: Vec<Owner>,
    /// Whether a person started this scheduled job by hand, and must be told at once why it waits.
    is_manual: bool,
    is_rerun: bool,
    is_watched: bool,
    probe: BlockerProbe<'a>,
    on_outage: Option<OnOutage<'start>>,
    short_outages: Option<ShortOutageFile>,
}

impl WaitingCommand<'_, '_> {
    fn note_outage(&self, error: &StoreError) {
        if let Some(file) = &self.short_outages {
            file.note_error(error);
        }
    }

    /// Says once that a scheduled start lets other hosts go first.
    fn log_head_start(&mut self, machine: &Acquisition) {
        let Some(start) = machine.scheduled_start() else {
            return;
        };
        if start.admission.has_arrived && !std::mem::replace(&mut self.has_logged_head_start, true)
        {
            let delay = output::format_exact_duration(start.delay_for_preferred_hosts());
            self.console.info(&format_args!(
                "waiting {delay} so that other hosts can go first; see --prefer"
            ));
        }
    }

    /// Says what the command is waiting for, if that is known, and sets the next reminder.
    fn explain_wait(&mut self, machine: &Acquisition, error: Option<&StoreError>, now: Tick) {
        let start = machine.scheduled_start();
        let held_back = start.and_then(|start| start.admission.held_back.as_ref());
        let line = match error {
            Some(error) if self.is_scheduled => format!("{error}; waiting for the store"),
            Some(error) => {
                let problem = error.problem().clone().without(Advice::WaitForSlowServer);
                format!("{problem}; waiting for the store")
            }
            None if !machine.holders().is_empty() => self.busy_line(machine, now),
            None => match held_back {
                Some(why) => format!("\"{}\" is waiting: {why}", self.key),
                None => {
                    self.remind_at = None;
                    return;
                }
            },
        };

        let is_reminder = self.remind_at.replace(now + REMINDER_INTERVAL).is_some();

        let holders: Vec<Owner> = match error {
            Some(_) => Vec::new(),
            None => machine
                .holders()
                .iter()
                .map(|row| row.grant.owner.clone())
                .collect(),
        };
        if self.is_standby && error.is_none() && holders == self.announced_holders {
            return;
        }

        let has_reader = self.is_manual || self.is_watched;
        let waits_unasked = machine.settling_time_left().is_some() && !self.has_wait_option;
        if has_reader || is_reminder || waits_unasked {
            self.console.report_waiting(&line);
            self.has_announced_wait = true;
            self.announced_holders = holders;
        } else {
            self.console.info(&line);
        }
    }

    /// Describes the wait for a busy key from the rows last seen.
    fn busy_line(&self, machine: &Acquisition, now: Tick) -> String {
        let ago = now - machine.holders_seen_at();
        let obstacle = if ago <= ROWS_FRESH_FOR {
            sentences::explain_busy(self.key, machine.holders())
        } else {
            sentences::explain_busy_as_last_seen(self.key, machine.holders(), ago)
        };

        let mut line = sentences::with_queue_position(&obstacle, machine.place());
        if self.remind_at.is_some() {
            line += &format!(
                " ({} so far)",
                output::format_duration(now - machine.started())
            );
        }

        let is_block = |row: &Holder| row.kind == Kind::Block && !row.is_settling();
        if self.is_rerun && machine.holders().iter().any(is_block) {
            let unblock = output::command_for_key("unblock", self.key);
            line += &format!("; to let the job run now, use '{unblock}'");
        }
        line
    }
}

impl AcquireObserver for WaitingCommand<'_, '_> {
    fn shows_queue_place_at_once(&self) -> bool {
        self.is_watched
    }

    fn cancelling_signal(&mut self, incoming: &Incoming) -> Option<Sig> {
        match incoming {
            Incoming::Signal(Sig::Tstp) => signals::stop_self(Sig::Tstp.number()),
            Incoming::Signal(sig) if sig.ends_by_default() => return Some(*sig),
            Incoming::Answer(answer) => self.console.report_connection(answer.connected.as_ref()),
            _ => {}
        }
        None
    }

    fn on_outage(&mut self, error: &StoreError, age: Duration, events: &mut Events) -> Option<Sig> {
        self.note_outage(error);
        self.on_outage.as_mut()?(error, age, events)
    }

    fn show_progress(&mut self, machine: &Acquisition) -> Option<Tick> {
        // Cancelling a call may break its connection, which is not the network's fault.
        if machine.is_ending() {
            return None;
        }

        self.log_head_start(machine);

        let now = clock::now();
        let place_expected_by = machine.holders_seen_at() + ROWS_FRESH_FOR;
        if machine.is_awaiting_queue_place()
            && !machine.holders().is_empty()
            && now < place_expected_by
        {
            return Some(place_expected_by);
        }

        // Other waiters name an outage only in place of a reminder, so that a short one stays silent.
        let error = if self.outwaits_outage || self.remind_at.is_some() {
            machine.last_error()
        } else {
            None
        };
        let has_begun_to_fail = self.outwaits_outage && error.is_some() && !self.was_failing;
        self.was_failing = error.is_some();
        let is_reminder_due = self.remind_at.is_none_or(|moment| now >= moment);
        if has_begun_to_fail || is_reminder_due {
            self.explain_wait(machine, error, now);
        }

        let probe_at = self.probe.advance(machine.asking_since(), self.console);
        [self.remind_at, probe_at].into_iter().flatten().min()
    }
}
