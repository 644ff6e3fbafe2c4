//! The keeper's work: it executes the requests of [`HeldLease`] while a process lives, and tells
//! that process of a loss.

use std::ffi::OsStr;
use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use crate::job::hook::{HookError, RunningHook};
use crate::lease::events::{Events, Incoming};
use crate::lease::hold::{HeldLease, LeasePlan, Loss, Renewal, StoreRequest};
use crate::lock::{Claimant, End, Ending, Entry, Grant, Kind, Ttl, fit, to_millis};
use crate::output::{Console, rough};
use crate::store::Call;
use crate::system::clock::{self, Tick};
use crate::system::knock::Door;
use crate::system::signals::Sig;
use crate::system::watched::{POLL, Watched};

/// What the keeper knows before there is a lease.
#[derive(Clone, Copy)]
pub(super) struct Orders<'a> {
    pub process: &'a Watched,
    pub plan: LeasePlan,
    pub ttl: Ttl,
    pub claimant: &'a Claimant,
    pub on_lost: Option<&'a OsStr>,
    /// The variables that the hook may not see.
    pub hidden: &'static [&'static str],
    pub console: Console,
}

pub(super) struct Keeping<'a> {
    orders: Orders<'a>,
    grant: Grant,
    granted_at: Tick,
    waited: Duration,
    renewals: u64,
    lease: HeldLease,
    door: Door,
    events: Events,
    /// Readable after a knock at the door, or the end of the process.
    news: Epoll,
    /// The loss that the process has been told of.
    told: Option<Loss>,
    hook: Option<RunningHook>,
}

impl<'a> Keeping<'a> {
    /// Takes charge of a lease whose request was sent at `sent`.
    pub(super) fn new(
        orders: Orders<'a>,
        grant: Grant,
        sent: Tick,
        waited: Duration,
        door: Door,
        events: Events,
    ) -> io::Result<Self> {
        let news = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        for source in orders
            .process
            .descriptor()
            .into_iter()
            .chain([door.as_fd()])
        {
            news.add(source, EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
        }
        Ok(Self {
            orders,
            grant,
            granted_at: sent,
            waited,
            renewals: 0,
            // `acquire` has checked that enough of it is left, so it needs no confirmation.
            lease: HeldLease::begin(orders.plan, sent, sent),
            door,
            events,
            news,
            told: None,
            hook: None,
        })
    }

    /// Keeps the lease until it is over and the hook has ended.
    pub(super) fn run(mut self) -> io::Result<()> {
        let result = self.keep();
        if result.is_err() && !self.lease.is_given_back() {
            self.tell(Loss::Died);
        }
        while self.hook.is_some() {
            clock::pause(POLL);
            self.tend_hook();
        }
        self.events.dismiss_store();
        result
    }

    fn keep(&mut self) -> io::Result<()> {
        loop {
            let now = clock::now();
            // After the store's answers: a release knocks before it removes the row.
            if !self.lease.is_given_back() && self.door.has_visitor() {
                if self.told.is_some() {
                    self.events.ask(Call::Record(self.entry(now)));
                }
                return Ok(());
            }
            self.decide(now);
            self.tend_hook();
            while let Some(request) = self.lease.next_step(now) {
                self.send(request, now);
            }
            if self.lease.is_over() {
                self.report_failed_release(now);
                return Ok(());
            }
            self.wait(now)?;
        }
    }

    fn decide(&mut self, now: Tick) {
        if self.lease.is_given_back() {
            return;
        }
        if self.orders.process.has_ended() {
            // Only its parent learns how it has ended.
            self.lease.release(End::Finished { succeeded: false }, now);
        } else if let Some(loss) = self.lease.loss(now).cloned() {
            self.tell(loss);
            // Until then the row keeps others out while the process stops.
            if self.lease.may_be_taken(now) {
                self.lease.abandon();
            }
        }
    }

    fn wait(&mut self, now: Tick) -> io::Result<()> {
        let is_held = !self.lease.is_given_back();
        let must_look = self.hook.is_some() || self.orders.process.descriptor().is_none();
        let moments = [
            self.lease.wake_at(),
            must_look.then(|| now + POLL),
            is_held.then(|| self.lease.expires_at()),
        ];
        let until = moments.into_iter().flatten().min();
        let news = is_held.then(|| self.news.0.as_fd());
        // Signals are ignored: whatever ends the process must leave the keeper to release.
        for incoming in self.events.wait(until, news)? {
            if let Incoming::Answer(answer) = incoming {
                let renewal = self.lease.answer(answer.sent, answer.reply, clock::now());
                self.renewals += u64::from(matches!(renewal, Some(Renewal::Renewed { .. })));
            }
        }
        Ok(())
    }

    fn send(&mut self, request: StoreRequest, now: Tick) {
        let grant = self.grant.clone();
        let call = match request {
            StoreRequest::Renew => Call::Renew(grant, self.orders.ttl),
            StoreRequest::Release(end) => Call::Release(grant, end, Some(self.entry(now))),
            StoreRequest::Record => Call::Record(self.entry(now)),
        };
        self.events.ask(call);
    }

    fn entry(&self, now: Tick) -> Box<Entry> {
        let loss = self.lease.clone().loss(now).cloned();
        let (grant, claimant) = (self.grant.clone(), self.orders.claimant.clone());
        let ending = loss.as_ref().map_or(Ending::Released, ending_after);
        Box::new(Entry {
            reason: loss.map(|loss| fit(&loss.to_string())),
            waited: Some(self.waited),
            held: now - self.granted_at,
            renewals: self.renewals,
            ..Entry::new(grant, Kind::Run, claimant, ending)
        })
    }

    /// Signals the process or starts the hook, once.
    fn tell(&mut self, loss: Loss) {
        if self.told.is_some() {
            return;
        }
        let (process, grant) = (self.orders.process, &self.grant);
        let reason = format!("\"{}\" is lost ({loss})", grant.key);
        let outcome = ending_after(&loss).as_str();
        self.told = Some(loss);
        if let Some(command) = self.orders.on_lost {
            let ran = to_millis(clock::now() - self.granted_at);
            let variables = [
                ("DBLOCK_KEY", grant.key.to_string()),
                ("DBLOCK_OUTCOME", outcome.to_owned()),
                ("DBLOCK_REASON", reason.clone()),
                ("DBLOCK_SLOT", grant.slot.to_string()),
                ("DBLOCK_OWNER", grant.owner.to_string()),
                ("DBLOCK_TOKEN", grant.token.to_string()),
                ("DBLOCK_RAN_MS", ran.to_string()),
            ];
            match RunningHook::start(command, self.orders.hidden, &variables) {
                Ok(hook) => {
                    self.hook = Some(hook);
                    return;
                }
                // The process must not go on unaware.
                Err(error) => self.warn_of_hook(&error),
            }
        }
        let (console, pid) = (self.orders.console, process.pid());
        console.warn(&format_args!("{reason}, sending SIGTERM to process {pid}"));
        // A stopped process would not act on it.
        let send = |sig: Sig| process.signal(sig.number());
        if let Err(error) = send(Sig::Term).and_then(|()| send(Sig::Cont)) {
            console.warn(&format_args!("cannot signal process {pid}: {error}"));
        }
    }

    /// Reaps the hook if it has ended, and kills it if its time is up.
    fn tend_hook(&mut self) {
        match self.hook.take().map_or(Ok(None), RunningHook::poll) {
            Ok(hook) => self.hook = hook,
            Err(error) => self.warn_of_hook(&error),
        }
    }

    fn warn_of_hook(&self, problem: &HookError) {
        let line = format!("warning: the --on-lost command {problem}");
        self.orders.console.warn(&line);
    }

    fn report_failed_release(&self, now: Tick) {
        if let (Some(why), None) = (self.lease.not_released(), &self.told) {
            let (key, left) = (&self.grant.key, rough(self.lease.expires_at() - now));
            self.orders.console.warn(&format_args!(
                "warning: \"{key}\" could not be released and expires in {left}: {why}"
            ));
        }
    }
}

fn ending_after(loss: &Loss) -> Ending {
    match loss {
        Loss::Revoked(_) => Ending::Revoked,
        _ => Ending::Lost,
    }
}
