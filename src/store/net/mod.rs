//! Connections to servers, whatever their protocol: failover, TLS, and one time limit for a
//! whole exchange.
//!
//! | file | contents |
//! |---|---|
//! | `url.rs`, `site.rs` | a server's URL, and its hosts or Unix socket |
//! | `server.rs` | hosts, TLS and login together, and their endpoint |
//! | `dialer.rs` | choosing a host, connecting, failing over |
//! | `stream.rs`, `sleeper.rs` | a socket with a deadline, and cancelling a wait on it |
//! | `tls.rs`, `trust.rs`, `certificate.rs` | TLS settings, and verifying certificates |
//! | `fault.rs` | messages for network and TLS errors |

mod certificate;
mod dialer;
mod fault;
#[cfg(test)]
mod fuzz;
mod server;
mod site;
mod sleeper;
mod stream;
mod tls;
mod trust;
mod url;

pub(super) use certificate::{Certificate, element};
pub(super) use dialer::{Dial, Dialer, has_room};
pub(super) use fault::{
    Failure, FailureKind, TlsFault, at_login, explain, is_timeout, lost, quote,
};
pub(super) use server::{Server, ServerEndpoint, SqlAccess};
pub(super) use site::{Peer, Site};
pub(super) use stream::Stream;
pub(super) use trust::KeyFile;
pub(super) use url::{TLS_PARAMETERS, UrlSyntax, decode, parse_pair, parse_port, split};
