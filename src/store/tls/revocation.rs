//! Whether the revocation lists clear a certificate, by the rules of RFC 5280, 6.3.3. Pure.

use rustls::pki_types::UnixTime;
use x509_parser::error::X509Error;
use x509_parser::extensions::{
    CRLDistributionPoint, DistributionPointName, IssuingDistributionPoint, ParsedExtension,
};
use x509_parser::oid_registry as oid;
use x509_parser::prelude::{CertificateRevocationList, FromDer as _, ReasonCode};

use super::certificate::{Certificate, unsupported_algorithm};
use super::name::describe;

/// Returns why the lists, in DER format, do not rule out that a certificate is revoked. As in
/// OpenSSL, each issuer needs a current list. The last certificate of a chain has no `issuer` whose
/// key could verify a list.
pub(super) fn revocation_defect(
    lists: &[Vec<u8>],
    certificate: &Certificate<'_>,
    issuer: Option<&Certificate<'_>>,
    now: UnixTime,
) -> Option<String> {
    let mut lists: Vec<_> = lists
        .iter()
        .filter_map(|der| CertificateRevocationList::from_der(der).ok())
        .map(|(_, list)| list)
        .filter(|list| certificate.is_issued_by(list.issuer()))
        .collect();

    // Why the lists that are there do not count.
    let mut because = String::new();
    if let Some(issuer) = issuer {
        let key = issuer.fields.public_key();
        lists.retain(|list| {
            let verified = list.verify_signature(key);
            if verified == Err(X509Error::SignatureUnsupportedAlgorithm) {
                let algorithm = unsupported_algorithm(&list.signature_algorithm, key);
                because = format!(
                    " that dblock can verify (it has a list from that issuer, but that list is \
                     signed with {algorithm})"
                );
            }
            verified.is_ok()
        });
    }

    let in_scope: Vec<_> = lists
        .iter()
        .filter(|list| covers(list, certificate, |_| true))
        .collect();
    if in_scope.iter().any(|list| revokes(list, certificate)) {
        return Some("has been revoked (ssl-crl)".to_owned());
    }

    let usage = issuer?.fields.key_usage().ok().flatten();
    let may_sign_lists = usage.is_none_or(|usage| usage.value.crl_sign());
    // A partial list can show that a certificate is revoked, but cannot rule it out.
    let complete: Vec<_> = in_scope
        .into_iter()
        .filter(|list| is_complete(list) && covers(list, certificate, is_unrestricted))
        .collect();
    if may_sign_lists && complete.iter().any(|list| is_current(list, now)) {
        return None;
    }

    if complete.len() < lists.len() {
        because =
            " that covers this certificate (the list in the file is incomplete, or is for other \
            certificates)"
                .to_owned();
    }
    let issuer = describe(certificate.fields.issuer());
    Some(format!(
        "may have been revoked: ssl-crl has no current revocation list from {issuer}{because}"
    ))
}

fn revokes(list: &CertificateRevocationList<'_>, certificate: &Certificate<'_>) -> bool {
    list.iter_revoked_certificates().any(|entry| {
        let is_taken_back = matches!(entry.reason_code(), Some((_, ReasonCode::RemoveFromCRL)));
        *entry.serial() == certificate.fields.serial && !is_taken_back
    })
}

/// Returns whether a distribution point is for all revocation reasons, and names no other issuer.
fn is_unrestricted(point: &CRLDistributionPoint<'_>) -> bool {
    point.reasons.is_none() && point.crl_issuer.is_none()
}

fn is_current(list: &CertificateRevocationList<'_>, now: UnixTime) -> bool {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    list.last_update().timestamp() <= now
        && list.next_update().is_none_or(|end| now <= end.timestamp())
}

fn scope<'a>(list: &'a CertificateRevocationList<'_>) -> Option<&'a IssuingDistributionPoint<'a>> {
    list.extensions()
        .iter()
        .find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::IssuingDistributionPoint(scope) => Some(scope),
            _ => None,
        })
}

/// Returns whether a certificate is within a list's scope. `counts` selects which of the
/// certificate's distribution points are considered.
fn covers(
    list: &CertificateRevocationList<'_>,
    certificate: &Certificate<'_>,
    counts: fn(&CRLDistributionPoint<'_>) -> bool,
) -> bool {
    let Some(scope) = scope(list) else {
        return true;
    };

    let is_for_other_kind = if certificate.fields.is_ca() {
        scope.only_contains_user_certs
    } else {
        scope.only_contains_ca_certs
    };
    if is_for_other_kind || scope.only_contains_attribute_certs {
        return false;
    }

    match &scope.distribution_point {
        Some(point) => refers_to(certificate, point, counts),
        None => true,
    }
}

/// Returns whether a certificate names this distribution point.
fn refers_to(
    certificate: &Certificate<'_>,
    point: &DistributionPointName<'_>,
    counts: fn(&CRLDistributionPoint<'_>) -> bool,
) -> bool {
    use DistributionPointName::FullName;

    let own_points = certificate
        .fields
        .iter_extensions()
        .filter_map(|extension| match extension.parsed_extension() {
            ParsedExtension::CRLDistributionPoints(points) => Some(points.iter()),
            _ => None,
        })
        .flatten();
    own_points
        .filter(|own| counts(own))
        .filter_map(|own| own.distribution_point.as_ref())
        .any(|own| match (own, point) {
            (FullName(own), FullName(names)) => own.iter().any(|name| names.contains(name)),
            _ => own == point,
        })
}

/// Returns whether a list has every revoked certificate within its scope. A delta CRL does not, nor
/// does a list limited to some revocation reasons, or with rules that dblock does not know.
fn is_complete(list: &CertificateRevocationList<'_>) -> bool {
    let may_be_critical = [
        oid::OID_X509_EXT_ISSUER_DISTRIBUTION_POINT,
        oid::OID_X509_EXT_AUTHORITY_KEY_IDENTIFIER,
    ];
    let has_unknown_rule = list.extensions().iter().any(|extension| {
        let parsed = extension.parsed_extension();
        extension.oid == oid::OID_X509_EXT_DELTA_CRL_INDICATOR
            || parsed.error().is_some()
            || (extension.critical && !may_be_critical.contains(&extension.oid))
    });
    let has_critical_entry = list
        .iter_revoked_certificates()
        .flat_map(|entry| entry.iter_extensions())
        .any(|extension| extension.critical);
    let is_partial =
        scope(list).is_some_and(|scope| scope.only_some_reasons.is_some() || scope.indirect_crl);

    !has_unknown_rule && !has_critical_entry && !is_partial
}
