//! Cancelling a wait on a connection from another thread.

use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::stream::Stream;
use crate::store::Canceller;

#[derive(Clone, Debug, Default)]
pub(super) struct Sleeper(Arc<Mutex<Sleep>>);

#[derive(Debug, Default)]
struct Sleep {
    socket: Option<TcpStream>,
    /// Permanent, because the cancellation may come before the sleep.
    is_cancelled: bool,
}

impl Sleeper {
    fn state(&self) -> MutexGuard<'_, Sleep> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes a sleep on this connection cancellable, and returns whether it may begin.
    pub(super) fn begin(&self, stream: &Stream) -> bool {
        let mut state = self.state();
        state.socket = if state.is_cancelled {
            None
        } else {
            stream.clone_socket().ok()
        };
        state.socket.is_some()
    }

    /// Returns whether the sleep was cancelled.
    pub(super) fn end(&self) -> bool {
        self.state().socket.take().is_none()
    }
}

impl Canceller for Sleeper {
    /// Ends only a sleep: no key-value server blocks any other request.
    fn cancel(&self) {
        let mut state = self.state();
        state.is_cancelled = true;
        if let Some(socket) = state.socket.take() {
            // It fails only if the connection is gone already.
            socket.shutdown(Shutdown::Both).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::TcpListener;
    use std::time::Duration;

    use super::*;
    use crate::store::net::Peer;
    use crate::system::clock;

    #[test]
    fn cancelled_waiter_stops_sleeping() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let peer = Peer::Address("localhost".into(), address);
        let limit = Duration::from_secs(60);
        let stream = Stream::connect(&peer, clock::now() + limit, limit);
        let mut stream = stream.expect("a connection");
        let sleeper = Sleeper::default();
        assert!(sleeper.begin(&stream));
        assert!(!sleeper.end(), "it woke up by itself");
        assert!(sleeper.begin(&stream));
        sleeper.cancel();
        assert_eq!(stream.read(&mut [0]).expect("the end"), 0);
        assert!(sleeper.end());
        assert!(!sleeper.begin(&stream), "the signal came first");
    }
}
