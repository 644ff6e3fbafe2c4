//! Which names and options stand for a secret. Pure.

/// What a masker knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Rules {
    /// For all that is stored or shown.
    #[default]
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

/// The other endings of secret names, without separators. Each may also name a file.
const ENDINGS: [&str; 8] = [
    "pass",
    "pwd",
    "pw",
    "key",
    "auth",
    "cookie",
    "credential",
    "credentials",
];

/// The endings of names that only look like those above.
const HARMLESS_ENDINGS: &str = "bypass compass overpass monkey turkey hotkey \
    sslkey tlskey sshkey gpgkey hostkey publickey pubkey encryptkey signkey \
    lockkey sortkey primarykey foreignkey uniquekey partitionkey shardkey cachekey objectkey \
    groupkey projectkey configkey idempotencykey";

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
    ("openssl", Convention::Option("-k")),
    ("curl", Convention::Login("-u", ':')),
    ("lftp", Convention::Login("-u", ',')),
    ("smbclient", Convention::Login("-U", '%')),
    ("expdp impdp rman sqlldr sqlplus", Convention::Oracle),
];

impl Rules {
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
        let is_harmless = || {
            joined == "key"
                || is_switch(&SWITCHES)
                || is_file(value)
                || HARMLESS_ENDINGS.split(' ').any(|end| joined.ends_with(end))
        };
        self == Self::Current && ENDINGS.iter().any(|end| joined.ends_with(end)) && !is_harmless()
    }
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

pub(super) fn convention(program: &str) -> Option<Convention> {
    let mut all = CONVENTIONS.into_iter();
    let (_, found) = all.find(|(programs, _)| programs.split(' ').any(|it| it == program))?;
    Some(found)
}
