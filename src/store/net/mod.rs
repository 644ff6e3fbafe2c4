//! Connections to servers, whatever their protocol: failover, TLS, and one time limit for a
//! whole exchange.
//!
//! | file | contents |
//! |---|---|
//! | `url.rs`, `server_address.rs` | a server's URL, and its hosts or Unix socket |
//! | `server.rs` | hosts, TLS and login together, and their endpoint |
//! | `dialer.rs` | choosing a host, connecting, failing over |
//! | `stream.rs`, `sleeper.rs` | a socket with a deadline, and cancelling a wait on it |
//! | `credentials.rs` | the user and the password, which may change between logins |
//! | `tls.rs`, `tls_mode.rs`, `tls_files.rs` | TLS settings |
//! | `trust.rs`, `chain.rs`, `certificate.rs` | verifying a server's certificate |
//! | `error.rs` | messages for network and TLS errors |

mod certificate;
mod chain;
mod credentials;
mod dialer;
mod error;
mod server;
mod server_address;
mod sleeper;
mod stream;
mod tls;
mod tls_files;
mod tls_mode;
mod trust;
mod url;

pub(super) use certificate::Certificate;
pub(super) use dialer::{Dial, Dialer, has_room};
pub(super) use error::{
    Failure, FailureKind, TlsFault, at_login, explain, is_timeout, lost, quote,
};
pub(super) use server::{Server, ServerEndpoint, SqlAccess};
pub(super) use server_address::{Peer, ServerAddress};
pub(super) use stream::Stream;
pub(super) use tls_files::KeyFile;
pub(super) use url::{
    TLS_PARAMETERS, UrlSyntax, decode, parse_pair, parse_port, split, unknown_parameter,
};
