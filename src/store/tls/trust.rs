//! Certificate verification. It trusts only the authorities in `ssl-ca` and `ssl-capath`, or
//! those that browsers trust if there are none.

use std::sync::Arc;
use std::{cell::Cell, fmt};

use ring::digest::{self, digest};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    CertificateDer, ServerName, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use webpki::RawPublicKeyEntity;

use super::certificate::{Certificate, Role, loosely_matches_host, matches_host};
use super::chain::ChainSearch;
use super::error::rejection;
use super::files::TlsFiles;
use super::mode::TlsMode;
use crate::problem::problem;
use crate::store::quotation::quote;

/// Verifies as much of a certificate as the mode asks for.
pub(super) struct Verifier {
    pub(super) mode: TlsMode,
    pub(super) files: Arc<TlsFiles>,
    /// The authorities that are trusted if the files have none.
    pub(super) public_authorities: &'static [TrustAnchor<'static>],
    /// The hashes in `ssl-fp`, in lower-case hex digits. If there are any, one has to match.
    pub(super) fingerprints: Vec<String>,
    /// Whether the common name may match an IP address even if the certificate has alternative
    /// names, provided that none of them is an address.
    pub(super) follows_libpq: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

/// Which of a certificate's names may match the host.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NameRule {
    /// Only alternative names of the host's own kind: DNS name or IP address. Other names are not
    /// checked against a CA's name constraints, and public CAs do not vouch for them.
    Strict,
    /// Also an address written as a host name, and the common name if there is nothing better.
    Lenient,
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.mode.fmt(f)
    }
}

impl Verifier {
    fn check_fingerprint(&self, server: &Certificate<'_>) -> Result<(), Error> {
        if self.fingerprints.is_empty() {
            return Ok(());
        }

        let functions = [
            &digest::SHA1_FOR_LEGACY_USE_ONLY,
            &digest::SHA256,
            &digest::SHA384,
            &digest::SHA512,
        ];
        for function in functions {
            let fingerprint: String = digest(function, server.der)
                .as_ref()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect();
            if self.fingerprints.contains(&fingerprint) {
                return Ok(());
            }
        }

        let name = server.name();
        Err(rejection(problem!(
            "{name} does not match the fingerprint in ssl-fp"
        )))
    }

    /// Verifies the issuers, and returns the rule for names that follows from them.
    fn check_chain(
        &self,
        server: &Certificate<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<NameRule, Error> {
        if self.files.authorities.is_empty() {
            self.check_public_chain(server, others, now)?;
            return Ok(NameRule::Strict);
        }

        let search = ChainSearch {
            trusted: &parse_all(&self.files.authorities),
            sent: &parse_all(others),
            lists: self.files.lists.as_deref(),
            now,
            algorithms: self.algorithms.all,
            signatures: Cell::new(0),
        };
        let chain = search.verify(server)?;

        let issuers = &chain[1..];
        if issuers.iter().any(|issuer| issuer.has_name_constraints()) {
            Ok(NameRule::Strict)
        } else {
            Ok(NameRule::Lenient)
        }
    }

    /// Verifies the issuers against the authorities that browsers trust.
    fn check_public_chain(
        &self,
        server: &Certificate<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        if server.is_self_issued() || server.is_version_1() {
            return Err(CertificateError::UnknownIssuer.into());
        }

        let roots = self
            .public_authorities
            .iter()
            .cloned()
            .collect::<RootCertStore>();
        let algorithms = self.algorithms.all;
        let der = CertificateDer::from(server.der);
        let parsed = ParsedCertificate::try_from(&der)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &roots, others, now, algorithms)?;

        match server.defect(Role::Server) {
            Some(defect) => Err(rejection(problem!("{} {defect}", server.name()))),
            None => Ok(()),
        }
    }

    fn check_name(
        &self,
        server: &Certificate<'_>,
        host: &ServerName<'_>,
        rule: NameRule,
    ) -> Result<(), Error> {
        let (names, addresses) = server.alternative_names();
        let is_address = matches!(host, ServerName::IpAddress(_));
        let own_kind = if is_address { &addresses } else { &names };
        let is_lenient = rule == NameRule::Lenient;
        let needs_common_name = own_kind.is_empty() && (names.is_empty() || self.follows_libpq);
        let common = if is_lenient && needs_common_name {
            server.common_name().map(str::to_owned)
        } else {
            None
        };

        let mut candidates: Vec<_> = own_kind.iter().collect();
        if is_lenient {
            candidates.extend(&names);
            candidates.extend(&common);
        }
        if candidates.iter().any(|name| matches_host(name, host)) {
            return Ok(());
        }

        let mut unmatched: Vec<&str> = names.iter().map(String::as_str).collect();
        if own_kind.is_empty() {
            unmatched.extend(server.common_names());
        }
        if let Some(name) = unmatched
            .into_iter()
            .find(|name| loosely_matches_host(name, host))
        {
            // psql may accept this name, so do not advise turning off the host name check.
            let kind = if is_address { "IP" } else { "DNS" };
            let host = host.to_str();
            return Err(rejection(problem!(
                "contains the name '{}', but only in a form that dblock does not accept",
                "add {kind}:{host} to the certificate's subjectAltName",
                quote(name)
            )));
        }

        let presented = [names, addresses, common.into_iter().collect()].concat();
        Err(Error::from(CertificateError::NotValidForNameContext {
            expected: host.to_owned(),
            presented,
        }))
    }

    /// Verifies that the server has the key of its certificate. Returns `None` to leave that to
    /// rustls, which can do it for all certificates but those of version 1 or with critical policies.
    fn check_key(
        &self,
        message: &[u8],
        der: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Option<Result<HandshakeSignatureValid, Error>> {
        let needs_proof = self.mode.verifies()
            || self.mode == TlsMode::VerifyKey
            || !self.fingerprints.is_empty();
        if !needs_proof {
            return Some(Ok(HandshakeSignatureValid::assertion()));
        }

        let server = Certificate::new(der)?;
        if !server.is_version_1() && !server.has_critical_policy() {
            return None;
        }

        let key_der = SubjectPublicKeyInfoDer::from(server.fields.public_key().raw);
        let key = RawPublicKeyEntity::try_from(&key_der).ok()?;
        let (_, algorithms) = self
            .algorithms
            .mapping
            .iter()
            .find(|(scheme, _)| *scheme == signed.scheme)?;

        let is_valid = algorithms.iter().any(|&algorithm| {
            key.verify_signature(algorithm, message, signed.signature())
                .is_ok()
        });
        if is_valid {
            Some(Ok(HandshakeSignatureValid::assertion()))
        } else {
            Some(Err(CertificateError::BadSignature.into()))
        }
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

        if let Some(defect) = server.date_defect(now) {
            return Err(rejection(defect.into()));
        }
        if self.mode == TlsMode::VerifyPassword && server.is_self_issued() {
            return verified;
        }

        let rule = self.check_chain(&server, others, now)?;
        if self.mode != TlsMode::VerifyCa {
            self.check_name(&server, host, rule)?;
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
