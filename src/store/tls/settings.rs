//! The TLS settings of a server.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::{self, kx_group};
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, SupportedProtocolVersion};

use super::files::TlsFiles;
use super::mode::TlsMode;
use super::trust::Verifier;
use crate::problem::{Problem, problem};
use crate::store::{Field, Fields, UrlError};
use crate::system::errors::describe;
use crate::system::files::{expand_home, read_string};

/// Returns the cryptography of `ring`. It has no post-quantum key exchange, which is why rustls
/// advises against it, but the alternative needs a second C library.
#[expect(deprecated, reason = "see above")]
pub(in crate::store) fn crypto_provider() -> CryptoProvider {
    ring::default_provider()
}

/// All connections share one configuration, so that they resume TLS sessions.
#[derive(Clone)]
pub(crate) struct Tls {
    mode: TlsMode,
    /// Whether the login may vouch for a self-signed certificate.
    pub(crate) allows_trial: bool,
    follows_libpq: bool,
    fingerprints: Vec<String>,
    fields: Arc<Fields>,
    current: Arc<Mutex<LoadedConfig>>,
}

/// The files as they were last read, and the configuration made of them, once it is needed.
struct LoadedConfig {
    files: Arc<TlsFiles>,
    config: Option<Arc<ClientConfig>>,
}

impl Tls {
    /// Reads the TLS fields. The default is TLS if the server offers it, or with an
    /// authority, a check of the server's identity.
    pub(crate) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let has_file = fields.non_empty(Field::SslCa).is_some();
        let has_authority = has_file || fields.non_empty(Field::SslCapath).is_some();
        let fingerprints = fingerprints(fields)?;

        let mode = match fields.get(Field::SslMode) {
            Some(name) => {
                TlsMode::from_name(name).map_err(|why| fields.invalid_value(Field::SslMode, why))?
            }
            None if has_file => TlsMode::VerifyIdentity,
            // As in MySQL's clients.
            None if has_authority => TlsMode::VerifyCa,
            None => TlsMode::Preferred,
        };
        if mode == TlsMode::VerifyCa && !has_authority {
            let why = problem!("verify-ca needs a CA certificate", "set ssl-ca");
            return Err(fields.invalid_value(Field::SslMode, why));
        }
        let (mode, allows_trial) = match mode {
            TlsMode::Preferred if !fingerprints.is_empty() => (TlsMode::Required, false),
            TlsMode::VerifyPassword => (TlsMode::VerifyIdentity, !has_authority),
            mode => (mode, false),
        };

        let files = Arc::new(TlsFiles::read(fields, mode.verifies())?);
        let tls = Self {
            mode,
            allows_trial,
            follows_libpq: false,
            fingerprints,
            fields: Arc::new(fields.clone()),
            current: Arc::new(Mutex::new(LoadedConfig {
                files: Arc::clone(&files),
                config: None,
            })),
        };

        // Report invalid settings before the first connection.
        tls.build_config(mode, files)?;
        Ok(tls)
    }

    /// Adopts libpq's rule for common names, and makes the server prove that it has its
    /// certificate's key even if any certificate passes. Channel binding needs this proof, because
    /// anybody can present a copy of a certificate.
    pub(crate) fn adopt_libpq_rules(&mut self) {
        self.follows_libpq = true;
    }

    /// Returns whether there is a client certificate.
    pub(crate) fn has_identity(&self) -> bool {
        self.lock_loaded().files.has_identity()
    }

    pub(crate) fn is_required(&self) -> bool {
        !matches!(self.mode, TlsMode::Disabled | TlsMode::Preferred)
    }

    /// Returns whether the handshake authenticates the server. This does not cover a self-signed
    /// certificate that is left for the login to verify.
    pub(crate) fn verifies(&self) -> bool {
        self.mode.verifies() || !self.fingerprints.is_empty()
    }

    pub(crate) fn is_disabled(&self) -> bool {
        self.mode == TlsMode::Disabled
    }

    /// Returns the client's side of a connection. With `on_trial`, it accepts any self-signed
    /// certificate, which the caller has to verify, and no other connection resumes its session.
    pub(crate) fn client_connection(
        &self,
        host: &str,
        on_trial: bool,
    ) -> io::Result<ClientConnection> {
        let mut config = self.config();
        if on_trial {
            config = self.build_config(
                TlsMode::VerifyPassword,
                Arc::clone(&self.lock_loaded().files),
            );
        }
        let config = config.map_err(io::Error::other)?;

        // An invalid name must match no certificate.
        let nobody = ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into());
        let name = ServerName::try_from(host.to_owned()).unwrap_or(nobody);
        ClientConnection::new(config, name).map_err(io::Error::other)
    }

    fn lock_loaded(&self) -> MutexGuard<'_, LoadedConfig> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the configuration. A certificate or a revocation list may be renewed while a job
    /// runs, so the files are read again for each later connection.
    fn config(&self) -> Result<Arc<ClientConfig>, UrlError> {
        let mode = match self.mode {
            TlsMode::Preferred | TlsMode::Required if self.follows_libpq => TlsMode::VerifyKey,
            mode => mode,
        };

        let mut current = self.lock_loaded();
        if current.config.is_some()
            && let Some(reloaded) = self.reload(mode, &current.files)
        {
            *current = reloaded;
        }

        let config = match current.config.take() {
            Some(config) => config,
            None => self.build_config(mode, Arc::clone(&current.files))?,
        };
        Ok(Arc::clone(current.config.insert(config)))
    }

    /// Returns the files and a new configuration if they differ from the `old` ones. Files that
    /// cannot be used are ignored, because somebody may still be writing them.
    fn reload(&self, mode: TlsMode, old: &TlsFiles) -> Option<LoadedConfig> {
        if !TlsFiles::can_be_read_again(&self.fields) {
            return None;
        }
        let files = TlsFiles::read(&self.fields, mode.verifies()).ok()?;
        if files == *old {
            return None;
        }

        let files = Arc::new(files);
        let config = self.build_config(mode, Arc::clone(&files)).ok()?;
        Some(LoadedConfig {
            files,
            config: Some(config),
        })
    }

    fn build_config(
        &self,
        mode: TlsMode,
        files: Arc<TlsFiles>,
    ) -> Result<Arc<ClientConfig>, UrlError> {
        let mut provider = crypto_provider();
        // P-256 comes first: MySQL asks for it, and MariaDB takes three times as long for P-384.
        provider.kx_groups = vec![kx_group::SECP256R1, kx_group::X25519, kx_group::SECP384R1];

        let identity = match mode {
            TlsMode::Disabled => None,
            _ => files
                .identity(&provider)
                .map_err(|(field, why)| self.fields.invalid_value(field, why))?,
        };

        let verifier = Verifier {
            mode,
            files,
            public_authorities: webpki_roots::TLS_SERVER_ROOTS,
            fingerprints: self.fingerprints.clone(),
            follows_libpq: self.follows_libpq,
            algorithms: provider.signature_verification_algorithms,
        };
        let config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&protocol_versions(&self.fields))
            .map_err(|_| UrlError::new("this build does not support any TLS version"))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));

        Ok(Arc::new(match identity {
            Some(key) => config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
            None => config.with_no_client_auth(),
        }))
    }
}

/// Returns the TLS versions to offer. A `tls-version` that lists only versions before 1.2 is
/// ignored.
fn protocol_versions(fields: &Fields) -> Vec<&'static SupportedProtocolVersion> {
    let minimum = fields.get(Field::SslMinProtocolVersion).unwrap_or_default();
    let list = fields.get(Field::TlsVersion).unwrap_or_default();
    let list_omits_1_2 = list.contains("1.3") && !list.contains("1.2");
    if minimum.contains("1.3") || list_omits_1_2 {
        vec![&TLS13]
    } else {
        vec![&TLS13, &TLS12]
    }
}

/// Returns the hashes in `ssl-fp`, and in the file `ssl-fplist`.
fn fingerprints(fields: &Fields) -> Result<Vec<String>, UrlError> {
    let mut text = fields
        .non_empty(Field::SslFp)
        .unwrap_or_default()
        .to_owned();
    if let Some(path) = fields.non_empty(Field::SslFplist) {
        let wrong = |why: Problem| {
            fields.invalid_value(Field::SslFplist, why.prefixed(format!("{path}: ")))
        };
        let list =
            read_string(&expand_home(path.as_ref())).map_err(|error| wrong(describe(&error)))?;
        if list.trim().is_empty() {
            return Err(wrong("it is empty".into()));
        }
        text = format!("{text}\n{list}");
    }

    Ok(text
        .split_whitespace()
        .map(|hash| hash.replace(':', "").to_ascii_lowercase())
        .collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn accepts_each_spelling_of_a_mode() {
        for name in ["verify-ca", "VERIFY_CA", "Verify-CA"] {
            assert_eq!(TlsMode::from_name(name), Ok(TlsMode::VerifyCa), "{name}");
        }
        for name in ["", "on", "verify", "verifyca", "required "] {
            assert!(TlsMode::from_name(name).is_err(), "{name}");
        }
    }

    #[test]
    fn ca_implies_identity_check() {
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
    fn reloads_renewed_certificate_but_not_partial_file() {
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
        let config = || tls.config().expect("a configuration");
        let first = config();
        assert!(Arc::ptr_eq(&first, &config()), "or no session is resumed");
        fs::write(&file, "-----BEGIN").expect("a file");
        assert!(Arc::ptr_eq(&first, &config()));
        renew();
        assert!(!Arc::ptr_eq(&first, &config()));
    }
}
