//! Certificate verification. It trusts only the authorities in `ssl-ca`, or those that browsers
//! trust if there is no such file.

use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::ring::{self, kx_group};
use rustls::crypto::{self, CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

use super::certificate::{ALT_NAMES, Certificate, NAME_CONSTRAINTS, verifies};
use crate::store::{Field, Fields, UrlError};
use crate::system::errors::describe;
use crate::system::files::{as_text, expand_home};

const INVALID: &str = "a certificate in the file is damaged or cut off; copy the whole file again";

/// How much TLS is required: `--ssl-mode` of MySQL's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TlsMode {
    /// No TLS.
    Disabled,
    /// TLS if the server offers it, without checking its identity.
    Preferred,
    /// TLS, without checking the server's identity.
    Required,
    /// Any certificate passes, but the server must have its key.
    VerifyKey,
    /// The authority must have issued the server's certificate.
    VerifyCa,
    /// The certificate must also be for the host's name.
    VerifyIdentity,
    /// The same, but a self-signed certificate passes: the login has to verify it.
    VerifyPassword,
}

impl TlsMode {
    /// Case does not matter, and `-` and `_` are the same, as in option files.
    pub(super) fn named(name: &str) -> Result<Self, &'static str> {
        match name.to_ascii_lowercase().replace('_', "-").as_str() {
            "disabled" => Ok(Self::Disabled),
            "preferred" => Ok(Self::Preferred),
            "required" => Ok(Self::Required),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-identity" => Ok(Self::VerifyIdentity),
            "verify-password" => Ok(Self::VerifyPassword),
            _ => Err(
                "ssl-mode must be disabled, preferred, required, verify-password, verify-ca or \
                 verify-identity",
            ),
        }
    }

    /// Returns whether an authority must have issued the server's certificate.
    fn verifies(self) -> bool {
        !matches!(
            self,
            Self::Disabled | Self::Preferred | Self::Required | Self::VerifyKey
        )
    }
}

/// A file with certificates or a key, and what it contains.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeyFile {
    pub(crate) path: PathBuf,
    pub(crate) text: Vec<u8>,
}

impl KeyFile {
    /// Reads the file in a field, if there is one.
    pub(crate) fn new(fields: &Fields, field: Field) -> Result<Option<Self>, UrlError> {
        let read = |path: &str| {
            Self::read(expand_home(path.as_ref())).map_err(|error| {
                fields.wrong(field, &format!("cannot read {path}: {}", describe(&error)))
            })
        };
        fields.filled(field).map(read).transpose()
    }

    fn read(path: PathBuf) -> io::Result<Self> {
        let mut text = fs::read(&path)?;
        // `cat` joins files with their byte order marks, and adds no missing newline.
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
pub(crate) struct TlsFiles {
    pub(crate) authority: Option<KeyFile>,
    pub(crate) identity: Option<(KeyFile, KeyFile)>,
}

impl TlsFiles {
    pub(super) fn read_again(&self) -> io::Result<Self> {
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

/// The field whose file is invalid, and the reason.
type BadFile = (Field, &'static str);

pub(super) fn config(mode: TlsMode, files: &TlsFiles) -> Result<ClientConfig, BadFile> {
    let mut provider = ring::default_provider();
    // MySQL asks for this one, and MariaDB takes three times as long for P-384.
    provider.kx_groups = vec![kx_group::SECP256R1, kx_group::X25519, kx_group::SECP384R1];
    let provider = Arc::new(provider);
    let algorithms = provider.signature_verification_algorithms;
    let verifier = Verifier::new(mode, files.authority.as_ref(), algorithms);
    let verifier = verifier.map_err(|why| (Field::SslCa, why))?;
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(|_| (Field::SslMode, "this build supports no TLS version"))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    match &files.identity {
        Some((chain, key)) if mode != TlsMode::Disabled => {
            let identity = SingleCertAndKey::from(identity(chain, key, &provider)?);
            Ok(config.with_client_cert_resolver(Arc::new(identity)))
        }
        _ => Ok(config.with_no_client_auth()),
    }
}

/// Pairs a client certificate with its key. rustls would refuse one of version 1.
fn identity(
    chain: &KeyFile,
    key: &KeyFile,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, BadFile> {
    let chain = certificates(&chain.text).map_err(|why| (Field::SslCert, why))?;
    let own = Certificate::new(&chain[0]).ok_or((Field::SslCert, INVALID))?;
    let key = private_key(&key.text).map_err(|why| (Field::SslKey, why))?;
    let Ok(key) = provider.key_provider.load_private_key(key) else {
        let why = "unsupported key; use RSA (2048 to 4096 bits), P-256, P-384 or Ed25519";
        return Err((Field::SslKey, why));
    };
    if key.public_key().is_some_and(|key| !key.ends_with(own.key)) {
        let why = "it is not the key of ssl-cert; name the matching one";
        return Err((Field::SslKey, why));
    }
    Ok(CertifiedKey::new(chain, key))
}

/// Reads certificates in PEM format, or a single one in DER.
fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(file).collect();
    match (all.map_err(|error| reason(&error))?, file) {
        (all, _) if !all.is_empty() => Ok(all),
        // A SEQUENCE of more than 127 bytes, which no text begins with.
        (_, [0x30, 0x81..=0x83, ..]) => Ok(vec![file.to_vec().into()]),
        _ => Err(reason(&pem::Error::NoItemsFound)),
    }
}

/// Reads a key in PEM or DER format.
fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, &'static str> {
    PrivateKeyDer::from_pem_slice(file)
        .or_else(|error| PrivateKeyDer::try_from(file.to_vec()).map_err(|_| reason(&error)))
}

fn reason(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::NoItemsFound => {
            "the file does not contain it in DER or PEM format, unencrypted"
        }
        pem::Error::MissingSectionEnd { .. } => {
            "the PEM file lacks an END line; copy the whole file again"
        }
        _ => "the PEM file is damaged or encrypted; use an intact, unencrypted copy",
    }
}

/// Verifies as much of a certificate as the mode asks for.
#[derive(Debug)]
struct Verifier {
    mode: TlsMode,
    /// The certificates in `ssl-ca`.
    named: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn new(
        mode: TlsMode,
        file: Option<&KeyFile>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Self, &'static str> {
        let (mut named, mut roots) = (Vec::new(), RootCertStore::empty());
        match file.filter(|_| mode.verifies()) {
            Some(file) => named = certificates(&file.text)?,
            None => roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
        }
        for der in &named {
            if Certificate::new(der).ok_or(INVALID)?.is_authority() {
                roots.add(der.clone()).map_err(|_| INVALID)?;
            }
        }
        Ok(Self {
            mode,
            named,
            roots,
            algorithms,
        })
    }

    /// Returns whether it is directly signed by an authority in `ssl-ca` without name constraints.
    fn has_issued(&self, certificate: &Certificate<'_>) -> bool {
        !self.named.is_empty()
            && self.roots.roots.iter().any(|root| {
                let signs = |with| certificate.is_signed_by(&root.subject_public_key_info, with);
                *root.subject == *certificate.issuer
                    && root.name_constraints.is_none()
                    && self.algorithms.all.iter().copied().any(signs)
            })
    }

    /// Returns whether a common name counts. Nothing holds it to an authority's name
    /// constraints, and browsers' authorities do not vouch for it.
    fn reads_common_name(&self, others: &[CertificateDer<'_>]) -> bool {
        let is_free = |read: Certificate<'_>| read.extension(NAME_CONSTRAINTS).is_none();
        let mut all = others.iter().chain(&self.named);
        !self.named.is_empty() && all.all(|der| Certificate::new(der).is_some_and(is_free))
    }

    /// Verifies that the server has the key of its certificate, unless rustls has to.
    fn check_key(
        &self,
        message: &[u8],
        der: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Option<Result<HandshakeSignatureValid, Error>> {
        if self.mode.verifies() || self.mode == TlsMode::VerifyKey {
            let key = Certificate::new(der).filter(|read| read.is_version_1)?.key;
            let mut schemes = self.algorithms.mapping.iter();
            let (_, all) = schemes.find(|(scheme, _)| *scheme == signed.scheme)?;
            let fits = |with| verifies(key, with, message, signed.signature());
            if !all.iter().copied().any(fits) {
                return Some(Err(CertificateError::BadSignature.into()));
            }
        }
        Some(Ok(HandshakeSignatureValid::assertion()))
    }
}

/// Returns whether a common name is for a host. A `*` stands for the first label of a name.
fn is_for(common: &str, host: &ServerName<'_>) -> bool {
    match (common.strip_prefix("*."), host) {
        (Some(domain), ServerName::DnsName(host)) if domain.contains('.') => {
            let parts = host.as_ref().split_once('.');
            parts.is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain))
        }
        _ => common.eq_ignore_ascii_case(&host.to_str()),
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.mode.verifies() {
            return Ok(ServerCertVerified::assertion());
        }
        let read = Certificate::new(certificate).ok_or(CertificateError::BadEncoding)?;
        read.check_dates(now)?;
        if self.mode == TlsMode::VerifyPassword && read.is_self_issued() {
            return Ok(ServerCertVerified::assertion());
        }
        let parsed = || ParsedCertificate::try_from(certificate);
        if !(self.named.contains(certificate) || read.is_version_1 && self.has_issued(&read)) {
            let all = self.algorithms.all;
            let chain = |own| {
                verify_server_cert_signed_by_trust_anchor(&own, &self.roots, others, now, all)
            };
            parsed()
                .and_then(chain)
                .map_err(|error| match read.is_self_issued() {
                    // Its other faults would not matter if it were in `ssl-ca`.
                    true => CertificateError::UnknownIssuer.into(),
                    false => error,
                })?;
        }
        let common = read
            .common_name()
            .filter(|_| self.reads_common_name(others));
        match (read.extension(ALT_NAMES), common) {
            _ if self.mode == TlsMode::VerifyCa => {}
            (Some(_), _) => verify_server_name(&parsed()?, name)?,
            (None, Some(common)) if is_for(common, name) => {}
            (None, _) => Err(CertificateError::NotValidForNameContext {
                expected: name.to_owned(),
                presented: Vec::from_iter(common.map(|name| format!("CN({name})"))),
            })?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_key(message, der, signed).unwrap_or_else(|| {
            crypto::verify_tls12_signature(message, der, signed, &self.algorithms)
        })
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_key(message, der, signed).unwrap_or_else(|| {
            crypto::verify_tls13_signature(message, der, signed, &self.algorithms)
        })
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_authority_is_the_only_one() {
        let authority = rcgen::generate_simple_self_signed([]).expect("a certificate");
        let file = KeyFile {
            path: "ca.pem".into(),
            text: authority.cert.pem().into_bytes(),
        };
        let algorithms = ring::default_provider().signature_verification_algorithms;
        let roots = |mode, file| Verifier::new(mode, file, algorithms).map(|made| made.roots);
        for mode in [TlsMode::VerifyCa, TlsMode::VerifyIdentity] {
            assert_eq!(roots(mode, Some(&file)).expect("a file").len(), 1);
        }
        let browsers = roots(TlsMode::VerifyIdentity, None).expect("they are built in");
        assert!(browsers.len() > 50);
    }

    #[test]
    fn a_star_is_one_label_of_a_name() {
        for (common, host, expected) in [
            ("DB.a.test", "db.a.test", true),
            ("*.a.test", "db.a.test", true),
            ("*.a.test", "x.db.a.test", false),
            ("*.a.test", "a.test", false),
            ("*.test", "a.test", false),
            ("*.0.0.1", "127.0.0.1", false),
            ("db\0.a.test", "db", false),
        ] {
            let name = ServerName::try_from(host).expect("a name");
            assert_eq!(is_for(common, &name), expected, "{common}, {host}");
        }
    }

    #[test]
    fn der_gives_the_same_as_pem() {
        let made = rcgen::generate_simple_self_signed(["db".to_owned()]).expect("a certificate");
        let from_pem = certificates(made.cert.pem().as_bytes()).expect("PEM");
        assert_eq!(certificates(made.cert.der()), Ok(from_pem));
        let key = made.signing_key;
        let from_pem = private_key(key.serialize_pem().as_bytes()).expect("PEM");
        assert_eq!(private_key(&key.serialize_der()), Ok(from_pem));
        assert!(certificates(b"0 is no certificate").is_err());
    }
}
