//! How MariaDB 11.4 and later vouch for a self-signed certificate: the end of the login has a
//! hash of it and of what the server stores of the password. Pure.

use curve25519_dalek::EdwardsPoint;
use mysql_common::packets::{AuthPlugin, HandshakePacket};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, SHA512, digest};

pub(super) fn is_offered(greeting: &HandshakePacket<'_>) -> bool {
    let name = greeting.server_version_str();
    // The library panics on digits of other scripts.
    name.contains("MariaDB") && name.is_ascii() && {
        let version = greeting.maria_db_server_version_parsed();
        version.max(greeting.server_version_parsed()) >= Some((11, 4, 0))
    }
}

/// Returns the text with which the real server ends the login, if the plugin has one.
pub(super) fn expected(
    plugin: &AuthPlugin<'_>,
    password: &str,
    challenge: &[u8],
    certificate: &[u8],
) -> Option<String> {
    let hash = |kind, bytes: &[u8]| digest(kind, bytes).as_ref().to_vec();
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
