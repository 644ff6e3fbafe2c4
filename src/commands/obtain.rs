//! Acquiring a lock for `run` and `acquire`, with progress messages.

use std::io;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::thread;
use std::time::Duration;

use crate::cli::LockArgs;
use crate::config::Settings;
use crate::lease::acquire::{Acquisition, Granted, Patience, Refusal, Wanted};
use crate::lease::events::{Events, Incoming};
use crate::lease::obtain::{self, Surroundings};
use crate::lock::{Cause, Claimant, Due, Excuse, Key, Kind, Skip, Terms, slot_of};
use crate::output::{Console, Waiting};
use crate::store::{Call, Endpoint, Limits};
use crate::system::clock::{self, Tick};
use crate::system::signals::{self, Sig};

/// When a nearby server takes longer than this, somebody may be in the way. It is
/// less than the shortest time after which a server gives up a wait for a row.
const SUSPICIOUS: Duration = Duration::from_millis(700);
/// How often it is looked whether it is known who that is.
const GLANCE: Duration = Duration::from_millis(100);
/// How often people are told what is waited for.
const TELL_AGAIN: Duration = Duration::from_secs(30);

/// Takes the lock that the arguments ask for, or returns why not. An attempt at a
/// busy key is counted.
pub(super) fn obtain(
    args: &LockArgs,
    kind: Kind,
    due: Option<&Due>,
    claimant: Claimant,
    settings: &Settings,
    events: &mut Events,
    console: Console,
) -> io::Result<Result<Granted, Refusal>> {
    let contact = settings.connect_timeout;
    let wanted = Wanted {
        key: args.key.clone(),
        ttl: args.ttl,
        terms: terms(args),
        due: None,
        slot: asked_slot(args),
        kind,
        claimant,
        patience: match args.wait {
            None => Patience::None,
            Some(None) => Patience::Forever,
            Some(Some(length)) => Patience::For(length),
        },
        contact,
    };
    let wanted = match due {
        Some(due) => wanted.scheduled(due.clone()),
        None => wanted,
    };
    let mut command = WaitingCommand {
        key: args.key.clone(),
        console,
        tell_at: None,
        attended: due.is_some_and(|due| due.attended),
        blocker_probe: BlockerProbe {
            endpoint: &*settings.endpoint,
            contact,
            answer: None,
            looked: false,
        },
    };
    let answer = obtain::obtain(wanted, events, &mut command)?;
    if let Err(refusal) = &answer {
        if let Refusal::Busy(rows) | Refusal::Excused(_, rows) = refusal {
            let mut skip = Skip::of(&args.key, rows);
            if let Refusal::Excused(Excuse::Done { .. } | Excuse::OutOfTries(_), _) = refusal {
                skip.cause = Cause::Done;
            }
            events.ask(Call::Skip(skip));
        }
        events.dismiss_store();
    }
    Ok(answer)
}

/// Returns the terms that the arguments ask for.
pub(super) fn terms(args: &LockArgs) -> Terms {
    Terms {
        slots: args.slots,
        at_least: args.at_least,
        once_per: args.once_per,
        lock_delay: args.lock_delay,
    }
}

/// Returns the one slot that is asked for, if not any will do.
pub(super) fn asked_slot(args: &LockArgs) -> Option<u16> {
    let value = args.slot_by.as_ref()?;
    Some(slot_of(value, args.slots))
}

/// Finds out who keeps everybody from the tables, once, on a connection of its
/// own: the one that waits cannot ask.
struct BlockerProbe<'a> {
    endpoint: &'a dyn Endpoint,
    contact: Duration,
    /// Where the answer comes from while it is awaited.
    answer: Option<Receiver<Vec<String>>>,
    looked: bool,
}

impl BlockerProbe<'_> {
    /// Looks if an attempt has waited for long. Returns what was found, and
    /// when to come again.
    fn look(&mut self, asking_since: Option<Tick>, now: Tick) -> (Vec<String>, Option<Tick>) {
        if let Some(answer) = &self.answer {
            return match answer.try_recv() {
                Ok(found) => {
                    self.answer = None;
                    (found, None)
                }
                Err(TryRecvError::Empty) => (Vec::new(), Some(now + GLANCE)),
                Err(TryRecvError::Disconnected) => {
                    self.answer = None;
                    (Vec::new(), None)
                }
            };
        }
        let begin = asking_since.filter(|_| !self.looked);
        let begin = begin.map(|since| {
            let overdue = self.endpoint.overdue_at(since, SUSPICIOUS);
            overdue.unwrap_or((since + SUSPICIOUS).max(now + GLANCE))
        });
        if begin.is_some_and(|moment| now >= moment) {
            self.looked = true;
            self.answer = self.ask();
            return (Vec::new(), Some(now + GLANCE));
        }
        (Vec::new(), begin)
    }

    /// Asks on a thread that may be left behind.
    fn ask(&self) -> Option<Receiver<Vec<String>>> {
        let mut store = self.endpoint.open(Limits::for_command(self.contact));
        let (sender, receiver) = mpsc::sync_channel(1);
        let asking = thread::Builder::new().name("blocker_probe".into());
        let started = asking.spawn(move || {
            // Nobody may be waiting any more, and what cannot be found out is
            // not told.
            sender.send(store.blockers().unwrap_or_default()).ok();
        });
        started.ok().map(|_| receiver)
    }
}

/// A command that waits: its signals end it, and people are told.
struct WaitingCommand<'a> {
    key: Key,
    console: Console,
    /// When people are to be told again, once they were.
    tell_at: Option<Tick>,
    /// Whether a person waits who has not asked for a wait, and needs a reason at once.
    attended: bool,
    blocker_probe: BlockerProbe<'a>,
}

impl Surroundings for WaitingCommand<'_> {
    fn ends(&mut self, incoming: &Incoming) -> Option<Sig> {
        match incoming {
            Incoming::Signal(Sig::Tstp) => {
                signals::stop_self(Sig::Tstp.number());
                None
            }
            Incoming::Signal(sig) if sig.ends_by_default() => Some(*sig),
            Incoming::Answer(answer) => {
                self.console.connected(answer.connected.as_ref());
                None
            }
            _ => None,
        }
    }

    fn show(&mut self, machine: &Acquisition) -> Option<Tick> {
        let now = clock::now();
        if self.tell_at.is_none_or(|moment| now >= moment) {
            let at_once = self.attended || self.tell_at.is_some() || machine.settling().is_some();
            let line = match (
                machine.last_error().filter(|_| self.attended),
                machine.holders(),
            ) {
                (Some(error), _) => Some(format!("{error}; waiting for the store")),
                (None, []) => None,
                (None, holders) => Some(
                    Waiting {
                        key: &self.key,
                        holders,
                        place: machine.place(),
                    }
                    .to_string(),
                ),
            };
            self.tell_at = line.as_ref().map(|_| now + TELL_AGAIN);
            match line {
                Some(line) if at_once => self.console.waiting(&line),
                Some(line) => self.console.tell(&line),
                None => {}
            }
        }
        let (found, look_at) = self.blocker_probe.look(machine.asking_since(), now);
        for one in found {
            let line = format!("dblock's tables are blocked by {one}");
            self.console.waiting(&line);
        }
        self.tell_at.into_iter().chain(look_at).min()
    }
}
