//! The chain from a server's certificate to the authorities in `ssl-ca`. Pure.
//!
//! rustls does not check a trusted certificate, and reads neither certificates nor revocation
//! lists of version 1. The vendors' clients check every link, so this module finds the chain and
//! checks that, too. rustls makes the final decision on every chain that it can read.

use std::cell::Cell;

use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use x509_parser::error::X509Error;
use x509_parser::prelude::{CertificateRevocationList, FromDer as _};

use super::certificate::{Certificate, Role, describe};
use super::error::rejection;

/// How many signatures one search may verify. A server chooses the certificates that it sends.
const SIGNATURES_MAX: u32 = 100;

pub(super) struct ChainSearch<'a> {
    /// The certificates in `ssl-ca`.
    pub(super) trusted: &'a [Certificate<'a>],
    /// Those that the server has sent beside its own.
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
        if let Some(verdict) = self.extend(vec![server]) {
            return verdict;
        }
        let is_unsupported = self.issuers(server).any(|issuer| {
            server.check_signature(issuer) == Err(X509Error::SignatureUnsupportedAlgorithm)
        });
        if is_unsupported {
            return Err(rejection(format!(
                "{} has an unsupported kind of signature; use SHA-2 with RSA, P-256 or P-384",
                server.name()
            )));
        }
        Err(CertificateError::UnknownIssuer.into())
    }

    fn issuers(&self, of: &Certificate<'_>) -> impl Iterator<Item = &'a Certificate<'a>> {
        let all = self.trusted.iter().chain(self.sent);
        all.filter(|issuer| issuer.fields.subject().as_raw() == of.fields.issuer().as_raw())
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
            if last.check_signature(issuer).is_err() {
                continue;
            }
            match self.extend([&chain[..], &[issuer]].concat()) {
                Some(Ok(valid)) => return Some(Ok(valid)),
                Some(Err(refusal)) => first_refusal = first_refusal.or(Some(refusal)),
                None => {}
            }
        }
        match first_refusal {
            Some(refusal) => Some(Err(refusal)),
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
            let flaw = certificate.date_flaw(self.now).or(certificate.flaw(role));
            let flaw = flaw.map(str::to_owned);
            if let Some(flaw) = flaw.or_else(|| self.revocation_flaw(certificate, issuer)) {
                let server = chain[0].name();
                let name = certificate.name();
                return Err(rejection(match role {
                    Role::Server => format!("{server} {flaw}"),
                    Role::Authority { .. } => format!("{server} depends on {name}, which {flaw}"),
                }));
            }
        }
        self.ask_rustls(chain)
    }

    /// Verifies the chain up to the first trusted certificate, and up to each one with name
    /// constraints.
    fn ask_rustls(&self, chain: &[&Certificate<'_>]) -> Result<(), Error> {
        let server = chain[0];
        let rustls_can_read = !server.is_version_1() && !server.fields.is_ca();
        let first_trusted = chain.iter().position(|link| self.is_trusted(link));
        for (place, top) in chain.iter().enumerate().skip(1) {
            let has_constraints = top.has_name_constraints();
            if has_constraints && !rustls_can_read {
                // Only rustls checks name constraints.
                return Err(outside_constraints(server, top));
            }
            if rustls_can_read && (has_constraints || first_trusted == Some(place)) {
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
        let between = Vec::from_iter(between.iter().map(|link| link.der.into()));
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
                Err(outside_constraints(server, top))
            }
            other => other,
        }
    }

    /// Returns why the revocation lists do not clear a certificate. As in OpenSSL, each issuer
    /// needs a current list. For the last certificate of a chain there is no key to verify one.
    fn revocation_flaw(
        &self,
        certificate: &Certificate<'_>,
        issuer: Option<&Certificate<'_>>,
    ) -> Option<String> {
        let fields = &certificate.fields;
        let now = i64::try_from(self.now.as_secs()).ok()?;
        let parse = |der: &'a Vec<u8>| Some(CertificateRevocationList::from_der(der).ok()?.1);
        let mut lists = Vec::from_iter(self.lists?.iter().filter_map(parse));
        lists.retain(|list| list.issuer().as_raw() == fields.issuer().as_raw());
        if let Some(issuer) = issuer {
            lists.retain(|list| list.verify_signature(issuer.fields.public_key()).is_ok());
        }
        let mut revoked = lists
            .iter()
            .flat_map(|list| list.iter_revoked_certificates());
        if revoked.any(|entry| *entry.serial() == fields.serial) {
            return Some("has been revoked (ssl-crl)".to_owned());
        }
        let usage = issuer?.fields.key_usage().ok().flatten();
        let may_sign_lists = usage.is_none_or(|usage| usage.value.crl_sign());
        let has_current_list = lists.iter().any(|list| {
            list.last_update().timestamp() <= now
                && list.next_update().is_none_or(|end| now <= end.timestamp())
        });
        if may_sign_lists && has_current_list {
            return None;
        }
        let issuer = describe(fields.issuer());
        Some(format!(
            "may have been revoked: ssl-crl has no current list from {issuer}"
        ))
    }
}

fn outside_constraints(server: &Certificate<'_>, authority: &Certificate<'_>) -> Error {
    rejection(format!(
        "{} depends on {}, which may issue only other names, or none without a \
         subjectAltName (nameConstraints)",
        server.name(),
        authority.name()
    ))
}
