//! A socket with one time limit for a whole exchange, and TLS on it.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockType, UnixAddr, connect, recv, setsockopt, socket,
    sockopt,
};
use nix::sys::time::TimeVal;
use rustls::ClientConnection;

use super::reach::Peer;
use crate::system::clock::{self, Tick};

/// Longest answer of a server in bytes, so that a hostile one cannot fill the memory.
const LONGEST_ANSWER: u64 = 256 << 20;

/// A connection to a server, in plain text until [`Stream::set_tls`].
pub(in crate::store) struct Stream {
    socket: Socket,
    tls: Option<Box<ClientConnection>>,
}

/// A socket whose reads and writes end at a deadline, however many they are.
struct Socket {
    /// Also a Unix socket: there is no difference in what is done with it.
    inner: TcpStream,
    deadline: Tick,
    /// Number of bytes that may be read before the next exchange.
    room: u64,
}

impl Stream {
    /// Connects before the deadline. The kernel gives up packets that the peer has not
    /// confirmed within `call`, so that no statement arrives much later.
    pub(in crate::store) fn connect(
        peer: &Peer,
        deadline: Tick,
        call: Duration,
    ) -> io::Result<Self> {
        let inner = match peer {
            Peer::Socket(path) => before(deadline, |left| connect_unix(path, left))?,
            Peer::Address(_, address) => {
                let socket = before(deadline, |left| TcpStream::connect_timeout(address, left))?;
                socket.set_nodelay(true)?;
                let call = u32::try_from(call.as_millis()).unwrap_or(u32::MAX);
                setsockopt(&socket, sockopt::TcpUserTimeout, &call)?;
                socket
            }
        };
        let socket = Socket {
            inner,
            deadline,
            room: LONGEST_ANSWER,
        };
        // A server whose queue was full may have forgotten the connection, and this
        // side waits for a greeting. A probe finds out.
        socket.set_keepalive(1, 1);
        Ok(Self { socket, tls: None })
    }

    /// Changes to the probes of a connection that may be idle for long.
    pub(in crate::store) fn set_logged_in(&self) {
        self.socket.set_keepalive(10, 3);
    }

    /// Begins an exchange.
    pub(in crate::store) fn set_deadline(&mut self, deadline: Tick) {
        (self.socket.deadline, self.socket.room) = (deadline, LONGEST_ANSWER);
    }

    /// Encrypts everything from now on. The handshake is part of the next write.
    pub(in crate::store) fn set_tls(&mut self, tls: ClientConnection) {
        self.tls = Some(Box::new(tls));
    }

    /// Returns whether the peer has closed the connection.
    pub(in crate::store) fn is_closed(&self) -> bool {
        let flags = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
        let read = recv(self.socket.inner.as_raw_fd(), &mut [0], flags);
        !matches!(read, Ok(1..) | Err(Errno::EAGAIN))
    }

    /// Returns another handle of the socket, with which a thread can close it.
    pub(in crate::store) fn handle(&self) -> io::Result<TcpStream> {
        self.socket.inner.try_clone()
    }

    /// Returns the server's certificate in DER format, after the handshake.
    pub(in crate::store) fn certificate(&self) -> Option<&[u8]> {
        Some(self.tls.as_ref()?.peer_certificates()?.first()?)
    }

    pub(in crate::store) fn is_encrypted(&self) -> bool {
        self.tls.is_some()
    }
}

/// Connects to a Unix socket. The standard library has no limit for it, and a server
/// whose queue is full lets clients wait.
fn connect_unix(path: &str, limit: Duration) -> io::Result<TcpStream> {
    let unix = socket(
        AddressFamily::Unix,
        SockType::Stream,
        SockFlag::SOCK_CLOEXEC,
        None,
    )?;
    let limit = TimeVal::new(
        limit.as_secs().try_into().unwrap_or(i64::MAX),
        limit.subsec_micros().into(),
    );
    setsockopt(&unix, sockopt::SendTimeout, &limit)?;
    connect(unix.as_raw_fd(), &UnixAddr::new(path)?)?;
    Ok(TcpStream::from(unix))
}

/// Makes a call with the time that is left, and again if it is interrupted. The kernel
/// restarts no call on a socket with a timeout, not even after a mere pause (signal(7)).
fn before<T>(deadline: Tick, mut call: impl FnMut(Duration) -> io::Result<T>) -> io::Result<T> {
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
        let length = before(self.deadline, |left| {
            self.inner.set_read_timeout(Some(left))?;
            self.inner.read(into)
        })?;
        let room = self.room.checked_sub(length as u64);
        self.room = room.ok_or_else(|| io::Error::other("the answer is too long"))?;
        Ok(length)
    }
}

impl Write for Socket {
    fn write(&mut self, from: &[u8]) -> io::Result<usize> {
        before(self.deadline, |left| {
            self.inner.set_write_timeout(Some(left))?;
            self.inner.write(from)
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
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

/// A read from a socket that times out returns EAGAIN (socket(7), SO_RCVTIMEO).
pub(in crate::store) fn is_timeout(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut
    )
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    #[test]
    fn an_interrupted_call_is_repeated_until_its_deadline() {
        let interrupted = || Err(io::Error::from(Errno::EINTR));
        let after = |millis| clock::now() + Duration::from_millis(millis);
        let mut results = vec![Ok(7), interrupted(), interrupted()];
        let result = before(after(60_000), |_| results.pop().expect("a result"));
        assert_eq!(result.ok(), Some(7));
        assert!(before(after(5), |_| interrupted()).is_err_and(|error| is_timeout(&error)));
    }

    #[test]
    fn an_endless_answer_ends() {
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
        assert!(read.to_string().contains("too long"), "{read}");
        stream.set_deadline(clock::now() + limit);
        assert!(stream.read(&mut [0]).is_ok(), "the next answer has room");
    }
}
