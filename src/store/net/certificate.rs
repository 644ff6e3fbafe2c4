//! One X.509 certificate: what it may be used for, and which hosts it names. Pure.

use std::net::IpAddr;

use ring::digest::{SHA256, SHA384, SHA512, digest};
use rustls::pki_types::{ServerName, UnixTime};
use x509_parser::error::X509Error;
use x509_parser::oid_registry as oid;
use x509_parser::prelude::{FromDer as _, GeneralName, ParsedExtension, X509Certificate};
use x509_parser::signature_algorithm::SignatureAlgorithm;
use x509_parser::x509::{X509Name, X509Version};

use super::error::quote;

/// A certificate. Reading one verifies nothing.
pub(crate) struct Certificate<'a> {
    pub(super) der: &'a [u8],
    pub(super) fields: X509Certificate<'a>,
}

/// A certificate's place in a chain.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Server,
    /// With the number of authorities between it and the server.
    Authority {
        below: usize,
        is_last: bool,
    },
}

impl<'a> Certificate<'a> {
    pub(crate) fn new(der: &'a [u8]) -> Option<Self> {
        let (_, fields) = X509Certificate::from_der(der).ok()?;
        Some(Self { der, fields })
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.fields.issuer().as_raw() == self.fields.subject().as_raw()
    }

    pub(super) fn is_version_1(&self) -> bool {
        self.fields.version() == X509Version::V1 && self.fields.extensions().is_empty()
    }

    pub(super) fn has_name_constraints(&self) -> bool {
        !matches!(self.fields.name_constraints(), Ok(None))
    }

    /// Returns its name for a message.
    pub(super) fn name(&self) -> String {
        describe(self.fields.subject())
    }

    /// Verifies that `issuer` has signed it. SHA-1 signatures can be forged.
    pub(super) fn check_signature(&self, issuer: &Self) -> Result<(), X509Error> {
        let weak = [oid::OID_PKCS1_SHA1WITHRSA, oid::OID_SHA1_WITH_RSA];
        if weak.contains(&self.fields.signature_algorithm.algorithm) {
            return Err(X509Error::SignatureUnsupportedAlgorithm);
        }
        let key = issuer.fields.public_key();
        self.fields.verify_signature(Some(key))
    }

    /// Returns why it is not valid at this time.
    pub(super) fn date_flaw(&self, now: UnixTime) -> Option<&'static str> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let validity = self.fields.validity();
        if now < validity.not_before.timestamp() {
            return Some("is not valid yet (or this host's clock is wrong)");
        }
        (now > validity.not_after.timestamp())
            .then_some("has expired (or this host's clock is wrong)")
    }

    /// Returns why it cannot have this role, by the rules of OpenSSL's clients.
    pub(super) fn flaw(&self, role: Role) -> Option<&'static str> {
        let fields = &self.fields;
        let (Ok(constraints), Ok(usage), Ok(purposes)) = (
            fields.basic_constraints(),
            fields.key_usage(),
            fields.extended_key_usage(),
        ) else {
            return Some("has a malformed extension");
        };
        let (constraints, usage) = (constraints.map(|it| it.value), usage.map(|it| it.value));
        let is_unknown = |it: &ParsedExtension<'_>| it.unsupported() || it.error().is_some();
        let mut critical = fields.iter_extensions().filter(|it| it.critical);
        if critical.any(|it| is_unknown(it.parsed_extension())) {
            return Some("has an unknown critical extension");
        }
        if purposes.is_some_and(|it| !it.value.server_auth) {
            return Some("is not for servers (extendedKeyUsage)");
        }
        let Role::Authority { below, is_last } = role else {
            let allows_tls = usage.is_none_or(|it| {
                it.digital_signature() || it.key_encipherment() || it.key_agreement()
            });
            let is_for_others = fields.iter_extensions().any(|it| {
                matches!(it.parsed_extension(), ParsedExtension::NSCertType(kind) if !kind.ssl_server())
            });
            return (!allows_tls || is_for_others).then_some("is not for TLS servers (keyUsage)");
        };
        // Old roots have no extension to say that they are authorities.
        let is_old_root =
            is_last && self.is_self_issued() && (self.is_version_1() || usage.is_some());
        let longest = constraints.and_then(|it| it.path_len_constraint);
        if !constraints.map_or(is_old_root, |it| it.ca) {
            Some("is no authority (basicConstraints)")
        } else if usage.is_some_and(|it| !it.key_cert_sign()) {
            Some("is no authority (keyUsage lacks keyCertSign)")
        } else {
            let is_exceeded = longest.is_some_and(|longest| below > longest as usize);
            is_exceeded.then_some("allows fewer authorities below it (pathlen)")
        }
    }

    /// Returns its alternative names that are host names, and those that are addresses.
    pub(super) fn alternative_names(&self) -> (Vec<String>, Vec<String>) {
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        let all = self.fields.subject_alternative_name().ok().flatten();
        for name in all.iter().flat_map(|it| &it.value.general_names) {
            match *name {
                GeneralName::DNSName(name) => names.push(name.to_owned()),
                GeneralName::IPAddress(bytes) => {
                    let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
                    let address = short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
                    addresses.extend(address.map(|it| it.to_string()));
                }
                _ => {}
            }
        }
        (names, addresses)
    }

    /// Returns the subject's most specific common name (CN).
    pub(super) fn common_name(&self) -> Option<&str> {
        common_name(self.fields.subject())
    }

    /// Hashes it with the function of its signature, and at least SHA-256, for channel binding
    /// (RFC 5929, 4.1). Some signatures, such as Ed25519, name none.
    pub(crate) fn end_point_hash(&self) -> Option<Vec<u8>> {
        let algorithm = &self.fields.signature_algorithm;
        let named = match SignatureAlgorithm::try_from(algorithm) {
            Ok(SignatureAlgorithm::RSASSA_PSS(pss)) => pss.hash_algorithm_oid().to_id_string(),
            _ => algorithm.algorithm.to_id_string(),
        };
        let is =
            |all: &[x509_parser::asn1_rs::Oid<'_>]| all.iter().any(|it| it.to_id_string() == named);
        // The registry has no name for ECDSA with SHA-1.
        let function = if named == "1.2.840.10045.4.1"
            || is(&[
                oid::OID_PKCS1_MD5WITHRSAENC,
                oid::OID_PKCS1_SHA1WITHRSA,
                oid::OID_PKCS1_SHA256WITHRSA,
                oid::OID_SIG_ECDSA_WITH_SHA256,
                oid::OID_NIST_HASH_SHA256,
            ]) {
            &SHA256
        } else if is(&[
            oid::OID_PKCS1_SHA384WITHRSA,
            oid::OID_SIG_ECDSA_WITH_SHA384,
            oid::OID_NIST_HASH_SHA384,
        ]) {
            &SHA384
        } else if is(&[
            oid::OID_PKCS1_SHA512WITHRSA,
            oid::OID_SIG_ECDSA_WITH_SHA512,
            oid::OID_NIST_HASH_SHA512,
        ]) {
            &SHA512
        } else {
            return None;
        };
        Some(digest(function, self.der).as_ref().to_vec())
    }
}

fn common_name<'a>(name: &'a X509Name<'_>) -> Option<&'a str> {
    str::from_utf8(name.iter_common_name().last()?.as_slice()).ok()
}

/// Returns a subject or issuer for a message.
pub(super) fn describe(name: &X509Name<'_>) -> String {
    let text = common_name(name).map_or_else(|| name.to_string(), str::to_owned);
    format!("'{}'", quote(&text))
}

/// Returns whether a name in a certificate is for a host. A `*` stands for the first label.
pub(super) fn is_for(name: &str, host: &ServerName<'_>) -> bool {
    match (name.strip_prefix("*."), host) {
        (Some(domain), ServerName::DnsName(host)) if domain.contains('.') => {
            let parts = host.as_ref().split_once('.');
            parts.is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain))
        }
        _ => name.eq_ignore_ascii_case(&host.to_str()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_matches_one_label() {
        for (name, host, expected) in [
            ("DB.a.test", "db.a.test", true),
            ("*.a.test", "db.a.test", true),
            ("*.a.test", "x.db.a.test", false),
            ("*.a.test", "a.test", false),
            ("*.test", "a.test", false),
            ("*.0.0.1", "127.0.0.1", false),
            ("db\0.a.test", "db", false),
        ] {
            let server = ServerName::try_from(host).expect("a name");
            assert_eq!(is_for(name, &server), expected, "{name}, {host}");
        }
    }
}
