//! A socket with one time limit for a whole exchange, and TLS on it.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockType, UnixAddr};
use nix::sys::socket::{recv, setsockopt, sockopt};
use rustls::ClientConnection;

use super::allowance::Allowance;
use super::server_address::Peer;
use crate::system::clock::{self, Tick};

/// A connection to a server, in plain text until [`Stream::set_tls`].
#[derive(Debug)]
pub(crate) struct Stream {
    socket: Socket,
    tls: Option<Box<ClientConnection>>,
}

/// A socket whose reads and writes end at a deadline, however many there are.
#[derive(Debug)]
struct Socket {
    /// May be a Unix socket, which takes the same calls.
    inner: TcpStream,
    deadline: Tick,
    allowance: Allowance,
}

impl Stream {
    /// Connects before the deadline. The kernel drops packets that the peer has not
    /// acknowledged within `call`, so that no statement arrives much later.
    pub(crate) fn connect(peer: &Peer, deadline: Tick, call: Duration) -> io::Result<Self> {
        let inner = match peer {
            Peer::Socket(path) => call_before_deadline(deadline, |left| connect_unix(path, left))?,
            Peer::Address(_, address) => {
                let socket = call_before_deadline(deadline, |left| {
                    TcpStream::connect_timeout(address, left)
                })?;
                socket.set_nodelay(true)?;
                let call = u32::try_from(call.as_millis()).unwrap_or(u32::MAX);
                setsockopt(&socket, sockopt::TcpUserTimeout, &call)?;
                socket
            }
        };

        let socket = Socket {
            inner,
            deadline,
            allowance: Allowance::default(),
        };
        // A server whose listen backlog was full may have dropped the connection while the client
        // waits for a greeting. A keepalive probe detects this.
        socket.set_keepalive(1, 1);
        Ok(Self { socket, tls: None })
    }

    /// Slows down the keepalive probes, because the connection may now be idle for long.
    pub(crate) fn set_logged_in(&self) {
        self.socket.set_keepalive(10, 3);
    }

    /// Begins an exchange.
    pub(crate) fn set_deadline(&mut self, deadline: Tick) {
        self.socket.deadline = deadline;
        self.socket.allowance = Allowance::default();
    }

    /// Returns the limits of the current answer, for its parser to count against.
    pub(crate) fn allowance(&mut self) -> &mut Allowance {
        &mut self.socket.allowance
    }

    /// Encrypts everything from now on. The handshake is part of the next write.
    pub(crate) fn set_tls(&mut self, tls: ClientConnection) {
        self.tls = Some(Box::new(tls));
    }

    /// Returns whether the peer has closed the connection.
    pub(crate) fn is_closed(&self) -> bool {
        !matches!(self.peek(), Ok(1..) | Err(Errno::EAGAIN))
    }

    /// Returns whether the peer has sent something or closed the connection.
    pub(crate) fn has_input(&self) -> bool {
        self.peek() != Err(Errno::EAGAIN)
    }

    fn peek(&self) -> nix::Result<usize> {
        let flags = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
        recv(self.socket.inner.as_raw_fd(), &mut [0], flags)
    }

    /// Returns another handle of the socket, with which a thread can close it.
    pub(crate) fn clone_socket(&self) -> io::Result<TcpStream> {
        self.socket.inner.try_clone()
    }

    /// Returns the server's certificate in DER format, after the handshake.
    pub(crate) fn certificate(&self) -> Option<&[u8]> {
        Some(self.tls.as_ref()?.peer_certificates()?.first()?)
    }

    /// Returns the port of this end, unless it is a Unix socket.
    pub(crate) fn local_port(&self) -> Option<u16> {
        Some(self.socket.inner.local_addr().ok()?.port())
    }

    /// Returns the user of the process behind a Unix socket.
    pub(crate) fn peer_user(&self) -> io::Result<u32> {
        Ok(socket::getsockopt(&self.socket.inner, sockopt::PeerCredentials)?.uid())
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.tls.is_some()
    }
}

/// Connects to a Unix socket. The standard library has no limit for it, and a server
/// whose queue is full keeps clients waiting.
fn connect_unix(path: &str, limit: Duration) -> io::Result<TcpStream> {
    let flags = SockFlag::SOCK_CLOEXEC;
    let fd = socket::socket(AddressFamily::Unix, SockType::Stream, flags, None)?;
    let stream = TcpStream::from(fd);
    stream.set_write_timeout(Some(limit))?;
    socket::connect(stream.as_raw_fd(), &UnixAddr::new(path)?)?;
    Ok(stream)
}

/// Makes a call with the time that is left, and again if it is interrupted. The kernel
/// restarts no call on a socket with a timeout, not even after a mere pause (signal(7)).
fn call_before_deadline<T>(
    deadline: Tick,
    mut call: impl FnMut(Duration) -> io::Result<T>,
) -> io::Result<T> {
    loop {
        let left = deadline - clock::now();
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        match call(left) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            done => return done,
        }
    }
}

impl Socket {
    /// Sets after how many idle seconds the kernel probes the peer, and how often.
    fn set_keepalive(&self, idle: u32, interval: u32) {
        // A Unix socket has no such options, and needs none.
        setsockopt(&self.inner, sockopt::KeepAlive, &true).ok();
        setsockopt(&self.inner, sockopt::TcpKeepIdle, &idle).ok();
        setsockopt(&self.inner, sockopt::TcpKeepInterval, &interval).ok();
        setsockopt(&self.inner, sockopt::TcpKeepCount, &3).ok();
    }
}

impl Read for Socket {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = call_before_deadline(self.deadline, |left| {
            self.inner.set_read_timeout(Some(left))?;
            self.inner.read(into)
        })?;

        self.allowance.add_bytes(length)?;
        Ok(length)
    }
}

impl Write for Socket {
    fn write(&mut self, from: &[u8]) -> io::Result<usize> {
        call_before_deadline(self.deadline, |left| {
            self.inner.set_write_timeout(Some(left))?;
            self.inner.write(from)
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl AsMut<Self> for Stream {
    fn as_mut(&mut self) -> &mut Self {
        self
    }
}

impl Read for Stream {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).read(into),
            None => self.socket.read(into),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, from: &[u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).write(from),
            None => self.socket.write(from),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).flush(),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use super::*;
    use crate::store::net::is_timeout;

    #[test]
    fn an_interrupted_call_is_repeated_until_its_deadline() {
        let interrupted = || Err(io::Error::from(Errno::EINTR));
        let after = |millis| clock::now() + Duration::from_millis(millis);
        let mut results = vec![Ok(7), interrupted(), interrupted()];
        let result = call_before_deadline(after(60_000), |_| results.pop().expect("a result"));
        assert_eq!(result.ok(), Some(7));
        assert!(
            call_before_deadline(after(5), |_| interrupted())
                .is_err_and(|error| is_timeout(&error))
        );
    }

    #[test]
    fn endless_response_is_cut_off() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let talk = move || {
            let (mut socket, _) = listener.accept().expect("a client");
            while socket.write_all(&[0; 1 << 16]).is_ok() {}
        };
        thread::Builder::new().spawn(talk).expect("a thread");
        let peer = Peer::Address("localhost".into(), address);
        let limit = Duration::from_secs(60);
        let stream = Stream::connect(&peer, clock::now() + limit, limit);
        let mut stream = stream.expect("a connection");
        let read = io::copy(&mut stream, &mut io::sink()).expect_err("it is too long");
        assert!(read.to_string().contains("256 MiB"), "{read}");
        stream.set_deadline(clock::now() + limit);
        assert!(stream.read(&mut [0]).is_ok(), "the next answer has room");
    }
}
