//! Finding the session that blocks dblock's tables. That takes a second connection,
//! because the blocked one cannot ask.
//!
//! If a burst of starts is what slows the server down, a probe from each would double their
//! connections. So the probes of one host go through a turnstile.

use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Duration;
use std::{io, thread};

use crate::config::Settings;
use crate::lease::turns::turnstile_name;
use crate::output::Console;
use crate::store::{Backend, Limits};
use crate::system::clock::{self, Tick};
use crate::system::turnstile::Turnstile;

/// A call to a nearby server that takes longer than this may be blocked. This is shorter than any
/// server's row lock timeout.
const SLOW_CALL: Duration = Duration::from_millis(700);
/// How often to check for the probe's answer, or for room at the turnstile.
const POLL: Duration = Duration::from_millis(100);

/// Calls a store on a thread that can be abandoned.
pub(in crate::commands) fn call_in_background<T: Send + 'static>(
    mut store: Box<dyn Backend>,
    call: impl FnOnce(&mut dyn Backend) -> T + Send + 'static,
) -> io::Result<Receiver<T>> {
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::Builder::new()
        .name("probe".into())
        .spawn(move || sender.send(call(&mut *store)).ok())?;
    Ok(receiver)
}

/// Names the blocking sessions once, when an attempt takes too long. Its own failures are silent.
pub(in crate::commands) struct BlockerProbe<'a> {
    settings: &'a Settings,
    turnstile: Turnstile,
    phase: ProbePhase,
}

enum ProbePhase {
    Idle,
    Asking(Receiver<Vec<String>>),
    Done,
}

impl<'a> BlockerProbe<'a> {
    pub(in crate::commands) fn new(settings: &'a Settings) -> Self {
        let name = format!("probe-{}", turnstile_name(&*settings.endpoint));
        Self {
            settings,
            turnstile: Turnstile::new(&name),
            phase: ProbePhase::Idle,
        }
    }

    /// Advances the probe, and returns when to call this method again.
    pub(in crate::commands) fn advance(
        &mut self,
        asking_since: Option<Tick>,
        console: Console,
    ) -> Option<Tick> {
        let now = clock::now();
        match &self.phase {
            ProbePhase::Idle => {
                let since = asking_since?;
                let endpoint = &self.settings.endpoint;
                let overdue_at = endpoint
                    .overdue_at(since, SLOW_CALL)
                    .unwrap_or((since + SLOW_CALL).max(now + POLL));
                if now < overdue_at {
                    return Some(overdue_at);
                }
                if !self.turnstile.try_enter(now) {
                    return Some(now + POLL);
                }

                let store = endpoint.open(Limits::for_command(self.settings.connect_timeout));
                match call_in_background(store, |store| store.blockers().unwrap_or_default()) {
                    Ok(answer) => self.phase = ProbePhase::Asking(answer),
                    Err(_) => self.finish(),
                }
            }
            ProbePhase::Asking(answer) => match answer.try_recv() {
                Err(TryRecvError::Empty) => {}
                Err(TryRecvError::Disconnected) => self.finish(),
                Ok(blockers) => {
                    for blocker in blockers {
                        console.report_waiting(&format_args!(
                            "dblock's tables are blocked by {blocker}"
                        ));
                    }
                    self.finish();
                }
            },
            ProbePhase::Done => {}
        }

        match self.phase {
            ProbePhase::Asking(_) => Some(now + POLL),
            ProbePhase::Idle | ProbePhase::Done => None,
        }
    }

    fn finish(&mut self) {
        self.turnstile.leave();
        self.phase = ProbePhase::Done;
    }
}
