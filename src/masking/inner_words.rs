//! Recognizes the names of secrets in which the keyword is not the last word, such as
//! `SECRET_KEY_BASE`. Pure.

use super::names::{self, JOINED_ENDINGS, SECRET_KEYS, Value, is_among, is_name_char};

/// The words that only tell one copy or form of a thing from another, as in `STRIPE_KEY_LIVE`.
const VARIANTS: &str = "b base current data dev development header hex live new old phrase plain \
    previous prod production raw ro rw sandbox stage staging str string test v value word";

/// The words that make a name stand for a fact about a secret, as in `TOKEN_URL`.
const FACTS: &str = "account accounts age alg algo algorithm arn attempts audience backend budget \
    bytes cache chars check cmd column command count days delay dir directory disabled duration \
    enabled encoding endpoint engine env expiration expire expires expiry fd field file filename \
    files fingerprint folder format helper hours id ids interval issuer label length len \
    lifetime limit list location manager max method min minutes mode mount name names namespace \
    output path paths plugin policy port prefix prompt provider ref region required reset retries \
    rotation scheme scope scopes seconds size stdin storage store strategy suffix table \
    threshold time timeout ttl type types uri url usage username validity var variable version";

/// The first words of options that take no secret, as in `--show-secret-values`.
const VERBS: &str = "allow ask disable enable hide ignore no print require show skip use with";

/// The words after which `pass` is no password.
const KINDS_OF_PASS: &str = "fastcgi first multi one second single two";

const SWITCH_VALUES: &str = "false no none off on true yes";

/// Returns whether a word within a name makes its value a secret.
pub(super) fn is_secret(name: &str, value: Value<'_>) -> bool {
    // Java's `-Dapi.key.live=` sets a variable.
    let name = name.strip_prefix("-D").unwrap_or(name);
    if !name.chars().all(is_name_char) || is_plain_setting(value.text) {
        return false;
    }

    let words = split_into_words(name);
    let is_option = name.starts_with('-');
    if is_option && words.first().is_some_and(|first| is_among(VERBS, first)) {
        return false;
    }

    has_secret_word(&words, value.text) || is_secret_name_with_suffix(&words, is_option, value)
}

fn has_secret_word(words: &[String], value: &str) -> bool {
    let Some(at) = (0..words.len()).rfind(|&at| ends_in_secret_word(&words[..=at])) else {
        return false;
    };
    match &words[at..] {
        // The end of a name has rules of its own.
        [_] => false,
        // A `secret_id` is a password in Vault, but only the name of a secret in AWS.
        [secret, id] if secret == "secret" && id == "id" => begins_like_uuid(value),
        _ => !words[at + 1..].iter().any(|word| is_among(FACTS, word)),
    }
}

fn ends_in_secret_word(words: &[String]) -> bool {
    match words {
        [.., kind, last] if last == "key" => {
            is_among("api private secret", kind) || is_among(SECRET_KEYS, kind)
        }
        // As a first word, `pass` is a verb.
        [.., kind, last] if is_among("pass pw pwd", last) => !is_among(KINDS_OF_PASS, kind),
        [.., last] => JOINED_ENDINGS.iter().any(|end| last.ends_with(end)),
        [] => false,
    }
}

/// Returns whether a name is that of a secret, followed by nothing but [`VARIANTS`] and numbers.
fn is_secret_name_with_suffix(words: &[String], is_option: bool, value: Value<'_>) -> bool {
    let variants = words
        .iter()
        .rev()
        .take_while(|word| is_number(word) || is_among(VARIANTS, word))
        .count();
    if variants == 0 {
        return false;
    }

    let dashes = if is_option { "--" } else { "" };
    let base = words[..words.len() - variants].join("-");
    names::has_secret_ending(&format!("{dashes}{base}"), value)
}

/// Returns whether a value is a switch, a small number or a file.
fn is_plain_setting(value: &str) -> bool {
    let is_switch = SWITCH_VALUES
        .split(' ')
        .any(|switch| value.eq_ignore_ascii_case(switch));
    let is_small_number = value.len() <= 3 && is_number(value);
    // A key in Base64 may begin with a slash, but soon has a capital.
    let has_early_capital = value.bytes().take(12).any(|byte| byte.is_ascii_uppercase());

    is_switch || is_small_number || (names::is_file(value) && !has_early_capital)
}

fn is_number(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_digit())
}

fn begins_like_uuid(value: &str) -> bool {
    value
        .get(..16)
        .is_some_and(|start| start.chars().all(|c| c.is_ascii_hexdigit() || c == '-'))
}

/// Splits a name such as `db.password2` or `APIKeyLive` into words in lower case.
fn split_into_words(name: &str) -> Vec<String> {
    let mut words = Vec::new();
    for part in name.split(['-', '_', '.']) {
        let mut start = 0;
        for end in 1..=part.len() {
            if end == part.len() || begins_word(part.as_bytes(), end) {
                words.push(part[start..end].to_ascii_lowercase());
                start = end;
            }
        }
    }
    words
}

fn begins_word(letters: &[u8], at: usize) -> bool {
    let before = letters[at - 1];
    let byte = letters[at];
    let precedes_lowercase = letters.get(at + 1).is_some_and(u8::is_ascii_lowercase);
    let is_hump = before.is_ascii_lowercase() || precedes_lowercase;
    (byte.is_ascii_uppercase() && is_hump) || before.is_ascii_digit() != byte.is_ascii_digit()
}
