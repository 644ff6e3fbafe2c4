//! Wakes a process on this host that is known only by a name.
//!
//! A wake socket is an abstract socket (unix(7)): it needs no directory, and is gone with its
//! process. Anybody can write to it, so a wake-up is a hint and proves nothing.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// A descriptor that is readable after a wake-up.
#[derive(Debug)]
pub(crate) struct WakeSocket(UnixDatagram);

impl WakeSocket {
    pub(crate) fn new(name: &str) -> io::Result<Self> {
        let socket = UnixDatagram::bind_addr(&address(name)?)?;
        socket.set_nonblocking(true)?;
        Ok(Self(socket))
    }

    pub(crate) fn was_woken(&self) -> bool {
        self.0.recv(&mut [0]).is_ok()
    }

    /// Wakes up to `most` of the named wake sockets that exist on this host, in order. Never blocks.
    #[cfg(any(feature = "mysql", feature = "postgres"))]
    pub(crate) fn wake(names: &[String], most: usize) -> io::Result<usize> {
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;

        let mut woken = 0;
        for name in names {
            if woken == most {
                break;
            }
            if let Ok(address) = address(name)
                && socket.send_to_addr(&[0], &address).is_ok()
            {
                woken += 1;
            }
        }
        Ok(woken)
    }
}

impl AsFd for WakeSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

fn address(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("dblock/{name}"))
}
