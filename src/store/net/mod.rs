//! Connections to servers, whatever they speak: hosts in order, TLS, and one time limit
//! for a whole exchange.
//!
//! | file | contents |
//! |---|---|
//! | `url.rs` | the fields in a URL |
//! | `place.rs` | the hosts, or the Unix socket, in these fields |
//! | `reach.rs` | connecting to the first host that answers |
//! | `operation.rs` | one time limit for several exchanges, and for a new connection |
//! | `stream.rs` | a socket with a deadline |
//! | `sleeper.rs` | ending a wait for an answer that may never come |
//! | `fault.rs` | the errors of broken connections |
//! | `tls.rs`, `trust.rs` | TLS modes, certificates, and the reasons for TLS errors |
//! | `certificate.rs` | the fields of a certificate |

mod certificate;
mod fault;
#[cfg(test)]
mod fuzz;
mod operation;
mod place;
mod reach;
mod sleeper;
mod stream;
mod tls;
mod trust;
mod url;

pub(super) use certificate::{Certificate, element};
pub(super) use fault::{at_login, lost};
pub(super) use operation::{Opener, Operation};
pub(super) use place::{Defaults, Site};
pub(super) use reach::{Cause, Failure, Peer, Route, open, reach};
pub(super) use stream::{Stream, is_timeout};
pub(super) use tls::{KeyFile, Tls, TlsFault, explain};
pub(super) use url::read_url;
