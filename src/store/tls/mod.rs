//! TLS for the connections to servers: what the settings ask for, and whom to trust. It opens no
//! socket; `net/` does.
//!
//! | file | contents |
//! |---|---|
//! | `settings.rs` | from the fields to a client's configuration; start here |
//! | `mode.rs` | the values of `ssl-mode` |
//! | `files.rs` | reading certificates, keys and revocation lists |
//! | `trust.rs` | what each mode verifies |
//! | `chain.rs` | finding and checking the chain to an authority in `ssl-ca` |
//! | `revocation.rs` | which revocation lists count for a certificate |
//! | `certificate.rs` | one certificate's names and uses |
//! | `name.rs` | comparing and showing the names of subjects and issuers |
//! | `error.rs` | messages for TLS errors |

mod certificate;
mod chain;
mod error;
mod files;
mod mode;
mod name;
mod revocation;
mod settings;
#[cfg(test)]
#[cfg(feature = "default")]
mod tests;
mod trust;

pub(super) use certificate::Certificate;
pub(super) use error::{TlsFault, explain, is_protocol_mismatch};
pub(super) use files::KeyFile;
pub(super) use mode::TlsMode;
pub(super) use settings::Tls;
#[cfg(test)]
#[cfg(feature = "default")]
pub(super) use settings::crypto_provider;
