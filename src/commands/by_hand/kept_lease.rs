//! The keeper's work: it renews a lease while a process lives, and notifies that process of a loss.

use std::ffi::OsStr;
use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use crate::job::hook::{HookError, RunningHook};
use crate::lease::events::Events;
use crate::lease::hold::{HeldLease, LeasePlan, Loss};
use crate::lease::renewer::{HistoryFacts, Renewer, ending_after};
use crate::lock::{Claimant, End, Grant, Ttl, to_millis};
use crate::output::{Console, format_duration};
use crate::system::clock::{self, Tick};
use crate::system::notice::NoticeListener;
use crate::system::signals::Sig;
use crate::system::watched::{POLL_INTERVAL, WatchedProcess};

/// What the keeper knows before there is a lease.
#[derive(Clone, Copy)]
pub(super) struct KeeperPlan<'a> {
    pub process: &'a WatchedProcess,
    pub lease: LeasePlan,
    pub ttl: Ttl,
    pub claimant: &'a Claimant,
    pub on_lost: Option<&'a OsStr>,
    /// The variables that the hook may not see.
    pub hidden: &'static [&'static str],
    pub console: Console,
}

pub(super) struct KeptLease<'a> {
    plan: KeeperPlan<'a>,
    granted_at: Tick,
    lease: HeldLease,
    renewer: Renewer,
    events: Events,
    release_notices: NoticeListener,
    /// Readable once the lease is released by hand, or the process has ended.
    wake_ups: Epoll,
    /// Whether the process has been notified of a loss.
    has_reported_loss: bool,
    hook: Option<RunningHook>,
}

impl<'a> KeptLease<'a> {
    /// Takes charge of a lease whose request was sent at `sent`.
    pub(super) fn new(
        plan: KeeperPlan<'a>,
        grant: Grant,
        sent: Tick,
        waited: Duration,
        release_notices: NoticeListener,
        events: Events,
    ) -> io::Result<Self> {
        let wake_ups = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let readable = EpollEvent::new(EpollFlags::EPOLLIN, 0);
        if let Some(process) = plan.process.descriptor() {
            wake_ups.add(process, readable)?;
        }
        wake_ups.add(release_notices.as_fd(), readable)?;

        let history_facts = HistoryFacts {
            claimant: plan.claimant.clone(),
            granted_at: sent,
            waited,
        };
        Ok(Self {
            plan,
            granted_at: sent,
            // `acquire` has checked that the lease has enough time left, so no confirmation is needed.
            lease: HeldLease::begin(plan.lease, sent, sent),
            renewer: Renewer::new(grant, plan.ttl, Some(history_facts)),
            events,
            release_notices,
            wake_ups,
            has_reported_loss: false,
            hook: None,
        })
    }

    /// Keeps the lease until it is over and the hook has ended.
    pub(super) fn run(mut self) -> io::Result<()> {
        let result = self.hold_until_over();
        if result.is_err() && !self.lease.has_begun_release() {
            self.act_on_loss(&Loss::Died);
        }

        if let Some(hook) = self.hook.take()
            && let Err(error) = hook.wait(|| {})
        {
            self.warn_of_hook_failure(&error);
        }
        self.events.close_store();
        result
    }

    fn hold_until_over(&mut self) -> io::Result<()> {
        loop {
            let now = clock::now();
            // Check for a release notice only after the store's answers are read. `release` sends
            // the notice before it removes the row, so a release is never mistaken for a loss.
            if !self.lease.has_begun_release() && self.release_notices.take_notice() {
                if self.has_reported_loss
                    && let Some(call) = self.renewer.record_end_call(&mut self.lease, now)
                {
                    self.events.send_call(call);
                }
                return Ok(());
            }

            self.handle_process_exit_or_loss(now);
            self.poll_hook();
            for call in self.renewer.due_calls(&mut self.lease, now) {
                self.events.send_call(call);
            }

            if self.lease.is_over() {
                self.report_failed_release(now);
                return Ok(());
            }
            self.wait(now)?;
        }
    }

    fn handle_process_exit_or_loss(&mut self, now: Tick) {
        if self.lease.has_begun_release() {
            return;
        }

        if self.plan.process.has_ended() {
            // Only the process's parent gets its exit status, so the keeper cannot record a success.
            self.lease.release(End::Finished { succeeded: false }, now);
        } else if let Some(loss) = self.lease.check_for_loss(now).cloned() {
            self.act_on_loss(&loss);
            // Keep the row until the lease may be taken over, to exclude others while the process
            // stops.
            if self.lease.may_be_taken(now) {
                self.lease.abandon();
            }
        }
    }

    fn wait(&mut self, now: Tick) -> io::Result<()> {
        let is_held = !self.lease.has_begun_release();
        let must_poll = self.hook.is_some() || self.plan.process.descriptor().is_none();
        let deadlines = [
            self.lease.wake_at(),
            must_poll.then(|| now + POLL_INTERVAL),
            is_held.then(|| self.lease.expires_at()),
        ];
        let until = deadlines.into_iter().flatten().min();
        let wake_ups = is_held.then(|| self.wake_ups.0.as_fd());

        // Ignore signals: the keeper must survive whatever kills the process, to release the lease.
        let answers = self.events.await_answers(until, wake_ups)?;
        for answer in answers {
            self.renewer
                .on_reply(&mut self.lease, answer.sent, answer.reply, clock::now());
        }
        Ok(())
    }

    /// Signals the process or starts the hook, once.
    fn act_on_loss(&mut self, loss: &Loss) {
        if self.has_reported_loss {
            return;
        }
        self.has_reported_loss = true;

        let grant = self.renewer.grant();
        let outcome = ending_after(loss).as_str();
        if let Some(command) = self.plan.on_lost {
            let ran = to_millis(clock::now() - self.granted_at);
            let variables = [
                ("DBLOCK_KEY", grant.key.to_string()),
                ("DBLOCK_OUTCOME", outcome.to_owned()),
                (
                    "DBLOCK_REASON",
                    format!("\"{}\" is lost ({loss})", grant.key),
                ),
                ("DBLOCK_SLOT", grant.slot.to_string()),
                ("DBLOCK_OWNER", grant.owner.to_string()),
                ("DBLOCK_TOKEN", grant.token.to_string()),
                ("DBLOCK_RAN_MS", ran.to_string()),
            ];
            match RunningHook::start(command, self.plan.hidden, &variables) {
                Ok(hook) => {
                    self.hook = Some(hook);
                    return;
                }
                // The hook did not start, so signal the process instead.
                Err(error) => self.warn_of_hook_failure(&error),
            }
        }

        self.terminate_process(&format!("lost the lock on \"{}\" ({loss})", grant.key));
    }

    fn terminate_process(&self, reason: &str) {
        let console = self.plan.console;
        let process = self.plan.process;
        let pid = process.pid();
        console.warn(&format_args!("{reason}; sending SIGTERM to process {pid}"));

        // Send SIGCONT too, because a stopped process would not handle SIGTERM.
        let sent = process
            .signal(Sig::Term.number())
            .and_then(|()| process.signal(Sig::Cont.number()));
        if let Err(error) = sent {
            console.warn(&format_args!("cannot signal process {pid}: {error}"));
        }
    }

    /// Reaps the hook if it has ended, and kills it if its time is up.
    fn poll_hook(&mut self) {
        let Some(hook) = self.hook.take() else {
            return;
        };
        match hook.poll() {
            Ok(still_running) => self.hook = still_running,
            Err(error) => self.warn_of_hook_failure(&error),
        }
    }

    fn warn_of_hook_failure(&self, problem: &HookError) {
        let line = format!("warning: the --on-lost command {problem}");
        self.plan.console.warn(&line);
    }

    fn report_failed_release(&self, now: Tick) {
        if let Some(why) = self.lease.release_error()
            && !self.has_reported_loss
        {
            let key = &self.renewer.grant().key;
            let left = format_duration(self.lease.expires_at() - now);
            self.plan.console.warn(&format_args!(
                "warning: the lock on \"{key}\" could not be released and will expire in {left}: \
                 {why}"
            ));
        }
    }
}
