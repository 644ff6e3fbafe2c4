//! Certificate verification. It trusts only the authorities in `ssl-ca` and `ssl-capath`, or
//! those that browsers trust if there are none.

use std::sync::Arc;
use std::{cell::Cell, fmt};

use ring::digest::{self, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use webpki::RawPublicKeyEntity;

use super::certificate::{Certificate, Role, is_for};
use super::chain::ChainSearch;
use super::error::rejection;
use super::tls_files::TlsFiles;
use super::tls_mode::TlsMode;

/// Verifies as much of a certificate as the mode asks for.
pub(super) struct Verifier {
    pub(super) mode: TlsMode,
    pub(super) files: Arc<TlsFiles>,
    /// The hashes in `ssl-fp`, in lower-case hex digits. If there are any, one has to match.
    pub(super) fingerprints: Vec<String>,
    /// Whether a common name may be an address beside alternative names that are not.
    pub(super) follows_libpq: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.mode.fmt(f)
    }
}

impl Verifier {
    fn check_fingerprint(&self, server: &Certificate<'_>) -> Result<(), Error> {
        let functions = [
            &digest::SHA1_FOR_LEGACY_USE_ONLY,
            &digest::SHA256,
            &digest::SHA384,
            &digest::SHA512,
        ];
        let is_listed = |function| {
            let hash = digest(function, server.der);
            let digits = hash.as_ref().iter().map(|byte| format!("{byte:02x}"));
            self.fingerprints.contains(&digits.collect())
        };
        if self.fingerprints.is_empty() || functions.into_iter().any(is_listed) {
            return Ok(());
        }
        let name = server.name();
        Err(rejection(format!(
            "{name} has another fingerprint than ssl-fp"
        )))
    }

    /// Verifies the issuers. Returns whether only proper alternative names count: nothing holds
    /// other names to an authority's constraints, and browsers' authorities do not vouch for them.
    fn check_chain(
        &self,
        server: &Certificate<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<bool, Error> {
        let algorithms = self.algorithms.all;
        if self.files.authorities.is_empty() {
            if server.is_self_issued() || server.is_version_1() {
                return Err(CertificateError::UnknownIssuer.into());
            }
            let roots = RootCertStore::from_iter(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
            let der = CertificateDer::from(server.der);
            let parsed = ParsedCertificate::try_from(&der)?;
            verify_server_cert_signed_by_trust_anchor(&parsed, &roots, others, now, algorithms)?;
            let flaw = server.flaw(Role::Server);
            return flaw.map_or(Ok(true), |flaw| {
                Err(rejection(format!("{} {flaw}", server.name())))
            });
        }
        let search = ChainSearch {
            trusted: &parse_all(&self.files.authorities),
            sent: &parse_all(others),
            lists: self.files.lists.as_deref(),
            now,
            algorithms,
            signatures: Cell::new(0),
        };
        let chain = search.verify(server)?;
        Ok(chain[1..].iter().any(|it| it.has_name_constraints()))
    }

    fn check_name(
        &self,
        server: &Certificate<'_>,
        host: &ServerName<'_>,
        is_strict: bool,
    ) -> Result<(), Error> {
        let (names, addresses) = server.alternative_names();
        let is_address = matches!(host, ServerName::IpAddress(_));
        let own_kind = if is_address { &addresses } else { &names };
        let reads_common_name = own_kind.is_empty() && (names.is_empty() || self.follows_libpq);
        let common = server
            .common_name()
            .filter(|_| reads_common_name && !is_strict);
        let common = common.map(str::to_owned);
        let loose = names.iter().chain(&common).filter(|_| !is_strict);
        if own_kind.iter().chain(loose).any(|name| is_for(name, host)) {
            return Ok(());
        }
        let presented = [names, addresses, Vec::from_iter(common)].concat();
        Err(Error::from(CertificateError::NotValidForNameContext {
            expected: host.to_owned(),
            presented,
        }))
    }

    /// Verifies that the server has the key of its certificate, unless rustls has to.
    fn check_key(
        &self,
        message: &[u8],
        der: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Option<Result<HandshakeSignatureValid, Error>> {
        if self.mode.verifies() || self.mode == TlsMode::VerifyKey || !self.fingerprints.is_empty()
        {
            let server = Certificate::new(der).filter(Certificate::is_version_1)?;
            let key = SubjectPublicKeyInfoDer::from(server.fields.public_key().raw);
            let key = RawPublicKeyEntity::try_from(&key).ok()?;
            let mut schemes = self.algorithms.mapping.iter();
            let (_, all) = schemes.find(|(scheme, _)| *scheme == signed.scheme)?;
            let fits = |with| {
                key.verify_signature(with, message, signed.signature())
                    .is_ok()
            };
            if !all.iter().copied().any(fits) {
                return Some(Err(CertificateError::BadSignature.into()));
            }
        }
        Some(Ok(HandshakeSignatureValid::assertion()))
    }
}

fn parse_all<'a>(all: &'a [CertificateDer<'_>]) -> Vec<Certificate<'a>> {
    all.iter().filter_map(|der| Certificate::new(der)).collect()
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = Ok(ServerCertVerified::assertion());
        if !self.mode.verifies() && self.fingerprints.is_empty() {
            return verified;
        }
        let server = Certificate::new(certificate).ok_or(CertificateError::BadEncoding)?;
        self.check_fingerprint(&server)?;
        if !self.mode.verifies() {
            return verified;
        }
        if let Some(flaw) = server.date_flaw(now) {
            return Err(rejection(flaw.to_owned()));
        }
        if self.mode == TlsMode::VerifyPassword && server.is_self_issued() {
            return verified;
        }
        let is_strict = self.check_chain(&server, others, now)?;
        if self.mode != TlsMode::VerifyCa {
            self.check_name(&server, host, is_strict)?;
        }
        verified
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
