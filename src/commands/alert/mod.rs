//! `dblock alert`: notifies a recipient of what has changed, once for all hosts.
//!
//! `crate::alert` decides what to send. This command only reads the store, takes the ledger's lock,
//! delivers the messages and records the delivery.

mod files;
mod recipient;
mod unmatched;

use std::sync::Mutex;
use std::time::Duration;

use anyhow::Error;

use self::files::{MemoryFile, OutageMark};
use self::recipient::{Recipient, Undelivered};
use self::unmatched::UnmatchedPatterns;
use super::listing::{
    FormerKeys, KeyPatterns, Purpose, RowFilter, keys_in_use, read_overview_with_output,
    read_retirements, read_runs,
};
use super::local::short_outages::ShortOutageFile;
use super::session::{FEW_KEYS, Session};
use super::shared::batches::for_each_batch;
use super::shared::short_lease::ShortLease;
use crate::alert::{
    AlertReport, Effects, HostMemory, KeyUpdate, Reading, Round, RoundPlan, StoredLedger,
};
use crate::cli::AlertArgs;
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::health::Overview;
use crate::lock::rules::Rows;
use crate::lock::{Holder, Key, Now, State};
use crate::output::{self, ProgressLine};
use crate::records::Job;
use crate::store::{Amendment, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::moment::{HostTime, StoreTime};
use crate::views::alert::Message;

const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// How long to wait while other hosts notify the same recipient.
const TIMEOUT: Duration = Duration::from_secs(90);

/// The end of a run is dated before its commit, which may take as long as any call of a lease.
const LONGEST_COMMIT: Duration = Duration::from_secs(10);

pub(super) fn alert(mut session: Session, args: &AlertArgs) -> Result<Exit, Error> {
    let console = session.console;
    if let Err(error) = session.settings() {
        if let Err(why) = report_broken_settings(session, args, &error) {
            console.warn(&why);
        }
        return Err(error.into());
    }

    let sources = session.sources.clone();
    let hidden = config::credential_variables(Some(session.settings()?));
    let recipient = Recipient::new(args, hidden, &session)?;
    let settings = session.settings()?;
    let outage_mark = OutageMark::new(&recipient, Some(&*settings.endpoint), &sources);
    let memory_file = MemoryFile::new(&recipient, settings);

    let mut round = Round::new(
        recipient.key.clone(),
        memory_file.read(),
        outage_mark.since(),
    );
    let mut host = Host::new(session, args, recipient, outage_mark, Some(memory_file));
    let filter = RowFilter::matching(&KeyPatterns::new(&args.patterns));
    let result = host.run_round(&mut round, filter);
    host.save_memory(&round.memory);
    host.unmatched.search_and_warn(&mut host.session);
    Ok(host
        .finish_round(result)?
        .unwrap_or(Status::Unavailable.into()))
}

fn report_broken_settings(
    session: Session,
    args: &AlertArgs,
    error: &ConfigError,
) -> Result<(), Error> {
    let recipient = Recipient::new(args, config::credential_variables(None), &session)?;
    let outage_mark = OutageMark::new(&recipient, None, &session.sources);

    let mut round = Round::new(
        recipient.key.clone(),
        HostMemory::default(),
        outage_mark.since(),
    );
    let is_terminal = recipient.is_terminal();
    let plan = round.plan(
        Reading::BrokenSettings { error, is_terminal },
        clock::host_time(),
    );

    let mut host = Host::new(session, args, recipient, outage_mark, None);
    let result = round.carry_out(&plan, &mut host);
    host.finish_round(result).map(drop)
}

struct Host {
    session: Session,
    recipient: Recipient,
    outage_mark: OutageMark,
    /// `None` if the settings are broken, because the file is named after the store.
    memory_file: Option<MemoryFile>,
    unmatched: UnmatchedPatterns,
    lock: Option<ShortLease>,
    started: Tick,
    /// Whether another host has notified the recipient since this one started.
    was_overtaken: bool,
    messages_sent: usize,
    progress: ProgressLine,
}

impl Host {
    fn new(
        session: Session,
        args: &AlertArgs,
        recipient: Recipient,
        outage_mark: OutageMark,
        memory_file: Option<MemoryFile>,
    ) -> Self {
        Self {
            progress: ProgressLine::shown_if_slow(session.console),
            unmatched: UnmatchedPatterns::new(&args.patterns, &session),
            messages_sent: 0,
            session,
            recipient,
            outage_mark,
            memory_file,
            lock: None,
            started: clock::now(),
            was_overtaken: false,
        }
    }

    /// Ends a round. Returns `None` if the recipient's command has failed.
    fn finish_round<T>(&self, result: Result<T, Error>) -> Result<Option<T>, Error> {
        if let Err(why) = &result
            && let Some(why) = why.downcast_ref::<Undelivered>()
        {
            self.recipient.report_failure(why, self.session.console);
            return Ok(None);
        }

        self.recipient.reset_daily_mail_after_delivery();
        result.map(Some)
    }

    fn run_round(&mut self, round: &mut Round, mut filter: RowFilter) -> Result<Exit, Error> {
        loop {
            let result = self.report_changes(round, &mut filter);
            self.unlock();
            let error = match result {
                Ok(Some(exit)) => return Ok(exit),
                Ok(None) => continue,
                Err(error) => error.downcast::<StoreError>()?,
            };

            self.sync_outage_with_overlapping_run(round);
            let reading = Reading::StoreError(&error, clock::now());
            match round.plan(reading, clock::host_time()) {
                RoundPlan::Retry => clock::pause(RETRY_PAUSE),
                RoundPlan::Silence => {
                    self.session
                        .console
                        .info(&format_args!("the store is still down: {error}"));
                    return Ok(Exit::SUCCESS);
                }
                plan => {
                    round.carry_out(&plan, self)?;
                    return Ok(Exit::SUCCESS);
                }
            }
        }
    }

    /// Takes over what another run of this line has stored, if that has reported the outage meanwhile.
    /// A run tries for a minute, so the next one may start before it is done.
    fn sync_outage_with_overlapping_run(&self, round: &mut Round) {
        if !round.has_reported_outage()
            && let Some(since) = self.outage_mark.since()
            && let Some(memory_file) = &self.memory_file
        {
            *round = Round::new(self.recipient.key.clone(), memory_file.read(), Some(since));
        }
    }

    /// Returns `None` if another host has written meanwhile, so that the plan is out of date.
    fn report_changes(
        &mut self,
        round: &mut Round,
        filter: &mut RowFilter,
    ) -> Result<Option<Exit>, Error> {
        let ledger_key = self.recipient.key.clone();
        let mut plan = self.read_and_plan(round, filter)?;

        // Also take the lock if a dead host has left its lease behind. Otherwise `status` would
        // keep showing that lease.
        if let RoundPlan::Changes(changes) = &mut plan
            && (round.needs_lock(changes) || !self.session.rows(&ledger_key)?.is_empty())
        {
            let deadline = self.started + TIMEOUT;
            let lock = ShortLease::take(
                &ledger_key,
                "dblock alert",
                self.session.settings()?,
                deadline,
            )?;

            let current = self.read_ledger()?;
            let schedules = self.read_schedules(&Vec::from_iter(changes.keys_to_read_again()))?;
            let is_overtaken = round.has_other_host_notified(changes, &current, &schedules);
            self.was_overtaken |= is_overtaken;

            match lock {
                Err(holders) => {
                    let has_notifications = changes.updates_to_send().next().is_some();
                    return Ok(Some(
                        self.exit_after_lock_timeout(has_notifications, &holders),
                    ));
                }
                Ok(lock) => {
                    if is_overtaken || !changes.adopt_ledger(current) {
                        return Ok(None);
                    }
                    self.lock = Some(lock);
                }
            }
        }

        round.carry_out(&plan, self)?;
        Ok(Some(Exit::SUCCESS))
    }

    fn read_and_plan(
        &mut self,
        round: &mut Round,
        filter: &mut RowFilter,
    ) -> Result<RoundPlan, Error> {
        let stored = self.read_ledger()?;
        let (watched_keys, unreported_time) = round.keys_to_read(&stored);
        filter.watched_keys = watched_keys.into_iter().collect();
        filter.former_keys = FormerKeys::FailedWithin(unreported_time);
        filter.purpose = Purpose::Diagnosis;
        let mut overview = read_overview_with_output(&mut self.session, filter)?;
        if self.inherit_memory_of_former_store_address(round, &overview) {
            // Read again, because what to read depends on the host's memory.
            return self.read_and_plan(round, filter);
        }

        self.unmatched.note_keys(overview.keys());
        self.reread_just_ended_keys(&mut overview, stored.now)?;
        if let Some(keys) = round.keys_to_read_after_outage(&overview)? {
            read_runs(&mut self.session, &keys, Purpose::Diagnosis, &mut overview)?;
        }

        let mut in_use = Vec::new();
        if overview.end_of_general_block().is_some() {
            in_use.extend(keys_in_use(&mut self.session)?);
            in_use.retain(|key| filter.shows_key(key));
        }

        let gone = stored.keys_that_may_be_retired(&overview);
        overview.retirements = read_retirements(&mut self.session, &gone);
        let store = &*self.session.settings()?.endpoint;
        let short_outages = ShortOutageFile::new(store, &self.recipient.host).read();

        let reading = Reading::Keys {
            overview: &overview,
            stored,
            in_use: &in_use,
            short_outages: &short_outages,
        };
        Ok(round.plan(reading, clock::host_time()))
    }

    /// Reads those keys again whose runs have ended since the round `began`. The leases, the schedules
    /// and the history are read one after another, so such an end may be in only one of them.
    ///
    /// A key is read twice at most. Otherwise a job that fails again and again could go unreported.
    fn reread_just_ended_keys(
        &mut self,
        overview: &mut Overview,
        began: StoreTime,
    ) -> Result<(), Error> {
        let keys = overview.troubled_keys_with_end_since(began - LONGEST_COMMIT);
        if !keys.is_empty() {
            let mut filter = RowFilter::for_keys(keys.clone());
            filter.purpose = Purpose::Diagnosis;
            let newer = read_overview_with_output(&mut self.session, &filter)?;
            overview.replace_keys(&keys, newer);
        }
        Ok(())
    }

    /// Inherits the `HostMemory` saved for the store's former address. Returns whether one was
    /// found.
    fn inherit_memory_of_former_store_address(
        &self,
        round: &mut Round,
        overview: &Overview,
    ) -> bool {
        let read_others = || match &self.memory_file {
            Some(file) => file.memories_at_other_addresses(),
            None => Vec::new(),
        };
        let Some((place, memory)) = round.memory.find_predecessor(overview, read_others) else {
            return false;
        };

        round.inherit_memory(
            memory,
            OutageMark::for_former_address(&self.recipient, place).since(),
        );
        true
    }

    /// Returns the schedules of at least these keys.
    fn read_schedules(&mut self, keys: &[&Key]) -> Result<Vec<Job>, Error> {
        if keys.len() > FEW_KEYS {
            return self.session.ask(|store| store.schedules(None));
        }

        let mut schedules = Vec::new();
        for key in keys {
            schedules.extend(self.session.ask(|store| store.schedules(Some(key)))?);
        }
        Ok(schedules)
    }

    fn read_ledger(&mut self) -> Result<StoredLedger, Error> {
        let answers = self.session.ask(|store| {
            store.amend(&self.recipient.key, |rows, now| {
                (rows.clone(), now.store_time())
            })
        })?;

        let (copies, times): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
        let now = times.last().copied().unwrap_or_default();
        Ok(StoredLedger::from_copies(&copies, now))
    }

    /// Returns the exit status after the wait for the lock has timed out. Watchdogs rely on this status.
    fn exit_after_lock_timeout(&self, has_notifications: bool, holders: &[Holder]) -> Exit {
        let console = self.session.console;
        let why = output::explain_busy(&self.recipient.key, holders);
        if !has_notifications || self.was_overtaken {
            console.info(&format_args!("another host is sending the alerts: {why}"));
            return Exit::SUCCESS;
        }
        if holders.iter().any(|row| row.state == State::Blocked) {
            console.warn(&format_args!("cannot send the alerts: {why}"));
            return Status::Busy.into();
        }

        console.warn(&format_args!(
            "no host sent the pending alerts within {}s, so the next run will try again: {why}",
            TIMEOUT.as_secs()
        ));
        Status::Unavailable.into()
    }
}

/// Renews the ledger's lock, if this host holds it and a renewal is due.
fn renew_lock_if_due(lock: &mut Option<ShortLease>) {
    if let Some(lock) = lock {
        lock.renew_if_due();
    }
}

impl Effects for Host {
    fn batches<'a>(&self, updates: &'a [KeyUpdate], reserved: usize) -> Vec<&'a [KeyUpdate]> {
        self.recipient.batches(updates, reserved)
    }

    fn deliver(&mut self, report: &AlertReport<'_>) -> Result<(), Error> {
        renew_lock_if_due(&mut self.lock);
        let Some(message) = Message::from_report(&self.recipient.host, report, clock::host_time())
        else {
            self.session.console.info(&"nothing has changed");
            return Ok(());
        };

        // The recipient's command may print.
        self.progress.clear();

        // As long as a message can have fewer keys, it loses no detail.
        let renew = &mut || renew_lock_if_due(&mut self.lock);
        if report.has_several_keys() {
            self.recipient.deliver(&message, renew)?;
        } else {
            self.recipient.deliver_or_shorten(&message, renew)?;
        }

        self.messages_sent += 1;
        if self.messages_sent > 1 {
            let line = format!("sent {} messages so far", self.messages_sent);
            self.progress.update(&line);
        }
        Ok(())
    }

    fn may_be_too_long(&self, delivery_error: &Error) -> bool {
        Undelivered::is_refusal(delivery_error)
    }

    fn amend_jobs(
        &mut self,
        keys: &[Key],
        rule: &(dyn Fn(&Key, &mut Rows, Now) + Sync),
    ) -> Result<(), Error> {
        let lock = Mutex::new(&mut self.lock);
        for_each_batch(&mut self.session, keys, "updated", |session, keys| {
            // Otherwise another connection's thread is renewing it.
            if let Ok(mut lock) = lock.try_lock() {
                renew_lock_if_due(&mut lock);
            }
            session.ask(|store| store.amend_all(keys, rule))
        })
    }

    fn amend_slots(
        &mut self,
        key: &Key,
        slots: &[u16],
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<(), Error> {
        renew_lock_if_due(&mut self.lock);
        self.session.ask(|store| {
            store
                .amend_for(Amendment::OfSlots(slots), key, rule)
                .map(drop)
        })
    }

    fn save_memory(&mut self, memory: &HostMemory) -> bool {
        self.memory_file
            .as_ref()
            .is_some_and(|file| file.write(memory))
    }

    fn set_outage_mark(&mut self, since: Option<HostTime>) {
        match since {
            Some(since) => self.outage_mark.set(since, self.session.console),
            None => self.outage_mark.clear(),
        }
    }

    fn unlock(&mut self) {
        self.lock = None;
    }

    fn warn_of_repeated_alerts(&mut self, error: &Error) {
        self.session.console.warn(&format_args!(
            "warning: the message was delivered, but may be sent again: {error:#}"
        ));
    }
}
