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
    pub(super) signatures: Cell<u32>,
}

/// A server's certificate, its issuer, and so on.
pub(super) type Chain<'a> = Vec<&'a Certificate<'a>>;

impl<'a> ChainSearch<'a> {
    pub(super) fn verify(&self, server: &'a Certificate<'a>) -> Result<Chain<'a>, Error> {
        self.extend(vec![server]).unwrap_or_else(|| {
            let is_unsupported = self.issuers(server).any(|issuer| {
                server.check_signature(issuer) == Err(X509Error::SignatureUnsupportedAlgorithm)
            });
            Err(if is_unsupported {
                rejection(format!(
                    "{} has an unsupported kind of signature; use SHA-2 with RSA, P-256 or P-384",
                    server.name()
                ))
            } else {
                CertificateError::UnknownIssuer.into()
            })
        })
    }

    fn issuers(&self, of: &Certificate<'_>) -> impl Iterator<Item = &'a Certificate<'a>> {
        let all = self.trusted.iter().chain(self.sent);
        all.filter(|it| it.fields.subject().as_raw() == of.fields.issuer().as_raw())
    }

    fn is_trusted(&self, certificate: &Certificate<'_>) -> bool {
        self.trusted.iter().any(|it| it.der == certificate.der)
    }

    /// Returns the result for the chains that begin like this, or `None` if none of them reaches
    /// a trusted certificate. A chain goes on as far as it can, because an authority's
    /// constraints also bind the trusted certificates below it.
    fn extend(&self, chain: Chain<'a>) -> Option<Result<Chain<'a>, Error>> {
        let last = *chain.last()?;
        let is_root = self.is_trusted(last) && last.is_self_issued();
        let mut refusal = None;
        for issuer in self.issuers(last).filter(|_| !is_root) {
            if chain.iter().any(|it| it.der == issuer.der) {
                continue;
            }
            if self.signatures.replace(self.signatures.get() + 1) >= SIGNATURES_MAX {
                return Some(Err(CertificateError::UnknownIssuer.into()));
            }
            if last.check_signature(issuer).is_ok() {
                match self.extend([&chain[..], &[issuer]].concat()) {
                    valid @ Some(Ok(_)) => return valid,
                    other => refusal = refusal.or(other),
                }
            }
        }
        refusal.or_else(|| {
            self.is_trusted(last)
                .then(|| self.check(&chain).map(|()| chain))
        })
    }

    fn check(&self, chain: &[&Certificate<'_>]) -> Result<(), Error> {
        for (place, certificate) in chain.iter().enumerate() {
            let role = match chain[..place].split_first() {
                None => Role::Server,
                Some((_, between)) => Role::Authority {
                    below: between.iter().filter(|it| !it.is_self_issued()).count(),
                    is_last: place + 1 == chain.len(),
                },
            };
            let issuer = chain.get(place + 1).copied();
            let flaw = certificate.date_flaw(self.now).or(certificate.flaw(role));
            let flaw = flaw.map(str::to_owned);
            if let Some(flaw) = flaw.or_else(|| self.revocation_flaw(certificate, issuer)) {
                let (server, name) = (chain[0].name(), certificate.name());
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
        let first = chain.iter().position(|it| self.is_trusted(it));
        for (place, top) in chain.iter().enumerate().skip(1) {
            let outside = || {
                rejection(format!(
                    "{} depends on {}, which may issue only other names, or none without a \
                     subjectAltName (nameConstraints)",
                    server.name(),
                    top.name()
                ))
            };
            let is_readable = !server.is_version_1() && !server.fields.is_ca();
            match (is_readable, top.has_name_constraints()) {
                (false, true) => return Err(outside()),
                (true, has_constraints) if has_constraints || first == Some(place) => {
                    let mut roots = RootCertStore::empty();
                    roots.add(top.der.into())?;
                    let between = Vec::from_iter(chain[1..place].iter().map(|it| it.der.into()));
                    let verified = verify_server_cert_signed_by_trust_anchor(
                        &ParsedCertificate::try_from(&CertificateDer::from(server.der))?,
                        &roots,
                        &between,
                        self.now,
                        self.algorithms,
                    );
                    // The library does not export the type of this reason.
                    let is_outside =
                        |error: &Error| format!("{error:?}").contains("NameConstraint");
                    verified.map_err(|error| if is_outside(&error) { outside() } else { error })?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns why the revocation lists do not clear a certificate. As in OpenSSL, each issuer
    /// needs a current list. For the last certificate of a chain there is no key to verify one.
    fn revocation_flaw(
        &self,
        certificate: &Certificate<'_>,
        issuer: Option<&Certificate<'_>>,
    ) -> Option<String> {
        let (fields, now) = (&certificate.fields, i64::try_from(self.now.as_secs()).ok()?);
        let parse = |der: &'a Vec<u8>| Some(CertificateRevocationList::from_der(der).ok()?.1);
        let mut lists = Vec::from_iter(self.lists?.iter().filter_map(parse));
        lists.retain(|list| {
            list.issuer().as_raw() == fields.issuer().as_raw()
                && issuer.is_none_or(|it| list.verify_signature(it.fields.public_key()).is_ok())
        });
        let mut revoked = lists.iter().flat_map(|it| it.iter_revoked_certificates());
        if revoked.any(|it| *it.serial() == fields.serial) {
            return Some("has been revoked (ssl-crl)".to_owned());
        }
        let is_current = |list: &CertificateRevocationList<'_>| {
            list.last_update().timestamp() <= now
                && list.next_update().is_none_or(|end| now <= end.timestamp())
        };
        let usage = issuer?.fields.key_usage().ok().flatten();
        let may_sign = usage.is_none_or(|it| it.value.crl_sign());
        (!may_sign || !lists.iter().any(is_current)).then(|| {
            let issuer = describe(fields.issuer());
            format!("may have been revoked: ssl-crl has no current list from {issuer}")
        })
    }
}
