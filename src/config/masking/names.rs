//! Which names and options stand for a secret. Pure.

/// What a masker knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rules {
    /// For all that is stored or shown.
    Current,
    /// For the checksums that identify a job. Hosts of all versions compare these, so the rules
    /// stay those of version 0.2.1.
    ForJobIds,
}

/// The endings of the names that [`Rules::ForJobIds`] knows: without separators, and as written.
/// These two lists must not change.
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
const LITERAL_ENDINGS: [&str; 4] = ["_pwd", "_pass", "-pass", "cli_auth"];

/// The other endings of secret names, without separators.
const ENDINGS: [&str; 4] = ["pass", "pwd", "pw", "bearer"];

/// The endings of names that as often stand for a file, an id or a method. Those of variables,
/// parameters and headers count as secret. For an option it takes more: see [`is_secret_option`].
const DOUBTFUL_ENDINGS: [&str; 5] = ["key", "auth", "cookie", "credential", "credentials"];

/// The kinds of key that are secret as options, too.
const SECRET_KEYS: &str = "access account admin app application auth client cron encryption \
    integration licence license master storage subscription";

/// The endings of names that only look like those above.
const HARMLESS_ENDINGS: &str = "bypass compass overpass monkey turkey hotkey \
    sslkey tlskey sshkey gpgkey hostkey publickey pubkey lockkey sortkey primarykey foreignkey \
    uniquekey partitionkey shardkey cachekey objectkey groupkey projectkey configkey queuekey \
    idempotencykey";

/// The names that are secret only in the query of a URL.
const IN_QUERY: [&str; 4] = ["key", "sig", "signature", "x-amz-signature"];

/// The beginnings of options that take no value.
const SWITCHES: [&str; 5] = ["--no-", "--ask-", "--skip-", "--use-", "--with-"];

/// The endings of the files that hold keys and cookies.
const FILE_ENDINGS: [&str; 7] = [".pem", ".key", ".json", ".txt", ".p12", ".pub", ".asc"];

/// The beginnings of programs' names, and their short options that take a password. Job ids
/// depend on this list, so it must not change.
const SHORT_OPTIONS: [(&str, &str); 7] = [
    ("mysql", "-p"),
    ("maria", "-p"),
    ("mydumper", "-p"),
    ("mongo", "-p"),
    ("sshpass", "-p"),
    ("redis-cli", "-a"),
    ("valkey-cli", "-a"),
];

/// How a program takes a password without naming it.
#[derive(Clone, Copy)]
pub(super) enum Convention {
    /// As the value of this option.
    Option(&'static str),
    /// As the word after this option, which is also the beginning of others.
    Separate(&'static str),
    /// In the value of this option or of `--user`, after the user and this character.
    Login(&'static str, char),
    /// In an argument of the form `USER/PASSWORD@SERVICE`.
    Oracle,
}

/// The whole names of more programs, and their conventions.
const CONVENTIONS: [(&str, Convention); 8] = [
    (
        "bcp ipmitool mosquitto_pub mosquitto_sub sqlcmd unzip zip",
        Convention::Option("-P"),
    ),
    (
        "7z 7za innobackupex myloader ncftpget ncftpput rar unrar xtrabackup",
        Convention::Option("-p"),
    ),
    (
        "ldapadd ldapdelete ldapmodify ldapsearch",
        Convention::Option("-w"),
    ),
    ("openssl", Convention::Separate("-k")),
    ("curl", Convention::Login("-u", ':')),
    ("lftp", Convention::Login("-u", ',')),
    ("smbclient", Convention::Login("-U", '%')),
    ("expdp impdp rman sqlldr sqlplus", Convention::Oracle),
];

impl Rules {
    /// Returns whether a word is an option, and not a password that begins with a dash.
    pub(super) fn is_option(self, word: &str) -> bool {
        let name = word.split('=').next().unwrap_or_default();
        word.starts_with('-') && (self == Self::ForJobIds || name.chars().all(is_name_char))
    }

    /// Returns whether an option, variable or header of this name makes its value a secret.
    pub(super) fn is_secret(self, name: &str, value: &str) -> bool {
        let name = name.to_ascii_lowercase();
        let is_switch = |prefixes: &[&str]| prefixes.iter().any(|it| name.starts_with(it));
        if !name.chars().all(is_name_char) || is_switch(&SWITCHES[..2]) {
            return false;
        }
        let joined = name.replace(['-', '_'], "");
        if JOINED_ENDINGS.iter().any(|end| joined.ends_with(end))
            || LITERAL_ENDINGS.iter().any(|end| name.ends_with(end))
        {
            return true;
        }
        let ends_in = |endings: &[&str]| endings.iter().any(|end| joined.ends_with(end));
        let is_suspect = ends_in(&ENDINGS)
            || (ends_in(&DOUBTFUL_ENDINGS) && !name.starts_with('-'))
            || is_secret_option(&joined, value);
        let is_harmless = || {
            joined == "key"
                || is_switch(&SWITCHES)
                || is_file(value)
                || HARMLESS_ENDINGS.split(' ').any(|end| joined.ends_with(end))
        };
        self == Self::Current && is_suspect && !is_harmless()
    }
}

/// Returns whether the kind of key, or the form of the value, shows that an option with a doubtful
/// ending takes a secret.
fn is_secret_option(joined_name: &str, value: &str) -> bool {
    if let Some(kind) = joined_name.strip_suffix("key") {
        return SECRET_KEYS.split(' ').any(|secret| kind.ends_with(secret));
    }
    let is_login_or_cookie = value.contains([':', '=']) && !value.contains("://");
    is_login_or_cookie
        && DOUBTFUL_ENDINGS
            .iter()
            .any(|end| joined_name.ends_with(end))
}

/// Returns whether a parameter in the query of a URL is a secret.
pub(super) fn is_secret_in_query(name: &str, value: &str) -> bool {
    IN_QUERY.iter().any(|it| name.eq_ignore_ascii_case(it)) || Rules::Current.is_secret(name, value)
}

pub(super) fn is_name_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_.".contains(letter)
}

/// Returns whether a value is the name of a file. A key in Base64 may begin with a slash too.
fn is_file(value: &str) -> bool {
    let starts_like_path = ["/", "./", "../", "~/"]
        .iter()
        .any(|it| value.starts_with(it));
    (starts_like_path && !value.contains(['+', '=']))
        || FILE_ENDINGS.iter().any(|end| value.ends_with(end))
}

/// Returns the short option with which a program takes a password, by the rules for job ids.
pub(super) fn short_option(program: &str) -> Option<&'static str> {
    let mut options = SHORT_OPTIONS.into_iter();
    let (_, option) = options.find(|(beginning, _)| program.starts_with(beginning))?;
    Some(option)
}

/// Returns the convention of the program that a word names. A path counts only if it is in a
/// directory for programs.
pub(super) fn convention(word: &str) -> Option<Convention> {
    let program = word.rsplit("bin/").next()?;
    let mut all = CONVENTIONS.into_iter();
    let (_, found) = all.find(|(programs, _)| programs.split(' ').any(|it| it == program))?;
    Some(found)
}
