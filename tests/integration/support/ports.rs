//! Ports for the servers of tests. A server binds its port some time after it was chosen, and
//! again after each restart, so nothing else in the tests may take it meanwhile.

use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU16, Ordering};

use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket, sockopt,
};

/// The number of ports that one test process has to itself.
const BLOCK: u16 = 1000;

/// The first port of this process's block, and a UDP socket on it that keeps other suites out.
/// The blocks lie below the ephemeral range: there, a client could connect to itself while its
/// server is down.
static CLAIM: LazyLock<(u16, UdpSocket)> = LazyLock::new(|| {
    let claim = |first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?));
    let claimed = (20_000..32_000).step_by(BLOCK.into()).find_map(claim);
    claimed.expect("at most twelve suites run at once")
});

/// Returns a port on which nothing listens.
pub(crate) fn free_port() -> u16 {
    static NEXT: LazyLock<AtomicU16> = LazyLock::new(|| AtomicU16::new(fastrand::u16(..BLOCK)));
    let next = |_| CLAIM.0 + NEXT.fetch_add(1, Ordering::Relaxed) % BLOCK;
    let port = (0..BLOCK).map(next).find(|port| is_free(*port));
    port.expect("there is a free port")
}

/// Binds the port without listening. A child that another test has just forked shares the socket
/// until its `exec`, and one that listened would keep the server out for that long.
fn is_free(port: u16) -> bool {
    let flags = SockFlag::SOCK_CLOEXEC;
    let probe = socket(AddressFamily::Inet, SockType::Stream, flags, None).expect("a socket");
    setsockopt(&probe, sockopt::ReuseAddr, &true).expect("the option exists");
    bind(probe.as_raw_fd(), &SockaddrIn::new(127, 0, 0, 1, port)).is_ok()
}
