//! Lets only a few processes of one user on this host do something at a time.
//!
//! A place is an abstract socket (unix(7)) that its occupant listens on. It needs no directory, and
//! is free again when its process ends. A waiter connects to the socket to learn who owns it and
//! when it closes. Nothing depends on a turnstile, so any error lets the process through.

use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{
    AddressFamily, Backlog, SockFlag, SockType, UnixAddr, bind, connect, getsockopt, listen,
    socket, sockopt,
};
use nix::unistd::{Pid, geteuid};

use super::clock::Tick;
use super::processes::Entry;

/// How many processes may be inside.
const INSIDE_MAX: usize = 2;

/// An occupant that has not left after this time no longer counts, and a spare place opens.
const STUCK_AFTER: Duration = Duration::from_secs(3);

/// The number of places, the spare ones included.
const PLACES: usize = 16;

#[derive(Debug)]
pub(crate) struct Turnstile {
    name: String,
    own_place: Option<OwnedFd>,
    /// The occupants, indexed by place, while this process waits.
    occupants: [Option<Occupant>; PLACES],
    /// The place whose occupant this process watches.
    watched: Option<usize>,
}

#[derive(Debug)]
struct Occupant {
    connection: OwnedFd,
    seen_at: Tick,
}

impl Turnstile {
    /// Processes share a turnstile if they have the same user and `name`.
    pub(crate) fn new(name: &str) -> Self {
        Self {
            name: format!("dblock/turn/{}/{name}", geteuid()),
            own_place: None,
            occupants: Default::default(),
            watched: None,
        }
    }

    /// Returns whether this process may go ahead. Never blocks.
    pub(crate) fn try_enter(&mut self, now: Tick) -> bool {
        if self.own_place.is_some() {
            return true;
        }

        let mut inside = Vec::new();
        for place in 0..PLACES {
            match self.take_place(place) {
                Ok(own) => {
                    self.own_place = Some(own);
                    break;
                }
                Err(Errno::EADDRINUSE) => {}
                Err(_) => break,
            }

            if self.has_active_occupant(place, now) {
                inside.push(place);
            }
            if inside.len() == INSIDE_MAX {
                if self.watched.is_none() {
                    // Start the `STUCK_AFTER` timeout of all occupants now, instead of two at a time.
                    for spare in place + 1..PLACES {
                        self.has_active_occupant(spare, now);
                    }
                }
                // Waiters watch random places, so that each occupant that leaves wakes some of
                // them.
                self.watched = fastrand::choice(inside);
                return false;
            }
        }

        self.stop_waiting();
        true
    }

    /// Returns a descriptor that becomes readable when one of the occupants leaves. Another one may
    /// leave first or get stuck, so a waiter also has to try again now and then.
    pub(crate) fn waker(&self) -> Option<BorrowedFd<'_>> {
        let occupant = self.occupants[self.watched?].as_ref()?;
        Some(occupant.connection.as_fd())
    }

    /// Frees the place of this process, or ends its wait.
    pub(crate) fn leave(&mut self) {
        self.own_place = None;
        self.stop_waiting();
    }

    fn stop_waiting(&mut self) {
        self.occupants = Default::default();
        self.watched = None;
    }

    fn take_place(&self, place: usize) -> nix::Result<OwnedFd> {
        let listener = new_socket()?;
        bind(listener.as_raw_fd(), &self.address(place)?)?;
        listen(&listener, Backlog::MAXCONN)?;
        Ok(listener)
    }

    fn has_active_occupant(&mut self, place: usize, now: Tick) -> bool {
        self.occupants[place].take_if(|occupant| occupant.has_left());
        if self.occupants[place].is_none() {
            self.occupants[place] = self.connect_to_occupant(place, now);
        }

        self.occupants[place]
            .as_ref()
            .is_some_and(|occupant| now - occupant.seen_at < STUCK_AFTER)
    }

    /// Connects to the occupant of a place. Ignores another user's process, because anybody can
    /// bind the name. Also ignores a stopped process, which every newcomer would otherwise wait
    /// for.
    fn connect_to_occupant(&self, place: usize, now: Tick) -> Option<Occupant> {
        let connection = new_socket().ok()?;
        connect(connection.as_raw_fd(), &self.address(place).ok()?).ok()?;

        let peer = getsockopt(&connection, sockopt::PeerCredentials).ok()?;
        if peer.uid() != geteuid().as_raw() {
            return None;
        }
        if Entry::of(Pid::from_raw(peer.pid())).is_some_and(|process| process.is_stopped()) {
            return None;
        }

        Some(Occupant {
            connection,
            seen_at: now,
        })
    }

    fn address(&self, place: usize) -> nix::Result<UnixAddr> {
        UnixAddr::new_abstract(format!("{}/{place}", self.name).as_bytes())
    }
}

impl Occupant {
    /// An occupant never accepts or writes, so any event means that its socket was closed.
    fn has_left(&self) -> bool {
        let mut connection = [PollFd::new(self.connection.as_fd(), PollFlags::POLLIN)];
        poll(&mut connection, PollTimeout::ZERO) != Ok(0)
    }
}

fn new_socket() -> nix::Result<OwnedFd> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    socket(AddressFamily::Unix, SockType::Stream, flags, None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::clock;

    fn turnstiles<const N: usize>() -> [Turnstile; N] {
        let name = format!("test-{}", fastrand::u64(..));
        [(); N].map(|()| Turnstile::new(&name))
    }

    fn at(seconds: u64) -> Tick {
        Tick::from_boot(Duration::from_secs(seconds))
    }

    #[test]
    fn two_go_ahead_and_the_third_is_woken_when_they_leave() {
        let [mut first, mut second, mut third] = turnstiles();
        assert!(first.try_enter(at(0)) && second.try_enter(at(0)));
        assert!(!third.try_enter(at(0)));
        first.leave();
        drop(second);
        // A process that another test has just forked may keep the sockets open for a moment.
        clock::await_readable(&[third.waker().expect("a waker")], Duration::from_secs(30))
            .expect("a poll");
        assert!(third.try_enter(at(1)));
    }

    #[test]
    fn stuck_occupants_make_room_for_two_more_and_not_for_all() {
        let mut all: [_; 5] = turnstiles();
        let entered = all.each_mut().map(|one| one.try_enter(at(0)));
        assert_eq!(entered, [true, true, false, false, false]);
        let entered = all.each_mut().map(|one| one.try_enter(at(3)));
        assert_eq!(entered, [true, true, true, true, false]);

        let mut newcomer = Turnstile {
            name: all[0].name.clone(),
            ..Turnstile::new("")
        };
        assert!(!newcomer.try_enter(at(60)));
        assert!(newcomer.try_enter(at(63)));
    }

    #[test]
    fn a_name_that_is_taken_without_an_answer_holds_nobody_up() {
        let [mut own] = turnstiles();
        let squat = |place| {
            let squatter = new_socket().expect("a socket");
            bind(squatter.as_raw_fd(), &own.address(place).expect("a name")).expect("a free name");
            squatter
        };
        let _squatters = Vec::from_iter((0..PLACES).map(squat));
        assert!(own.try_enter(at(0)));
    }

    /// Returns whether this thread now acts as another user, which needs root.
    #[expect(
        unsafe_code,
        reason = "seteuid(3) would change the user of all threads"
    )]
    fn become_another_user() -> bool {
        let (unchanged, other) = (-1, geteuid().as_raw() + 1);
        // SAFETY: the call takes only numbers.
        unsafe { nix::libc::syscall(nix::libc::SYS_setresuid, unchanged, other, unchanged) == 0 }
    }

    #[test]
    fn the_processes_of_another_user_hold_nobody_up() {
        let [mut first, mut second, mut own] = turnstiles();

        let is_other_user = std::thread::scope(|scope| {
            let entering = scope.spawn(|| {
                let is_other_user = become_another_user();
                assert!(first.try_enter(at(0)) && second.try_enter(at(0)));
                is_other_user
            });
            entering.join().expect("a thread")
        });

        assert_eq!(own.try_enter(at(0)), is_other_user);
    }
}
