//! Notifies a process on this host, known only by a name, that something is about to happen.
//!
//! It uses an abstract socket (unix(7)), as a wake socket does. But a notice is a connection, so
//! the kernel identifies the sender, and the listener can see the notice as soon as [`notify`]
//! returns.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixListener;

use nix::sys::socket::{self, AddressFamily, Backlog, SockFlag, SockType, UnixAddr, sockopt};
use nix::unistd::geteuid;

/// A descriptor that is readable once a notice has come.
#[derive(Debug)]
pub(crate) struct NoticeListener(UnixListener);

impl NoticeListener {
    pub(crate) fn new(name: &str) -> io::Result<Self> {
        let (own, address) = socket_and_address(name)?;
        socket::bind(own.as_raw_fd(), &address)?;
        socket::listen(&own, Backlog::MAXCONN)?;
        Ok(Self(own.into()))
    }

    /// Returns whether this user or root has sent a notice since the last call.
    pub(crate) fn take_notice(&self) -> bool {
        // Bounded, so that other users cannot stall the caller with a flood of connections.
        self.0
            .incoming()
            .map_while(Result::ok)
            .take(64)
            .filter_map(|stream| socket::getsockopt(&stream, sockopt::PeerCredentials).ok())
            .any(|peer| peer.uid() == 0 || peer.uid() == geteuid().as_raw())
    }
}

impl AsFd for NoticeListener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Sends a notice to the named listener, if there is one. Never blocks.
pub(crate) fn notify(name: &str) {
    if let Ok((own, address)) = socket_and_address(name) {
        socket::connect(own.as_raw_fd(), &address).ok();
    }
}

fn socket_and_address(name: &str) -> nix::Result<(OwnedFd, UnixAddr)> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let own = socket::socket(AddressFamily::Unix, SockType::Stream, flags, None)?;
    // Other versions of dblock use the same name.
    let address = UnixAddr::new_abstract(format!("dblock/door/{name}").as_bytes())?;
    Ok((own, address))
}
