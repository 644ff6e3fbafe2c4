//! A TCP proxy in front of a server: it counts, delays, holds and cuts.

use std::io::{self, Read, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// A proxy on a loopback port of its own. It forwards until it is told
/// otherwise, and is gone when it is dropped.
#[derive(Debug)]
pub(crate) struct Proxy {
    port: u16,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    target: AtomicU16,
    state: Mutex<State>,
    changed: Condvar,
    connections: AtomicUsize,
    round_trips: AtomicUsize,
    answer_bytes: AtomicUsize,
}

#[derive(Debug)]
struct State {
    mode: Mode,
    /// Both ends of every connection, to be cut.
    open: Vec<TcpStream>,
    /// How long each answer of the server is held back, and the first of a connection besides.
    answer_delay: Duration,
    login_delay: Duration,
    /// A text in the requests, and what the server gets in its place.
    replacement: Option<(&'static str, &'static str)>,
    /// The same for the answers.
    answer_replacement: Option<(&'static str, &'static str)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// Bytes pass.
    Pass,
    /// Connections are accepted and stay open, but nothing passes in either direction, as under
    /// total packet loss.
    Hold,
    /// Connections are closed as soon as they are made.
    Refuse,
    /// The proxy is being dropped.
    Gone,
}

impl Proxy {
    /// Starts a proxy in front of a port on the loopback address.
    pub(crate) fn start(target: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("there is a free port");
        let port = listener.local_addr().expect("it has an address").port();
        let shared = Arc::new(Shared {
            target: target.into(),
            state: Mutex::new(State {
                mode: Mode::Pass,
                open: Vec::new(),
                answer_delay: Duration::ZERO,
                login_delay: Duration::ZERO,
                replacement: None,
                answer_replacement: None,
            }),
            changed: Condvar::new(),
            connections: AtomicUsize::new(0),
            round_trips: AtomicUsize::new(0),
            answer_bytes: AtomicUsize::new(0),
        });
        let proxy = Arc::clone(&shared);
        spawn(move || {
            for stream in listener.incoming() {
                if proxy.lock().mode == Mode::Gone {
                    return;
                }
                // Ignores a client that has already given up.
                stream.and_then(|client| proxy.connect(client)).ok();
            }
        });
        Self { port, shared }
    }

    /// Returns the proxy's port.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns how many connections there have been.
    pub(crate) fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::SeqCst)
    }

    /// Returns the number of round trips: how often the server has started sending after a connect,
    /// or after data from the client.
    pub(crate) fn round_trips(&self) -> usize {
        self.shared.round_trips.load(Ordering::SeqCst)
    }

    /// Returns how many bytes the server has sent.
    pub(crate) fn answer_bytes(&self) -> usize {
        self.shared.answer_bytes.load(Ordering::SeqCst)
    }

    /// Sends new connections to another port, as a load balancer does.
    pub(crate) fn lead_to(&self, target: u16) {
        self.shared.target.store(target, Ordering::SeqCst);
    }

    /// Makes each round trip of later connections this much longer.
    pub(crate) fn delay_answers(&self, delay: Duration) {
        self.shared.lock().answer_delay = delay;
    }

    /// Makes the login of each later connection this much longer.
    pub(crate) fn delay_logins(&self, delay: Duration) {
        self.shared.lock().login_delay = delay;
    }

    /// Replaces a text in the requests of later connections with another of the same length.
    pub(crate) fn replace_in_requests(&self, text: &'static str, other: &'static str) {
        self.shared.lock().replacement = Some((text, other));
    }

    /// Like [`Self::replace_in_requests`], for the answers.
    pub(crate) fn replace_in_answers(&self, text: &'static str, other: &'static str) {
        self.shared.lock().answer_replacement = Some((text, other));
    }

    /// Lets bytes pass again, starting with those that were held.
    pub(crate) fn pass(&self) {
        self.shared.switch(Mode::Pass);
    }

    /// Holds all bytes from now on, and accepts connections all the same.
    pub(crate) fn hold(&self) {
        self.shared.switch(Mode::Hold);
    }

    /// Cuts all connections, and each new one at once.
    pub(crate) fn refuse(&self) {
        self.shared.switch(Mode::Refuse);
        self.cut();
    }

    /// Cuts the existing connections; new ones work.
    pub(crate) fn cut(&self) {
        self.shared.cut();
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.switch(Mode::Gone);
        self.shared.cut();
        // Wakes the thread that accepts, which closes the port.
        TcpStream::connect(("127.0.0.1", self.port)).ok();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn switch(&self, mode: Mode) {
        self.lock().mode = mode;
        self.changed.notify_all();
    }

    fn cut(&self) {
        for stream in self.lock().open.drain(..) {
            // It may be closed already.
            stream.shutdown(Shutdown::Both).ok();
        }
    }

    /// Waits while bytes are held, and returns whether they may pass.
    fn may_pass(&self) -> bool {
        let state = self
            .changed
            .wait_while(self.lock(), |state| state.mode == Mode::Hold);
        state.unwrap_or_else(PoisonError::into_inner).mode == Mode::Pass
    }

    fn connect(self: &Arc<Self>, client: TcpStream) -> io::Result<()> {
        self.connections.fetch_add(1, Ordering::SeqCst);
        let mut state = self.lock();
        if state.mode == Mode::Refuse {
            return client.shutdown(Shutdown::Both);
        }
        let server = TcpStream::connect(("127.0.0.1", self.target.load(Ordering::SeqCst)))?;
        for stream in [&client, &server] {
            stream.set_nodelay(true)?;
            state.open.push(stream.try_clone()?);
        }
        let (answer_delay, mut login_delay) = (state.answer_delay, state.login_delay);
        let (replacement, answer_replacement) = (state.replacement, state.answer_replacement);
        drop(state);
        let server_may_speak = Arc::new(AtomicBool::new(true));
        let (from, to) = (client.try_clone()?, server.try_clone()?);
        let (shared, flag) = (Arc::clone(self), Arc::clone(&server_may_speak));
        spawn(move || {
            shared.pump(from, to, |bytes| {
                flag.store(true, Ordering::SeqCst);
                if let Some((text, other)) = replacement {
                    replace(bytes, text.as_bytes(), other.as_bytes());
                }
            });
        });
        let shared = Arc::clone(self);
        spawn(move || {
            shared.pump(server, client, |bytes| {
                if let Some((text, other)) = answer_replacement {
                    replace(bytes, text.as_bytes(), other.as_bytes());
                }
                shared.answer_bytes.fetch_add(bytes.len(), Ordering::SeqCst);
                if server_may_speak.swap(false, Ordering::SeqCst) {
                    shared.round_trips.fetch_add(1, Ordering::SeqCst);
                    thread::sleep(answer_delay + std::mem::take(&mut login_delay));
                }
            });
        });
        Ok(())
    }

    /// Forwards one direction until its end.
    fn pump(&self, mut from: TcpStream, mut to: TcpStream, mut before_each: impl FnMut(&mut [u8])) {
        let mut buffer = [0; 16 * 1024];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            before_each(&mut buffer[..length]);
            if !self.may_pass() || to.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
        // EOF in one direction is forwarded like a byte; the other direction continues.
        self.may_pass();
        to.shutdown(Shutdown::Write).ok();
    }
}

fn replace(bytes: &mut [u8], text: &[u8], other: &[u8]) {
    while let Some(at) = bytes.windows(text.len()).position(|it| it == text) {
        bytes[at..at + text.len()].copy_from_slice(other);
    }
}

fn spawn(work: impl FnOnce() + Send + 'static) {
    thread::Builder::new()
        .spawn(work)
        .expect("a thread for the proxy");
}
