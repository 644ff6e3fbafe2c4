//! One X.509 certificate: what it may be used for, and which hosts it names. Pure.

use std::net::IpAddr;

use ring::digest::{Algorithm, SHA256, SHA384, SHA512, digest};
use rustls::pki_types::{ServerName, UnixTime};
use x509_parser::asn1_rs::Oid;
use x509_parser::error::X509Error;
use x509_parser::extensions::{BasicConstraints, KeyUsage};
use x509_parser::oid_registry as oid;
use x509_parser::prelude::{FromDer as _, GeneralName, ParsedExtension, X509Certificate};
use x509_parser::signature_algorithm::SignatureAlgorithm;
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo, X509Name, X509Version};

use super::name::{self, describe};
use crate::problem::{Problem, problem};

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
        self.is_issued_by(self.fields.subject())
    }

    pub(super) fn is_issued_by(&self, subject: &X509Name<'_>) -> bool {
        name::are_equal(self.fields.issuer(), subject)
    }

    /// Returns whether a policy extension, such as certificatePolicies, is marked critical. The
    /// databases' own clients ignore policy extensions, because they require no policy.
    pub(super) fn has_critical_policy(&self) -> bool {
        self.fields
            .iter_extensions()
            .any(|extension| extension.critical && is_about_policies(extension.parsed_extension()))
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

    /// Explains a signature that [`Self::check_signature`] does not support.
    pub(super) fn unsupported_signature(&self, issuer: &Self) -> Problem {
        let key = issuer.fields.public_key();
        let algorithm = unsupported_algorithm(&self.fields.signature_algorithm, key);
        problem!(
            "is signed with {algorithm}, which dblock cannot verify",
            "have it signed with SHA-256 or SHA-384 using an RSA, P-256 or P-384 key"
        )
    }

    /// Returns why it is not valid at this time.
    pub(super) fn date_defect(&self, now: UnixTime) -> Option<&'static str> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let validity = self.fields.validity();
        if now < validity.not_before.timestamp() {
            Some("is not valid yet (or this host's clock is wrong)")
        } else if now > validity.not_after.timestamp() {
            Some("has expired (or this host's clock is wrong)")
        } else {
            None
        }
    }

    /// Returns why it cannot have this role, by the rules of OpenSSL's clients.
    pub(super) fn defect(&self, role: Role) -> Option<&'static str> {
        let fields = &self.fields;
        let (Ok(constraints), Ok(usage), Ok(purposes)) = (
            fields.basic_constraints(),
            fields.key_usage(),
            fields.extended_key_usage(),
        ) else {
            return Some("has a malformed extension");
        };
        if self.has_unknown_critical_extension() {
            return Some("has an unknown critical extension");
        }
        if purposes.is_some_and(|purposes| !purposes.value.server_auth) {
            return Some("is not valid for use by servers (extendedKeyUsage)");
        }

        let constraints = constraints.map(|extension| extension.value);
        let usage = usage.map(|extension| extension.value);
        match role {
            Role::Server => self.defect_as_server(usage),
            Role::Authority { below, is_last } => {
                self.defect_as_authority(constraints, usage, below, is_last)
            }
        }
    }

    fn has_unknown_critical_extension(&self) -> bool {
        self.fields.iter_extensions().any(|extension| {
            let parsed = extension.parsed_extension();
            let is_unknown = parsed.unsupported() || parsed.error().is_some();
            // A certificate with a critical policy bypasses rustls, so this code must reject any
            // extension that is marked critical but must not be.
            extension.critical
                && (is_unknown || (self.has_critical_policy() && !may_be_critical(parsed)))
        })
    }

    fn defect_as_server(&self, usage: Option<&KeyUsage>) -> Option<&'static str> {
        let allows_tls = usage.is_none_or(|usage| {
            usage.digital_signature() || usage.key_encipherment() || usage.key_agreement()
        });
        let is_for_others = self.fields.iter_extensions().any(|extension| {
            let parsed = extension.parsed_extension();
            matches!(parsed, ParsedExtension::NSCertType(kind) if !kind.ssl_server())
        });
        if !allows_tls || is_for_others {
            return Some("is not valid for use by TLS servers (keyUsage)");
        }
        None
    }

    fn defect_as_authority(
        &self,
        constraints: Option<&BasicConstraints>,
        usage: Option<&KeyUsage>,
        below: usize,
        is_last: bool,
    ) -> Option<&'static str> {
        let is_authority = match constraints {
            Some(constraints) => constraints.ca,
            // Old roots have no extension to say that they are authorities.
            None => is_last && self.is_self_issued() && (self.is_version_1() || usage.is_some()),
        };
        let longest = constraints.and_then(|constraints| constraints.path_len_constraint);

        if !is_authority {
            Some("is not a certificate authority (basicConstraints)")
        } else if usage.is_some_and(|usage| !usage.key_cert_sign()) {
            Some("is not a certificate authority (keyUsage lacks keyCertSign)")
        } else if longest.is_some_and(|longest| below > longest as usize) {
            Some("does not allow this many intermediate CAs in the chain (pathlen)")
        } else {
            None
        }
    }

    /// Returns its alternative names that are host names, and those that are addresses.
    pub(super) fn alternative_names(&self) -> (Vec<String>, Vec<String>) {
        let mut names = Vec::new();
        let mut addresses = Vec::new();
        let Ok(Some(extension)) = self.fields.subject_alternative_name() else {
            return (names, addresses);
        };

        for name in &extension.value.general_names {
            match *name {
                GeneralName::DNSName(name) => names.push(name.to_owned()),
                GeneralName::IPAddress(bytes) => {
                    if let Ok(v4) = <[u8; 4]>::try_from(bytes) {
                        addresses.push(IpAddr::from(v4).to_string());
                    } else if let Ok(v6) = <[u8; 16]>::try_from(bytes) {
                        addresses.push(IpAddr::from(v6).to_string());
                    }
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

    pub(super) fn common_names(&self) -> impl Iterator<Item = &str> {
        self.fields
            .subject()
            .iter_common_name()
            .filter_map(|name| str::from_utf8(name.as_slice()).ok())
    }

    /// Hashes the certificate for channel binding (RFC 5929, 4.1), with its signature's hash
    /// function but at least SHA-256. Some signature algorithms, such as Ed25519, name no hash
    /// function.
    pub(crate) fn end_point_hash(&self) -> Option<Vec<u8>> {
        let algorithm = &self.fields.signature_algorithm;
        let function = match SignatureAlgorithm::try_from(algorithm) {
            Ok(SignatureAlgorithm::RSASSA_PSS(pss)) => binding_hash(pss.hash_algorithm_oid()),
            _ => binding_hash(&algorithm.algorithm),
        };
        Some(digest(function?, self.der).as_ref().to_vec())
    }
}

fn is_about_policies(extension: &ParsedExtension<'_>) -> bool {
    use ParsedExtension as Is;
    matches!(
        extension,
        Is::CertificatePolicies(_)
            | Is::InhibitAnyPolicy(_)
            | Is::PolicyConstraints(_)
            | Is::PolicyMappings(_)
    )
}

/// Returns whether OpenSSL lets an extension be critical.
fn may_be_critical(extension: &ParsedExtension<'_>) -> bool {
    use ParsedExtension as Is;
    is_about_policies(extension)
        || matches!(
            extension,
            Is::BasicConstraints(_)
                | Is::CRLDistributionPoints(_)
                | Is::ExtendedKeyUsage(_)
                | Is::KeyUsage(_)
                | Is::NSCertType(_)
                | Is::NameConstraints(_)
                | Is::SubjectAlternativeName(_)
        )
}

/// Names the part of a signature that is not supported.
pub(super) fn unsupported_algorithm(
    signature: &AlgorithmIdentifier<'_>,
    key: &SubjectPublicKeyInfo<'_>,
) -> String {
    if key.algorithm.algorithm == oid::OID_KEY_TYPE_EC_PUBLIC_KEY
        && let Some(parameters) = &key.algorithm.parameters
        && let Ok(curve) = parameters.as_oid()
    {
        if curve == oid::OID_NIST_EC_P521 {
            return "a P-521 key".to_owned();
        }
        let is_supported = curve == oid::OID_EC_P256 || curve == oid::OID_NIST_EC_P384;
        if !is_supported {
            return format!("a key on the curve {curve}");
        }
    }

    let id = signature.algorithm.to_id_string();
    match id.as_str() {
        "1.2.840.10045.4.3.4" => "ECDSA and SHA-512".to_owned(),
        "1.2.840.10045.4.1" | "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" => "SHA-1".to_owned(),
        "1.3.101.113" => "Ed448".to_owned(),
        _ => format!("the algorithm {id}"),
    }
}

/// Returns the hash function for channel binding that goes with a signature's algorithm.
fn binding_hash(algorithm: &Oid<'_>) -> Option<&'static Algorithm> {
    // The registry has no name for this one.
    const ECDSA_WITH_SHA1: &str = "1.2.840.10045.4.1";
    let up_to_sha256 = [
        oid::OID_PKCS1_MD5WITHRSAENC,
        oid::OID_PKCS1_SHA1WITHRSA,
        oid::OID_PKCS1_SHA256WITHRSA,
        oid::OID_SIG_ECDSA_WITH_SHA256,
        oid::OID_NIST_HASH_SHA256,
    ];
    let sha384 = [
        oid::OID_PKCS1_SHA384WITHRSA,
        oid::OID_SIG_ECDSA_WITH_SHA384,
        oid::OID_NIST_HASH_SHA384,
    ];
    let sha512 = [
        oid::OID_PKCS1_SHA512WITHRSA,
        oid::OID_SIG_ECDSA_WITH_SHA512,
        oid::OID_NIST_HASH_SHA512,
    ];

    let id = algorithm.to_id_string();
    let is_among = |all: &[Oid<'_>]| all.iter().any(|known| known.to_id_string() == id);
    if id == ECDSA_WITH_SHA1 || is_among(&up_to_sha256) {
        Some(&SHA256)
    } else if is_among(&sha384) {
        Some(&SHA384)
    } else if is_among(&sha512) {
        Some(&SHA512)
    } else {
        None
    }
}

fn common_name<'a>(name: &'a X509Name<'_>) -> Option<&'a str> {
    str::from_utf8(name.iter_common_name().last()?.as_slice()).ok()
}

/// Returns whether a name in a certificate is for a host. A `*` stands for the first label, and a
/// final dot does not count.
pub(super) fn matches_host(name: &str, host: &ServerName<'_>) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    match (name.strip_prefix("*."), host) {
        (Some(domain), ServerName::DnsName(host)) if domain.contains('.') => {
            let parts = host.as_ref().split_once('.');
            parts.is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain))
        }
        _ => name.eq_ignore_ascii_case(&host.to_str()),
    }
}

/// Returns whether a client more lenient than dblock might accept `name` for `host`, such as
/// `*.test` for `a.test`.
pub(super) fn loosely_matches_host(name: &str, host: &ServerName<'_>) -> bool {
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    let host = host.to_str().to_ascii_lowercase();
    match name.strip_prefix("*.") {
        Some(domain) => host.split_once('.').is_some_and(|(_, rest)| rest == domain),
        None => name == host,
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
            ("db.a.test.", "db.a.test", true),
            ("*.test.", "a.test", false),
            ("*.a.test", "x.db.a.test", false),
            ("*.a.test", "a.test", false),
            ("*.test", "a.test", false),
            ("*.0.0.1", "127.0.0.1", false),
            ("db\0.a.test", "db", false),
        ] {
            let server = ServerName::try_from(host).expect("a name");
            assert_eq!(matches_host(name, &server), expected, "{name}, {host}");
        }
    }
}
