//! The server's RSA key, which protects the password on a connection without TLS.

use std::sync::Arc;

use mysql_common::crypto::rsa::{GetRandom, Pkcs1OaepPadding, PublicKey};
use mysql_common::num_bigint::BigUint;
use rustls::pki_types::SubjectPublicKeyInfoDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};
use x509_parser::public_key::{PublicKey as ParsedKey, RSAPublicKey};

use crate::problem::problem;
use crate::store::net::Peer;
use crate::store::tls::KeyFile;
use crate::store::{Field, Fields, UrlError};

/// The key that may encrypt the password.
#[derive(Clone, Debug)]
pub(super) enum ServerKey {
    /// None. The password is sent only over TLS or a Unix socket.
    None,
    /// The key that the server sends, but only if it is on this host, with no network in between.
    RequestedOnLoopback,
    /// The key that the server sends, unverified.
    Requested,
    /// The key in `server-public-key-path`.
    Known(Arc<PublicKey>),
}

impl ServerKey {
    pub(super) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let field = Field::ServerPublicKeyPath;
        if let Some(file) = KeyFile::new(fields, field)? {
            let Some(key) = parse(&file.text) else {
                let why = problem!(
                    "{} is not a public key in PEM format",
                    "use a copy of the server's public_key.pem",
                    file.path.display()
                );
                return Err(fields.invalid_value(field, why));
            };
            return Ok(Self::Known(Arc::new(key)));
        }

        let field = Field::GetServerPublicKey;
        Ok(match (fields.get(field), fields.is_on(field)?) {
            (None, _) => Self::RequestedOnLoopback,
            (Some(_), true) => Self::Requested,
            (Some(_), false) => Self::None,
        })
    }

    /// Returns whether the key that this peer sends is trusted.
    pub(super) fn may_request(&self, peer: &Peer) -> bool {
        match self {
            Self::Requested => true,
            Self::RequestedOnLoopback => peer.is_local(),
            Self::None | Self::Known(_) => false,
        }
    }
}

/// Parses a key in PEM format. The driver's own function panics on invalid input.
pub(super) fn parse(pem: &[u8]) -> Option<PublicKey> {
    let der = SubjectPublicKeyInfoDer::from_pem_slice(pem).ok()?;
    let (_, info) = SubjectPublicKeyInfo::from_der(&der).ok()?;
    let Ok(ParsedKey::RSA(RSAPublicKey { modulus, exponent })) = info.parsed() else {
        return None;
    };

    // Larger numbers would take minutes.
    if modulus.len() > 2049 || exponent.len() > 8 {
        return None;
    }
    Some(PublicKey::new(
        BigUint::from_bytes_be(modulus),
        BigUint::from_bytes_be(exponent),
    ))
}

/// Encrypts a password for `caching_sha2_password`. Returns `None` if it is too long
/// for the key.
pub(super) fn encrypt(password: &str, challenge: &[u8], key: &PublicKey) -> Option<Vec<u8>> {
    let masked: Vec<u8> = password
        .bytes()
        .chain([0])
        .zip(challenge.iter().cycle())
        .map(|(byte, mask)| byte ^ mask)
        .collect();

    // The padding takes two hashes and two bytes (RFC 8017, 7.1.1).
    if masked.len() + 42 > key.num_octets() {
        return None;
    }
    Some(key.encrypt_block(&masked, Pkcs1OaepPadding::new(GetRandom)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_only_this_host_is_asked_for_its_key() {
        let default = ServerKey::new(&Fields::default()).expect("no settings");
        for (address, is_local) in [
            ("127.0.0.1:1", true),
            ("[::1]:1", true),
            ("192.0.2.1:1", false),
        ] {
            let peer = Peer::Address("localhost".into(), address.parse().expect("an address"));
            assert_eq!(default.may_request(&peer), is_local, "{address}");
            assert!(ServerKey::Requested.may_request(&peer));
            assert!(!ServerKey::None.may_request(&peer));
        }
    }

    const KEY: &str = "-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAxSKOcxiet8lLMn8ImyUE
bGGKob5EdRz/4wdiw12ED0GfKKTKhVnodFCfm1mdy7bKOX5QxL9skrvYodpW43eR
R5bfOzIgy1qIB8RYb6qOXRBw1oA4snBDqtUjDv/lbHLJN+IbzM4oU+e3Lt9rXyLX
VY289ewONPweXHqSCnTL91w+wkU1peIFV2QhZ+upUCdCtwOn5hnJPNgxtbklFoya
C8W3Z7Xx7He2QDJsEWAqX197efw0L6j8X8Tyd8Uwb7zUB1tfMGhHfm9EwejPAtzx
4GztQNtNMtGS2oGZLQBLV9hib4dDL92iiZeckg2LAf4GsJofLLR8mcHCRoqVbQJ1
YQIDAQAB
-----END PUBLIC KEY-----
";

    #[test]
    fn a_key_is_read_as_the_driver_reads_it() {
        // MySQL's own file ends with a zero byte.
        let key = parse(format!("{KEY}\0").as_bytes()).expect("a key");
        let theirs = PublicKey::from_pem(KEY);
        assert_eq!(key.modulus(), theirs.modulus());
        assert_eq!(key.exponent(), theirs.exponent());
        let encrypted = encrypt("p", &[7; 20], &key).expect("it fits");
        assert_eq!(encrypted.len(), 256);
        assert_eq!(encrypt(&"p".repeat(214), &[7; 20], &key), None);
    }

    #[test]
    fn rejects_non_rsa_keys() {
        let other = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .expect("a key")
            .public_key_pem();
        let short = KEY.replace("YQIDAQAB\n", "");
        for text in ["", "x", &other, &short, &KEY.replace("MIIB", "MIIA")] {
            assert!(parse(text.as_bytes()).is_none(), "{text}");
        }
    }
}
