//! How MariaDB 11.4 and later authenticate a self-signed certificate: the last packet of the login
//! contains a hash of the certificate and of the server's stored form of the password. Pure.

use curve25519_dalek::EdwardsPoint;
use mysql_common::packets::AuthPlugin;
use ring::digest::{Algorithm, SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, SHA512, digest};

/// Returns whether a server of this version sends the proof. The driver's parser of versions
/// would link a regex engine, whose tables every run would have to relocate.
pub(super) fn is_offered(version: &str) -> bool {
    let own = version.strip_prefix("5.5.5-").unwrap_or(version);
    let numbers = own.split('.').map_while(|part| part.parse::<u8>().ok());
    version.contains("MariaDB") && numbers.ge([11, 4])
}

/// Returns the text with which the real server ends the login, if the plugin has one.
pub(super) fn expected_proof(
    plugin: &AuthPlugin<'_>,
    password: &str,
    challenge: &[u8],
    certificate: &[u8],
) -> Option<String> {
    let stored = match plugin {
        AuthPlugin::MysqlNativePassword => hash(&SHA1, &hash(&SHA1, password.as_bytes())),
        AuthPlugin::Ed25519 => {
            let secret = *hash(&SHA512, password.as_bytes()).first_chunk()?;
            EdwardsPoint::mul_base_clamped(secret).compress().0.to_vec()
        }
        _ => return None,
    };

    let fingerprint = hash(&SHA256, certificate);
    let proof = hash(&SHA256, &[&stored, challenge, &fingerprint].concat());
    let digits: String = proof.iter().map(|byte| format!("{byte:02X}")).collect();
    Some(format!("\x01{digits}"))
}

fn hash(algorithm: &'static Algorithm, bytes: &[u8]) -> Vec<u8> {
    digest(algorithm, bytes).as_ref().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mariadb_offers_the_proof_from_11_4_on() {
        for version in [
            "11.4.0-MariaDB",
            "5.5.5-11.10.2-MariaDB-log",
            "12.0.1-MariaDB",
        ] {
            assert!(is_offered(version), "{version}");
        }
        for version in [
            "11.3.9-MariaDB",
            "5.5.5-10.11.6-MariaDB",
            "26.7.0",
            "१२.0.1-MariaDB",
        ] {
            assert!(!is_offered(version), "{version}");
        }
    }
}
