//! Connections to servers, whatever their protocol: failover, and one time limit for a whole
//! exchange. `tls/` decides how they are encrypted.
//!
//! | file | contents |
//! |---|---|
//! | `url.rs`, `server_address.rs` | a server's URL, and its hosts or Unix socket |
//! | `server.rs` | hosts, TLS and login together, and their endpoint |
//! | `dialer.rs` | choosing a host, connecting, failing over |
//! | `stream.rs`, `sleeper.rs` | a socket with a deadline, and cancelling a wait on it |
//! | `allowance.rs` | the limits on the size of an answer |
//! | `credentials.rs` | the user and the password, which may change between logins |
//! | `error.rs` | messages for failed connections |

mod allowance;
mod credentials;
mod dialer;
mod error;
#[cfg(test)]
#[cfg(feature = "default")]
mod login_tests;
mod server;
mod server_address;
mod sleeper;
mod stream;
mod url;

pub(super) use allowance::{Allowance, MAX_ELEMENTS, Oversized};
pub(super) use dialer::{Dial, Dialer, has_spare_connections};
pub(super) use error::{
    ConnectFailure, FailureKind, connection_lost, is_timeout, login_error, no_primary_message,
};
pub(super) use server::{Server, ServerEndpoint, SqlAccess};
pub(super) use server_address::{Peer, ServerAddress};
pub(super) use stream::Stream;
pub(super) use url::{Url, UrlSyntax, parse_port, percent_decode, reject_embedded_passwords};
