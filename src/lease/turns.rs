//! Makes the scheduled starts of one host take turns at the store.
//!
//! At midnight every job of every host starts in the same second, and each needs a connection. So a
//! start takes a turn for its first calls, and again for the calls after each pause. A holder of a
//! lease never waits for a turn.
//!
//! A `password-command` may take seconds, and needs no connection. So it runs before the turn.

use std::os::fd::AsFd as _;
use std::time::Duration;
use std::{io, thread};

use super::call::Call;
use super::events::{Events, Incoming};
use crate::schedule::ScheduledStart;
use crate::store::{Endpoint, PasswordCommand};
use crate::system::clock::{self, Tick};
use crate::system::signals::Sig;
use crate::system::turnstile::Turnstile;

/// The longest wait for a turn.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// How often a waiter polls the turnstile's places that it does not watch.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long a turn covers a call that may log in, and then sleep in the key's queue.
const LOGIN_TIME: Duration = Duration::from_secs(1);

/// Processes share a turnstile if they use the same server or file.
pub(crate) fn turnstile_name(store: &dyn Endpoint) -> String {
    let checksum = crc32fast::hash(store.identity().as_bytes());
    format!("{checksum:08x}")
}

#[derive(Debug)]
pub(crate) struct Turns {
    turnstile: Turnstile,
    /// When this start was invoked. Waiting for a turn counts as part of its total wait.
    pub(super) started: Tick,
    /// Whether the current turn has had a call, and so a connection.
    has_called: bool,
    ends_at: Option<Tick>,
    password_command: Option<PasswordCommand>,
    is_first_turn: bool,
}

impl Turns {
    pub(crate) fn for_store(
        store: &dyn Endpoint,
        password_command: Option<PasswordCommand>,
    ) -> Self {
        Self {
            turnstile: Turnstile::new(&turnstile_name(store)),
            started: clock::now(),
            has_called: false,
            ends_at: None,
            password_command,
            is_first_turn: true,
        }
    }

    /// Takes a turn if that needs no waiting, and returns whether it succeeded.
    pub(crate) fn try_take(&mut self) -> bool {
        self.password_command.is_none() && self.turnstile.try_enter(clock::now())
    }

    /// Waits for a turn, but only for a small part of the time that the start has. No call may be in
    /// flight. Returns a signal if `ends` finds one among the events.
    pub(super) fn take(
        &mut self,
        start: &ScheduledStart,
        events: &mut Events,
        mut ends: impl FnMut(&Incoming) -> Option<Sig>,
    ) -> io::Result<Option<Sig>> {
        let is_first_turn = std::mem::take(&mut self.is_first_turn);
        if let Some(command) = &self.password_command {
            // A start that has stayed connected needs no turn, and no new password.
            if !command.take_password_needed_flag() && !is_first_turn {
                return Ok(None);
            }
            if let Some(sig) = fetch_password(command, events, &mut ends)? {
                return Ok(Some(sig));
            }
        }

        // The wait for a turn and the other hosts' head start must together leave time for the
        // calls.
        let slack = start
            .max_postponement()
            .saturating_sub(start.delay_for_preferred_hosts() / 2);
        let give_up = clock::now() + WAIT_MAX.min(slack);

        while !self.turnstile.try_enter(clock::now()) && clock::now() < give_up {
            let until = give_up.min(clock::now() + POLL_INTERVAL);
            let happened = events.wait(Some(until), self.turnstile.waker())?;
            if let Some(sig) = happened.iter().find_map(&mut ends) {
                return Ok(Some(sig));
            }
        }
        Ok(None)
    }

    /// Notes a call. A turn does not last through a sleep in the key's queue.
    pub(super) fn note_call(&mut self, call: &Call) {
        self.ends_at = match call {
            Call::Wait(..) if self.has_called => Some(clock::now()),
            Call::Wait(..) => Some(clock::now() + LOGIN_TIME),
            _ => None,
        };
        self.has_called = true;
    }

    /// Ends the turn if the start `is_pausing` or asleep. Returns when to check that again.
    pub(super) fn end_if_idle(&mut self, is_pausing: bool) -> Option<Tick> {
        if is_pausing || self.ends_at.is_some_and(|end| end <= clock::now()) {
            self.end();
        }
        if is_pausing {
            self.has_called = false;
        }
        self.ends_at
    }

    fn end(&mut self) {
        self.turnstile.leave();
        self.ends_at = None;
        if let Some(command) = &self.password_command {
            command.discard();
        }
    }
}

impl Drop for Turns {
    fn drop(&mut self) {
        self.end();
    }
}

/// Runs the command on a thread, and waits for it. Returns a signal if `ends` finds one meanwhile.
fn fetch_password(
    command: &PasswordCommand,
    events: &mut Events,
    mut ends: impl FnMut(&Incoming) -> Option<Sig>,
) -> io::Result<Option<Sig>> {
    let (done, running) = io::pipe()?;
    let command = command.clone();
    // Without a thread the pipe is closed at once, and the login runs the command.
    thread::Builder::new()
        .name("password".into())
        .spawn(move || {
            command.prefetch();
            drop(running);
        })
        .ok();

    loop {
        let happened = events.wait(None, Some(done.as_fd()))?;
        if let Some(sig) = happened.iter().find_map(&mut ends) {
            return Ok(Some(sig));
        }
        if happened
            .iter()
            .any(|incoming| matches!(incoming, Incoming::Readable))
        {
            return Ok(None);
        }
    }
}

#[cfg(test)]
#[cfg(feature = "default")]
mod tests {
    use super::*;
    use crate::store::endpoint;

    /// The marks of outages are named after the same text. Never change a sample.
    #[test]
    fn each_kind_of_store_keeps_its_identity() {
        for (url, identity) in [
            ("mysql://u:pw@db/ops", "mysql at db:3306"),
            ("mariadb://u@a,b:7/ops", "mysql at a:3306, b:7"),
            (
                "mysql://u@localhost/ops?socket=/run/my.sock",
                "mysql at the socket /run/my.sock",
            ),
            ("postgres://u:pw@db/ops", "postgres at db:5432"),
            ("postgres://u@[::1]:7/ops", "postgres at [::1]:7"),
            ("sqlite:/var/lib/locks.db", "sqlite at /var/lib/locks.db"),
            ("sqlite:locks.db", "sqlite at locks.db"),
            ("redis://pw@db", "redis at db:6379"),
            ("redis://a,b,c", "redis at a:6379, b:6379, c:6379"),
            ("etcd://a,b", "etcd at a:2379, b:2379"),
            ("zookeeper://db", "ZooKeeper at db:2181"),
        ] {
            assert_eq!(endpoint(url, None).expect(url).identity(), identity);
        }
    }

    #[test]
    fn a_turnstile_keeps_its_name() {
        let store = endpoint("mysql://u:pw@db/ops", None).expect("a URL");
        assert_eq!(turnstile_name(&*store), "99318224");
    }
}
