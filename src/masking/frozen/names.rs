//! Which names stand for a secret. Frozen.

/// The endings of secret names, without separators.
const JOINED_ENDINGS: [&str; 9] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "apikey",
    "secretkey",
    "secretaccesskey",
    "authorization",
];

/// More endings, as they are written.
const LITERAL_ENDINGS: [&str; 4] = ["_pwd", "_pass", "-pass", "cli_auth"];

/// Returns whether an option, variable or header of this name makes its value a secret.
pub(super) fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let joined = name.replace(['-', '_'], "");
    let is_name = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    let is_switch = name.starts_with("--no-") || name.starts_with("--ask-");
    let has_ending = JOINED_ENDINGS.iter().any(|end| joined.ends_with(end))
        || LITERAL_ENDINGS.iter().any(|end| name.ends_with(end));
    is_name && has_ending && !is_switch
}
