//! TLS modes as in MySQL's clients, and the reasons for TLS errors.

use std::fs;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use rustls::pki_types::ServerName;
use rustls::{AlertDescription, CertificateError, ClientConfig, ClientConnection, InvalidMessage};

use super::trust;
use crate::store::url::UrlError;
use crate::store::{Field, Fields};
use crate::system::errors::describe;
use crate::system::files::{as_text, expand_home};

/// How much TLS is required: `--ssl-mode` of MySQL's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) enum Mode {
    /// No TLS.
    Disabled,
    /// TLS if the server offers it, without checking its identity.
    Preferred,
    /// TLS, without checking the server's identity.
    Required,
    /// The authority must have issued the server's certificate.
    VerifyCa,
    /// The certificate must also be for the host's name.
    VerifyIdentity,
    /// The same, but a self-signed certificate passes: the login has to verify it.
    VerifyPassword,
}

impl Mode {
    /// Returns whether an authority must have issued the server's certificate.
    pub(in crate::store) fn verifies(self) -> bool {
        matches!(
            self,
            Self::VerifyCa | Self::VerifyIdentity | Self::VerifyPassword
        )
    }
}

/// Parses a mode. Case does not matter, and `-` and `_` are the same, as in option
/// files.
pub(in crate::store) fn mode(name: &str) -> Result<Mode, String> {
    match name.to_ascii_lowercase().replace('_', "-").as_str() {
        "disabled" => Ok(Mode::Disabled),
        "preferred" => Ok(Mode::Preferred),
        "required" => Ok(Mode::Required),
        "verify-ca" => Ok(Mode::VerifyCa),
        "verify-identity" => Ok(Mode::VerifyIdentity),
        "verify-password" => Ok(Mode::VerifyPassword),
        _ => Err(
            "ssl-mode must be disabled, preferred, required, verify-password, verify-ca or \
             verify-identity"
                .to_owned(),
        ),
    }
}

/// The settings for TLS. All connections share one configuration, so that they resume
/// TLS sessions.
#[derive(Clone)]
pub(in crate::store) struct Tls {
    mode: Mode,
    /// Whether [`Self::client_on_trial`] may be used.
    pub(in crate::store) allows_trial: bool,
    has_identity: bool,
    current: Arc<Mutex<(Files, Arc<ClientConfig>)>>,
}

impl Tls {
    /// Reads the TLS fields. The default is TLS if the server offers it, or with an
    /// authority, a check of the server's identity.
    ///
    /// # Errors
    ///
    /// Returns an error if a value or file is invalid.
    pub(in crate::store) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let authority = KeyFile::new(fields, Field::SslCa)?;
        let mode = match fields.get(Field::SslMode) {
            Some(name) => mode(name).map_err(|why| fields.wrong(Field::SslMode, &why))?,
            None if authority.is_some() => Mode::VerifyIdentity,
            None => Mode::Preferred,
        };
        if mode == Mode::VerifyCa && authority.is_none() {
            let why = "verify-ca needs the authority's certificate in ssl-ca";
            return Err(fields.wrong(Field::SslMode, &why));
        }
        let (mode, allows_trial) = match mode {
            Mode::VerifyPassword => (Mode::VerifyIdentity, authority.is_none()),
            mode => (mode, false),
        };
        let identity = match (
            KeyFile::new(fields, Field::SslCert)?,
            KeyFile::new(fields, Field::SslKey)?,
        ) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            // As with MySQL's clients, one file may contain both.
            (Some(both), None) | (None, Some(both)) => Some((both.clone(), both)),
            (None, None) => None,
        };
        let files = Files {
            authority,
            identity,
        };
        let config = trust::config(mode, &files);
        let config = config.map_err(|(field, why)| fields.wrong(field, &why))?;
        Ok(Self {
            mode,
            allows_trial,
            has_identity: files.identity.is_some(),
            current: Arc::new(Mutex::new((files, Arc::new(config)))),
        })
    }

    /// Returns whether there is a client certificate.
    pub(in crate::store) fn has_identity(&self) -> bool {
        self.has_identity
    }

    /// Returns whether TLS is required.
    pub(in crate::store) fn is_required(&self) -> bool {
        !matches!(self.mode, Mode::Disabled | Mode::Preferred)
    }

    /// Returns the client's side of a TLS connection, or `None` if TLS is disabled.
    pub(in crate::store) fn client(
        &self,
        host: &str,
    ) -> Option<Result<ClientConnection, rustls::Error>> {
        (self.mode != Mode::Disabled).then(|| ClientConnection::new(self.config(), name(host)))
    }

    /// Returns a client that accepts any self-signed certificate, which the caller has to
    /// verify. No other connection resumes its session.
    pub(in crate::store) fn client_on_trial(
        &self,
        host: &str,
    ) -> Result<ClientConnection, rustls::Error> {
        // For the files that have been renewed.
        self.config();
        let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let config = trust::config(Mode::VerifyPassword, &current.0);
        let config = config.map_err(|(_, why)| rustls::Error::General(why))?;
        ClientConnection::new(config.into(), name(host))
    }

    /// Returns the configuration. A certificate may be renewed while a job runs, so
    /// changed files are read again, unless somebody is still writing them.
    fn config(&self) -> Arc<ClientConfig> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(files) = current.0.read_again()
            && files != current.0
            && let Ok(config) = trust::config(self.mode, &files)
        {
            *current = (files, Arc::new(config));
        }
        Arc::clone(&current.1)
    }
}

fn name(host: &str) -> ServerName<'static> {
    // No certificate is for the address that stands for a name which none can contain.
    let nobody = ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into());
    ServerName::try_from(host.to_owned()).unwrap_or(nobody)
}

/// A file with certificates or a key, and what it contains.
#[derive(Clone, PartialEq, Eq)]
pub(in crate::store) struct KeyFile {
    pub(in crate::store) path: PathBuf,
    pub(in crate::store) text: Vec<u8>,
}

impl KeyFile {
    /// Reads the file in a field, if there is one.
    pub(in crate::store) fn new(fields: &Fields, field: Field) -> Result<Option<Self>, UrlError> {
        let path = fields.get(field).filter(|path| !path.is_empty());
        let read = path.map(|path| {
            Self::read(expand_home(path.as_ref())).map_err(|error| {
                fields.wrong(field, &format!("cannot read {path}: {}", describe(&error)))
            })
        });
        read.transpose()
    }

    fn read(path: PathBuf) -> io::Result<Self> {
        let mut text = fs::read(&path)?;
        // `cat` joins files with their byte order marks, and adds no missing line end.
        let pem = String::from_utf8_lossy(&as_text(&text))
            .replace('\u{feff}', "")
            .replace("----------BEGIN", "-----\n-----BEGIN");
        if pem.contains("-----BEGIN") {
            text = Vec::from_iter(pem.lines().map(str::trim)).join("\n").into();
        }
        Ok(Self { path, text })
    }
}

/// The files in `ssl-ca`, and in `ssl-cert` and `ssl-key`.
#[derive(PartialEq, Eq)]
pub(in crate::store) struct Files {
    pub(in crate::store) authority: Option<KeyFile>,
    pub(in crate::store) identity: Option<(KeyFile, KeyFile)>,
}

impl Files {
    fn read_again(&self) -> io::Result<Self> {
        let again = |file: &KeyFile| KeyFile::read(file.path.clone());
        Ok(Self {
            authority: self.authority.as_ref().map(again).transpose()?,
            identity: match &self.identity {
                Some((chain, key)) => Some((again(chain)?, again(key)?)),
                None => None,
            },
        })
    }
}

/// Why TLS failed.
#[derive(Debug)]
pub(in crate::store) enum TlsFault {
    /// A retry will fail too, until somebody changes something.
    Lasting(String),
    /// A retry may succeed.
    Passing(String),
}

/// Returns why TLS failed, if that caused the error of a stream.
pub(in crate::store) fn explain(error: &io::Error) -> Option<TlsFault> {
    error.get_ref()?.downcast_ref().map(reason)
}

/// Returns whether the peer speaks no TLS, or none that suits dblock. At the start of a
/// connection, that does not pass by itself.
pub(super) fn is_mismatch(error: &io::Error) -> bool {
    use rustls::Error::{AlertReceived, InvalidMessage as Invalid};
    matches!(
        error.get_ref().and_then(|inner| inner.downcast_ref()),
        Some(
            Invalid(InvalidMessage::InvalidContentType)
                | AlertReceived(
                    AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity
                )
        )
    )
}

fn reason(fault: &rustls::Error) -> TlsFault {
    use rustls::Error as Fault;
    match fault {
        Fault::InvalidCertificate(why) => TlsFault::Lasting(certificate(why)),
        Fault::AlertReceived(AlertDescription::ProtocolVersion) | Fault::PeerIncompatible(_) => {
            TlsFault::Lasting(
                "it offers no TLS version that dblock supports (1.2 or newer)".to_owned(),
            )
        }
        Fault::AlertReceived(alert) => refusal(*alert),
        Fault::InvalidMessage(InvalidMessage::InvalidContentType) => TlsFault::Passing(
            "its answer is not TLS; check the port, and that the server has TLS on it".to_owned(),
        ),
        Fault::FailedToGetRandomBytes => TlsFault::Lasting(
            "this host gives no random numbers; allow the system call getrandom".to_owned(),
        ),
        _ => TlsFault::Passing(
            "its TLS messages are invalid; check the server and any proxy in between".to_owned(),
        ),
    }
}

/// Returns why the server has ended a TLS connection, and what to do.
fn refusal(alert: AlertDescription) -> TlsFault {
    use AlertDescription as Alert;
    let rejects =
        |why| TlsFault::Lasting(format!("it rejects the client certificate (ssl-cert){why}"));
    match alert {
        Alert::CertificateRequired => TlsFault::Lasting(
            "it requires a client certificate; set ssl-cert and ssl-key".to_owned(),
        ),
        Alert::UnknownCA => rejects("; use one from an authority that the server trusts"),
        Alert::CertificateExpired | Alert::CertificateRevoked => {
            rejects(", which is no longer valid; get a new one")
        }
        Alert::BadCertificate | Alert::CertificateUnknown | Alert::UnsupportedCertificate => {
            rejects(", or the lack of one; set ssl-cert and ssl-key to one that it trusts")
        }
        Alert::HandshakeFailure | Alert::InsufficientSecurity => TlsFault::Passing(
            "it refuses the handshake; set ssl-cert and ssl-key if it requires a client \
             certificate, or let it offer ECDHE with AES-GCM"
                .to_owned(),
        ),
        other => TlsFault::Passing(format!(
            "it broke off with TLS alert {}; see the server's log",
            u8::from(other)
        )),
    }
}

/// Returns what is wrong with the server's certificate, and what to do.
fn certificate(why: &CertificateError) -> String {
    use CertificateError as Wrong;
    match why {
        // The latter if another authority has the same name, such as that of another MySQL.
        Wrong::UnknownIssuer | Wrong::BadSignature => {
            "its certificate comes from an unknown authority; set ssl-ca to the certificate of \
             that authority, or to the server's own if it is self-signed"
                .to_owned()
        }
        Wrong::ApplicationVerificationFailure => {
            "its certificate is self-signed, and it did not prove that it knows the password; use \
             an account with mysql_native_password or ed25519, or set ssl-ca"
                .to_owned()
        }
        Wrong::Expired | Wrong::ExpiredContext { .. } => {
            "its certificate has expired (or this host's clock is wrong)".to_owned()
        }
        Wrong::NotValidYet | Wrong::NotValidYetContext { .. } => {
            "its certificate is not valid yet (or this host's clock is wrong)".to_owned()
        }
        Wrong::NotValidForNameContext {
            expected,
            presented,
        } if presented.is_empty() => format!(
            "its certificate has no subjectAltName to compare with {}; give the server a new \
             certificate, or set ssl-mode=verify-ca",
            expected.to_str()
        ),
        Wrong::NotValidForNameContext {
            expected,
            presented,
        } => format!(
            "its certificate is for {}, not for {}; connect by a name in it, or set \
             ssl-mode=verify-ca",
            names(presented),
            expected.to_str()
        ),
        Wrong::NotValidForName => "its certificate is for another host".to_owned(),
        Wrong::InvalidPurpose | Wrong::InvalidPurposeContext { .. } => {
            "its certificate is not a server certificate".to_owned()
        }
        other => {
            // The library does not export the type of these reasons.
            let name = format!("{other:?}");
            if name.contains("UnsupportedCertVersion") {
                return "its certificate is older than X.509 version 3, and no authority in ssl-ca \
                        has signed it with SHA-2; add its direct issuer, or get a new one"
                    .to_owned();
            }
            let known = [
                ("CaUsedAsEndEntity", "is that of an authority (CA:TRUE)"),
                ("EndEntityUsedAsCa", "has an issuer that is no authority"),
                ("SignatureAlgorithm", "has an unsupported kind of signature"),
                ("CriticalExtension", "has an unknown critical extension"),
                ("Constraint", "is not one that its authority may issue"),
            ];
            let found = known.iter().find(|(part, _)| name.contains(part));
            let what = found.map_or("cannot be verified", |(_, what)| what);
            format!("its certificate {what}; give the server a new certificate")
        }
    }
}

/// Returns the names in a certificate. The library shows each with its type, as in
/// `DnsName("db.example")`.
fn names(presented: &[String]) -> String {
    let bare = |name: &String| {
        let inside = name
            .split_once('(')
            .and_then(|(_, rest)| rest.strip_suffix(')'));
        inside
            .unwrap_or(name)
            .trim_matches('"')
            .replace(char::is_control, "?")
    };
    presented.iter().map(bare).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_are_written_in_several_ways() {
        for name in ["verify-ca", "VERIFY_CA", "Verify-CA"] {
            assert_eq!(mode(name), Ok(Mode::VerifyCa), "{name}");
        }
        for name in ["", "on", "verify", "verifyca", "required "] {
            assert!(mode(name).is_err(), "{name}");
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
        assert_eq!(mode(&fields), Ok(Mode::Preferred));
        fields.set(Field::SslMode, "verify-ca", "test");
        assert!(mode(&fields).is_err(), "no authority");
        fields.set(Field::SslCa, file.to_str().expect("UTF-8"), "test");
        assert_eq!(mode(&fields), Ok(Mode::VerifyCa));
        fields.unset(Field::SslMode);
        assert_eq!(mode(&fields), Ok(Mode::VerifyIdentity));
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
