//! Which names and options stand for a secret. Pure.
//!
//! The keys of `dblock crontab` depend on every list here: a new rule must not apply to
//! `Rules::FrozenForKeys`.

pub(super) use crate::system::shell::is_among;
use crate::url::AFTER_SCHEME;

/// The endings that make a name secret whatever its value is: without separators, and as written.
pub(super) const JOINED_ENDINGS: [&str; 9] = [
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
const LITERAL_ENDINGS: [&str; 4] = ["_pwd", "_pass", "-pass", "cli_auth"];

/// The other endings of secret names, without separators.
const ENDINGS: [&str; 4] = ["pass", "pwd", "pw", "bearer"];

/// The endings of names that as often stand for a file, an id or a method. Those of variables,
/// parameters and headers count as secret. For an option it takes more: see [`is_secret_option`].
const DOUBTFUL_ENDINGS: [&str; 5] = ["key", "auth", "cookie", "credential", "credentials"];

/// The kinds of key that are secret as options, too.
pub(super) const SECRET_KEYS: &str = "access account admin app application auth client cron encryption \
    integration licence license master storage subscription";

/// The endings of names that only look like those above.
const HARMLESS_ENDINGS: &str = "bypass compass overpass monkey turkey hotkey \
    sslkey tlskey sshkey gpgkey hostkey publickey pubkey lockkey sortkey primarykey foreignkey \
    uniquekey partitionkey shardkey cachekey objectkey groupkey projectkey configkey queuekey \
    idempotencykey";

/// Every word that indicates a secret contains one of these stems.
const STEMS: [&str; 9] = [
    "pass",
    "pw",
    "secret",
    "token",
    "key",
    "auth",
    "cookie",
    "credential",
    "bearer",
];

/// The names that are secret only in the query of a URL.
const IN_QUERY: [&str; 4] = ["key", "sig", "signature", "x-amz-signature"];

/// The beginnings of options that take no value.
const SWITCHES: [&str; 5] = ["--no-", "--ask-", "--skip-", "--use-", "--with-"];

/// The endings of the files that hold keys and cookies.
const FILE_ENDINGS: [&str; 7] = [".pem", ".key", ".json", ".txt", ".p12", ".pub", ".asc"];

/// How a program takes a password without naming it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Convention {
    /// As the value of this option.
    Single(&'static str),
    /// Like `Single`, but other short options may precede the option in one word, as in `zip -rP`.
    Combinable(&'static str),
    /// In the same word as this option. To MySQL's clients, the word after a bare `-p` is the database.
    Attached(&'static str),
    /// Only as the word after this option, because other options begin the same way: `-k` and
    /// `-key`.
    Separate(&'static str),
    /// In the value of this option or of `--user`, after the user and this character.
    Login(&'static str, char),
    /// In an argument of the form `USER/PASSWORD@SERVICE`.
    Oracle,
}

/// The beginnings of the names of programs, and their conventions.
const FAMILIES: [(&str, Convention); 4] = [
    ("mysql maria", Convention::Attached("-p")),
    ("mydumper mongo sshpass", Convention::Single("-p")),
    ("redis-cli valkey-cli", Convention::Single("-a")),
    ("curl", Convention::Login("-u", ':')),
];

/// The whole names of more programs, and their conventions.
const PROGRAMS: [(&str, Convention); 7] = [
    (
        "bcp ipmitool mosquitto_pub mosquitto_sub sqlcmd unzip zip",
        Convention::Combinable("-P"),
    ),
    (
        "7z 7za innobackupex myloader ncftpget ncftpput rar unrar xtrabackup",
        Convention::Combinable("-p"),
    ),
    (
        "ldapadd ldapdelete ldapmodify ldapsearch",
        Convention::Combinable("-w"),
    ),
    ("openssl", Convention::Separate("-k")),
    ("lftp", Convention::Login("-u", ',')),
    ("smbclient", Convention::Login("-U", '%')),
    ("expdp impdp rman sqlldr sqlplus", Convention::Oracle),
];

/// The value that a name is given.
#[derive(Clone, Copy)]
pub(super) struct Value<'a> {
    pub text: &'a str,
    /// Whether the text contains `://`. This is stored, because values may overlap and searching
    /// each would be too slow.
    pub has_url: bool,
}

impl<'a> Value<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let has_url = text.contains(AFTER_SCHEME);
        Self { text, has_url }
    }
}

/// Returns whether a name contains one of the `STEMS`. This quick test rules out most names.
pub(super) fn has_secret_stem(name: &str) -> bool {
    let mut joined = name.to_ascii_lowercase();
    joined.retain(|c| c != '-' && c != '_');
    joined.len() > 1 && STEMS.iter().any(|stem| joined.contains(stem))
}

/// Returns whether the end of a name makes its value a secret.
pub(super) fn has_secret_ending(name: &str, value: Value<'_>) -> bool {
    if has_certainly_secret_ending(name) {
        return true;
    }

    // Java's `-Dapi.key=` sets a variable.
    let name = name.strip_prefix("-D").unwrap_or(name).to_ascii_lowercase();
    let joined = name.replace(['-', '_'], "");
    let is_suspect = ends_with_any(&joined, &ENDINGS)
        || (ends_with_any(&joined, &DOUBTFUL_ENDINGS) && !name.starts_with('-'))
        || is_secret_option(&joined, value);
    if !name.chars().all(is_name_char) || !is_suspect {
        return false;
    }

    let is_harmless = joined == "key"
        || SWITCHES.iter().any(|switch| name.starts_with(switch))
        || is_file(value.text)
        || HARMLESS_ENDINGS.split(' ').any(|end| joined.ends_with(end));
    !is_harmless
}

/// Returns whether a name is that of a secret, whatever its value is.
fn has_certainly_secret_ending(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let joined = name.replace(['-', '_'], "");

    let is_name = name.chars().all(is_name_char);
    let is_switch = name.starts_with("--no-") || name.starts_with("--ask-");
    let has_ending =
        ends_with_any(&joined, &JOINED_ENDINGS) || ends_with_any(&name, &LITERAL_ENDINGS);
    is_name && has_ending && !is_switch
}

/// Returns whether the kind of key, or the form of the value, shows that an option with a doubtful
/// ending takes a secret.
fn is_secret_option(joined_name: &str, value: Value<'_>) -> bool {
    if let Some(kind) = joined_name.strip_suffix("key") {
        return SECRET_KEYS.split(' ').any(|secret| kind.ends_with(secret));
    }

    let is_login_or_cookie = value.text.contains([':', '=']) && !value.has_url;
    is_login_or_cookie && ends_with_any(joined_name, &DOUBTFUL_ENDINGS)
}

fn ends_with_any(text: &str, endings: &[&str]) -> bool {
    endings.iter().any(|end| text.ends_with(end))
}

/// Returns whether a name is that of a secret in the query of a URL, although it is none elsewhere.
pub(super) fn is_secret_in_query(name: &str) -> bool {
    IN_QUERY
        .iter()
        .any(|known| name.eq_ignore_ascii_case(known))
}

pub(super) fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_.".contains(c)
}

/// Returns whether a value is the name of a file. A key in Base64 may begin with a slash too.
pub(super) fn is_file(value: &str) -> bool {
    let starts_like_path = ["/", "./", "../", "~/"]
        .iter()
        .any(|prefix| value.starts_with(prefix));
    (starts_like_path && !value.contains(['+', '='])) || ends_with_any(value, &FILE_ENDINGS)
}

/// Returns the convention of the program that a word names. `is_program` says that the word is in
/// command position, and so is not a directory.
pub(super) fn password_convention(word: &str, is_program: bool) -> Option<Convention> {
    if word.contains(['=', ' ']) {
        return None;
    }
    let (directory, name) = word.rsplit_once('/').unwrap_or(("bin", word));
    // A fast path for commands with very many words: no known program has such a name.
    if name.len() < 2 || name.starts_with('-') {
        return None;
    }

    for (prefixes, convention) in FAMILIES {
        if prefixes.split(' ').any(|prefix| name.starts_with(prefix)) {
            return Some(convention);
        }
    }

    let (_, convention) = PROGRAMS
        .into_iter()
        .find(|(names, _)| is_among(names, name))?;
    // `/srv/zip` is a directory. Oracle's clients are installed anywhere.
    let is_installed = is_program || directory.ends_with("bin");
    (is_installed || convention == Convention::Oracle).then_some(convention)
}
