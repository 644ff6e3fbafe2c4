//! The TLS settings of a server.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};

use super::site::Peer;
use super::trust::{self, KeyFile, TlsFiles, TlsMode};
use crate::store::{Field, Fields, UrlError};

/// All connections share one configuration, so that they resume TLS sessions.
#[derive(Clone)]
pub(crate) struct Tls {
    mode: TlsMode,
    /// The mode of the handshake, which may check more.
    checks: TlsMode,
    /// Whether the login may vouch for a self-signed certificate.
    pub(crate) allows_trial: bool,
    has_identity: bool,
    current: Arc<Mutex<(TlsFiles, Arc<ClientConfig>)>>,
}

impl Tls {
    /// Reads the TLS fields. The default is TLS if the server offers it, or with an
    /// authority, a check of the server's identity.
    pub(crate) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let authority = KeyFile::new(fields, Field::SslCa)?;
        let mode = match fields.get(Field::SslMode) {
            Some(name) => TlsMode::named(name).map_err(|why| fields.wrong(Field::SslMode, &why))?,
            None if authority.is_some() => TlsMode::VerifyIdentity,
            None => TlsMode::Preferred,
        };
        if mode == TlsMode::VerifyCa && authority.is_none() {
            let why = "verify-ca needs the authority's certificate in ssl-ca";
            return Err(fields.wrong(Field::SslMode, &why));
        }
        let (mode, allows_trial) = match mode {
            TlsMode::VerifyPassword => (TlsMode::VerifyIdentity, authority.is_none()),
            mode => (mode, false),
        };
        let chain = KeyFile::new(fields, Field::SslCert)?;
        let key = KeyFile::new(fields, Field::SslKey)?;
        // As with MySQL's clients, one file may contain both.
        let identity = chain.clone().or(key.clone()).zip(key.or(chain));
        let files = TlsFiles {
            authority,
            identity,
        };
        let config = trust::config(mode, &files);
        let config = config.map_err(|(field, why)| fields.wrong(field, &why))?;
        Ok(Self {
            mode,
            checks: mode,
            allows_trial,
            has_identity: files.identity.is_some(),
            current: Arc::new(Mutex::new((files, Arc::new(config)))),
        })
    }

    /// Makes the server prove that it has its certificate's key, even if any certificate passes.
    /// A login that is bound to the certificate needs this, because anybody can show a copy.
    pub(crate) fn check_key(&mut self) -> Result<(), UrlError> {
        if matches!(self.mode, TlsMode::Preferred | TlsMode::Required) {
            self.checks = TlsMode::VerifyKey;
            let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
            let config = trust::config(self.checks, &current.0);
            current.1 = Arc::new(config.map_err(|(_, why)| UrlError::new(why))?);
        }
        Ok(())
    }

    /// Returns whether there is a client certificate.
    pub(crate) fn has_identity(&self) -> bool {
        self.has_identity
    }

    pub(crate) fn is_required(&self) -> bool {
        !matches!(self.mode, TlsMode::Disabled | TlsMode::Preferred)
    }

    /// Returns whether to use TLS if this peer offers it. Nobody can eavesdrop on a Unix socket.
    pub(crate) fn is_wanted(&self, peer: &Peer) -> bool {
        self.is_required() || self.mode == TlsMode::Preferred && matches!(peer, Peer::Address(..))
    }

    /// Returns the client's side of a connection. With `on_trial`, it accepts any self-signed
    /// certificate, which the caller has to verify, and no other connection resumes its session.
    pub(crate) fn client(&self, peer: &Peer, on_trial: bool) -> io::Result<ClientConnection> {
        let mut config = self.config();
        if on_trial {
            let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
            let lenient = trust::config(TlsMode::VerifyPassword, &current.0);
            config = Arc::new(lenient.map_err(|(_, why)| io::Error::other(why))?);
        }
        let host = match peer {
            Peer::Address(host, _) => host,
            Peer::Socket(_) => "localhost",
        };
        // An invalid name must match no certificate.
        let nobody = ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into());
        let name = ServerName::try_from(host.to_owned()).unwrap_or(nobody);
        ClientConnection::new(config, name).map_err(io::Error::other)
    }

    /// Returns the configuration. A certificate may be renewed while a job runs, so
    /// changed files are read again, unless somebody is still writing them.
    fn config(&self) -> Arc<ClientConfig> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(files) = current.0.read_again()
            && files != current.0
            && let Ok(config) = trust::config(self.checks, &files)
        {
            *current = (files, Arc::new(config));
        }
        Arc::clone(&current.1)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn modes_are_written_in_several_ways() {
        for name in ["verify-ca", "VERIFY_CA", "Verify-CA"] {
            assert_eq!(TlsMode::named(name), Ok(TlsMode::VerifyCa), "{name}");
        }
        for name in ["", "on", "verify", "verifyca", "required "] {
            assert!(TlsMode::named(name).is_err(), "{name}");
        }
    }

    #[test]
    fn an_authority_asks_for_the_identity() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("ca.pem");
        let authority = rcgen::generate_simple_self_signed([]).expect("a certificate");
        fs::write(&file, authority.cert.pem()).expect("a file");
        let mut fields = Fields::default();
        let mode = |fields: &Fields| Tls::new(fields).map(|tls| tls.mode);
        assert_eq!(mode(&fields), Ok(TlsMode::Preferred));
        fields.set(Field::SslMode, "verify-ca", "test");
        assert!(mode(&fields).is_err(), "no authority");
        fields.set(Field::SslCa, file.to_str().expect("UTF-8"), "test");
        assert_eq!(mode(&fields), Ok(TlsMode::VerifyCa));
        fields.unset(Field::SslMode);
        assert_eq!(mode(&fields), Ok(TlsMode::VerifyIdentity));
        fields.set(Field::SslCa, "/no/such/file", "the test");
        let error = mode(&fields).expect_err("no file").to_string();
        assert!(error.contains("ssl-ca (the test)") && error.contains("/no/such/file"));
    }

    #[test]
    fn a_renewed_certificate_is_used_and_half_a_file_is_not() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("client.pem");
        let renew = || {
            let new = rcgen::generate_simple_self_signed([]).expect("a certificate");
            fs::write(&file, new.cert.pem() + &new.signing_key.serialize_pem()).expect("a file");
        };
        renew();
        let mut fields = Fields::default();
        fields.set(Field::SslCert, file.to_str().expect("UTF-8"), "test");
        let tls = Tls::new(&fields).expect("a certificate and its key");
        let first = tls.config();
        assert!(
            Arc::ptr_eq(&first, &tls.config()),
            "or no session is resumed"
        );
        fs::write(&file, "-----BEGIN").expect("a file");
        assert!(Arc::ptr_eq(&first, &tls.config()));
        renew();
        assert!(!Arc::ptr_eq(&first, &tls.config()));
    }
}
