//! Finding the session that blocks dblock's tables. That takes a second connection,
//! because the blocked one cannot ask.

use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Duration;
use std::{io, thread};

use crate::config::Settings;
use crate::output::Console;
use crate::store::{Limits, Store};
use crate::system::clock::{self, Tick};

/// A nearby server that takes longer than this may be blocked. No server's row lock
/// timeout is this short.
const SUSPICIOUS: Duration = Duration::from_millis(700);
/// How often to check for the probe's answer.
const POLL: Duration = Duration::from_millis(100);

/// Calls a store on a thread that can be abandoned.
pub(super) fn in_background<T: Send + 'static>(
    mut store: Box<dyn Store>,
    call: fn(&mut dyn Store) -> T,
) -> io::Result<Receiver<T>> {
    let (sender, receiver) = mpsc::sync_channel(1);
    let thread = thread::Builder::new().name("probe".into());
    thread.spawn(move || sender.send(call(&mut *store)).ok())?;
    Ok(receiver)
}

/// Names the blocking sessions once, when an attempt takes too long. Its own failures are silent.
pub(super) enum BlockerProbe<'a> {
    Idle(&'a Settings),
    Asking(Receiver<Vec<String>>),
    Done,
}

impl BlockerProbe<'_> {
    /// Returns when to call it again.
    pub(super) fn advance(&mut self, asking_since: Option<Tick>, console: Console) -> Option<Tick> {
        let now = clock::now();
        match self {
            Self::Idle(settings) => {
                let since = asking_since?;
                let overdue = settings.endpoint.overdue_at(since, SUSPICIOUS);
                let overdue = overdue.unwrap_or((since + SUSPICIOUS).max(now + POLL));
                if now < overdue {
                    return Some(overdue);
                }
                let limits = Limits::for_command(settings.connect_timeout);
                let store = settings.endpoint.open(limits);
                let answer = in_background(store, |store| store.blockers().unwrap_or_default());
                *self = answer.map_or(Self::Done, Self::Asking);
            }
            Self::Asking(answer) => match answer.try_recv() {
                Err(TryRecvError::Empty) => {}
                blockers => {
                    for blocker in blockers.unwrap_or_default() {
                        console.waiting(&format_args!("dblock's tables are blocked by {blocker}"));
                    }
                    *self = Self::Done;
                }
            },
            Self::Done => {}
        }
        matches!(self, Self::Asking(_)).then(|| now + POLL)
    }
}
