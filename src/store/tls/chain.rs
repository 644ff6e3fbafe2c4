//! The chain from a server's certificate to the authorities in `ssl-ca`. Pure.
//!
//! rustls does not check a trusted certificate itself, and cannot read some certificates in use,
//! such as X.509 version 1. The vendors' clients check every link, so this module builds the chain
//! and checks every link too. rustls makes the final decision on every chain that it can read.

use std::cell::Cell;

use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use x509_parser::error::X509Error;

use super::certificate::{Certificate, Role};
use super::error::rejection;
use super::revocation;
use crate::problem::Problem;

/// How many signatures one search may verify. A server chooses the certificates that it sends.
const SIGNATURES_MAX: u32 = 100;

pub(super) struct ChainSearch<'a> {
    /// The certificates in `ssl-ca`.
    pub(super) trusted: &'a [Certificate<'a>],
    /// The certificates that the server has sent in addition to its own.
    pub(super) sent: &'a [Certificate<'a>],
    /// The revocation lists in DER format, if revocation is checked.
    pub(super) lists: Option<&'a [Vec<u8>]>,
    pub(super) now: UnixTime,
    pub(super) algorithms: &'a [&'a dyn SignatureVerificationAlgorithm],
    /// How many signatures the search has verified so far.
    pub(super) signatures: Cell<u32>,
}

/// A server's certificate, its issuer, and so on.
pub(super) type Chain<'a> = Vec<&'a Certificate<'a>>;

impl<'a> ChainSearch<'a> {
    pub(super) fn verify(&self, server: &'a Certificate<'a>) -> Result<Chain<'a>, Error> {
        self.extend(vec![server])
            .unwrap_or_else(|| Err(CertificateError::UnknownIssuer.into()))
    }

    fn issuers(&self, of: &Certificate<'_>) -> impl Iterator<Item = &'a Certificate<'a>> {
        self.trusted
            .iter()
            .chain(self.sent)
            .filter(|issuer| of.is_issued_by(issuer.fields.subject()))
    }

    fn is_trusted(&self, certificate: &Certificate<'_>) -> bool {
        self.trusted
            .iter()
            .any(|trusted| trusted.der == certificate.der)
    }

    /// Returns the result for the chains that begin like this, or `None` if none of them reaches
    /// a trusted certificate. A chain goes on as far as it can, because an authority's
    /// constraints also bind the trusted certificates below it.
    fn extend(&self, chain: Chain<'a>) -> Option<Result<Chain<'a>, Error>> {
        let last = *chain.last()?;
        let is_trusted = self.is_trusted(last);
        if is_trusted && last.is_self_issued() {
            return Some(self.check(&chain).map(|()| chain));
        }

        let mut first_refusal = None;
        for issuer in self.issuers(last) {
            if chain.iter().any(|link| link.der == issuer.der) {
                continue;
            }

            let verified_so_far = self.signatures.get();
            self.signatures.set(verified_so_far + 1);
            if verified_so_far >= SIGNATURES_MAX {
                return Some(Err(CertificateError::UnknownIssuer.into()));
            }

            let verdict = match last.check_signature(issuer) {
                Ok(()) => self.extend([&chain[..], &[issuer]].concat()),
                Err(X509Error::SignatureUnsupportedAlgorithm) if !is_trusted => Some(Err(
                    defect_error(&chain, last.unsupported_signature(issuer)),
                )),
                Err(_) => None,
            };
            match verdict {
                Some(Ok(valid)) => return Some(Ok(valid)),
                Some(Err(error)) => first_refusal = first_refusal.or(Some(error)),
                None => {}
            }
        }

        match first_refusal {
            Some(error) => Some(Err(error)),
            None if is_trusted => Some(self.check(&chain).map(|()| chain)),
            None => None,
        }
    }

    fn check(&self, chain: &[&Certificate<'_>]) -> Result<(), Error> {
        for (place, certificate) in chain.iter().enumerate() {
            let role = match chain[..place].split_first() {
                None => Role::Server,
                Some((_, between)) => Role::Authority {
                    below: between.iter().filter(|link| !link.is_self_issued()).count(),
                    is_last: place + 1 == chain.len(),
                },
            };
            let issuer = chain.get(place + 1).copied();
            if let Some(defect) = self.defect(certificate, role, issuer) {
                return Err(defect_error(&chain[..=place], &defect));
            }
        }
        self.check_with_rustls(chain)
    }

    /// Returns what is wrong with one link of a chain: its dates, its role, or its revocation.
    fn defect(
        &self,
        certificate: &Certificate<'_>,
        role: Role,
        issuer: Option<&Certificate<'_>>,
    ) -> Option<String> {
        if let Some(defect) = certificate
            .date_defect(self.now)
            .or(certificate.defect(role))
        {
            return Some(defect.to_owned());
        }
        let lists = self.lists?;
        revocation::revocation_defect(lists, certificate, issuer, self.now)
    }

    /// Verifies the chain up to the first trusted certificate, and up to each one with name
    /// constraints.
    fn check_with_rustls(&self, chain: &[&Certificate<'_>]) -> Result<(), Error> {
        let server = chain[0];
        let first_trusted = chain.iter().position(|link| self.is_trusted(link));
        for (place, top) in chain.iter().enumerate().skip(1) {
            let has_constraints = top.has_name_constraints();
            let obstacle = rustls_limitation(&chain[..=place]);
            if has_constraints && let Some(obstacle) = obstacle {
                // Only rustls checks name constraints.
                let defect =
                    format!("has nameConstraints, which dblock cannot apply to {obstacle}");
                return Err(defect_error(&chain[..=place], &defect));
            }
            if obstacle.is_none() && (has_constraints || first_trusted == Some(place)) {
                self.verify_with_rustls(server, &chain[1..place], top)?;
            }
        }
        Ok(())
    }

    fn verify_with_rustls(
        &self,
        server: &Certificate<'_>,
        between: &[&Certificate<'_>],
        top: &Certificate<'_>,
    ) -> Result<(), Error> {
        let mut roots = RootCertStore::empty();
        roots.add(top.der.into())?;
        let between: Vec<_> = between.iter().map(|link| link.der.into()).collect();
        let verified = verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(&CertificateDer::from(server.der))?,
            &roots,
            &between,
            self.now,
            self.algorithms,
        );

        match verified {
            // The library does not export the type of this reason.
            Err(error) if format!("{error:?}").contains("NameConstraint") => {
                let defect = "may only issue certificates for certain names (nameConstraints), \
                    and this chain contains a name that is not allowed";
                Err(defect_error(&[server, top], defect))
            }
            other => other,
        }
    }
}

/// Returns what keeps rustls from reading a chain, if anything does.
fn rustls_limitation(chain: &[&Certificate<'_>]) -> Option<&'static str> {
    let server = chain[0];
    let below_top = &chain[..chain.len() - 1];
    if server.is_version_1() {
        Some("a certificate without a subjectAltName")
    } else if server.fields.is_ca() {
        Some("a server certificate that is itself a CA certificate")
    } else if below_top.iter().any(|link| link.has_critical_policy()) {
        Some("a chain with critical policies")
    } else if !names_are_spelled_alike(chain) {
        Some("a chain in which a CA's name is encoded in two different ways")
    } else {
        None
    }
}

/// Returns whether each certificate names its issuer with the same bytes as the issuer itself.
fn names_are_spelled_alike(chain: &[&Certificate<'_>]) -> bool {
    chain
        .windows(2)
        .all(|pair| pair[0].fields.issuer().as_raw() == pair[1].fields.subject().as_raw())
}

/// Returns the error for a defect of the last certificate of a chain.
fn defect_error(chain: &[&Certificate<'_>], defect: impl Into<Problem>) -> Error {
    let server = chain[0].name();
    let subject = match chain {
        [_, .., last] => format!("{server} depends on {}, which ", last.name()),
        _ => format!("{server} "),
    };
    rejection(defect.into().prefixed(subject))
}
