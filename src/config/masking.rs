//! Hides the secrets in a job's command, before it is stored and again when it is shown. Pure.
//!
//! It knows the usual forms, not every program's: see SECURITY.md.

mod embedded;
mod logins;
mod names;
mod script;

use self::logins::without_logins;
use self::names::{Convention, Rules};
use self::script::{Expansion, Word};
use crate::system::shell;

pub(super) use embedded::{Syntax, secrets};
pub(super) use logins::{is_url, password_after};

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 4;

/// Masks the words of a command, one after another.
#[derive(Default)]
pub(super) struct Masker {
    /// The name of the last program that has a short option for passwords.
    program: String,
    /// The convention of the last program that has one.
    convention: Option<Convention>,
    previous: String,
    context: Context,
}

/// Where a text stands.
#[derive(Clone, Copy, Default)]
struct Context {
    rules: Rules,
    /// How many scripts enclose it.
    depth: u8,
    expansion: Expansion,
}

impl Context {
    /// Returns the context of a script that stands in this one.
    fn of_script(self, expansion: Expansion) -> Self {
        Self {
            depth: self.depth + 1,
            expansion,
            ..self
        }
    }

    /// Returns whether a value is a variable that a shell has yet to expand, and so no secret.
    fn is_variable(self, value: &str) -> bool {
        match self.rules {
            Rules::Current => self.expansion.replaces(value),
            Rules::ForJobIds => self.depth > 0 && value.trim_matches('"').starts_with('$'),
        }
    }

    fn without_embedded(self, text: &str, syntax: Syntax) -> String {
        match self.rules {
            Rules::Current => {
                let text = embedded::mask_token_logins(text);
                embedded::mask(&without_logins(&text), syntax, self.expansion)
            }
            Rules::ForJobIds => without_logins(text),
        }
    }
}

impl Masker {
    /// Returns the masker whose result identifies a job. That result must never be stored or shown.
    pub(super) fn for_job_ids() -> Self {
        Self::new(Context {
            rules: Rules::ForJobIds,
            ..Context::default()
        })
    }

    fn new(context: Context) -> Self {
        Self {
            context,
            ..Self::default()
        }
    }

    pub(super) fn mask(&mut self, word: &str) -> String {
        self.mask_in(word, self.context)
    }

    /// Masks a word as it is written in a script, with its quotes.
    fn mask_quoted(&mut self, written: &str) -> String {
        let word = Word::read(written);
        let mut context = self.context;
        if word.prevents_expansion {
            context.expansion = Expansion::Never;
        }
        if word.has_nested_quotes && context.rules == Rules::Current {
            let masked = self.mask_in(&word.value, context);
            return match masked.strip_suffix("***") {
                _ if masked == word.value => written.to_owned(),
                Some(name) if name.is_empty() || shell::quote(name) == name => masked,
                _ => shell::quote(&masked),
            };
        }
        match written.as_bytes() {
            [quote @ (b'\'' | b'"'), .., last] if quote == last => {
                let masked = self.mask_in(&written[1..written.len() - 1], context);
                [&written[..1], &masked, &written[..1]].concat()
            }
            _ => self.mask_in(written, context),
        }
    }

    fn mask_in(&mut self, word: &str, context: Context) -> String {
        let shown = self.masked(word, context);
        self.remember(word);
        shown
    }

    fn masked(&self, word: &str, context: Context) -> String {
        let may_descend = context.depth < DEPTH_MAX;
        let syntax = match context.depth {
            0 => Syntax::Word,
            _ => Syntax::WordInScript,
        };
        // As in `sh -c` and `bash -lc`.
        let is_script = self.previous.starts_with('-') && self.previous.ends_with('c');
        if is_script && may_descend {
            return mask_script(word, context.of_script(Expansion::Certain));
        }
        if let Some(start) = self.secret_start(word, context) {
            return format!("{}***", context.without_embedded(&word[..start], syntax));
        }
        if word.contains(char::is_whitespace) && may_descend {
            let expansion = context.expansion.max(Expansion::Possible);
            return mask_script(word, context.of_script(expansion));
        }
        context.without_embedded(word, syntax)
    }

    /// Notes what a word means for those that follow it.
    fn remember(&mut self, word: &str) {
        let name = word.rsplit('/').next().unwrap_or_default();
        if !word.contains(['=', ' ']) {
            if names::short_option(name).is_some() || name.starts_with("curl") {
                name.clone_into(&mut self.program);
            }
            self.convention = names::convention(word).or(self.convention);
        }
        word.clone_into(&mut self.previous);
    }

    /// Returns the offset from which a word is secret.
    fn secret_start(&self, word: &str, context: Context) -> Option<usize> {
        let by_convention = match context.rules {
            Rules::Current => self.start_by_convention(word),
            Rules::ForJobIds => None,
        };
        let starts = [self.start_by_name(word), by_convention].into_iter();
        starts
            .flatten()
            .filter(|&start| start < word.len() && !context.is_variable(&word[start..]))
            .min()
    }

    fn start_by_name(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let short = names::short_option(&self.program);
        let follows_long_option =
            previous.starts_with("--") && self.context.rules.is_secret(previous, word);
        let follows_option = follows_long_option || short == Some(previous);
        // To MySQL's clients, the word after a bare `-p` is the database.
        let is_mysql = self.program.starts_with("mysql") || self.program.starts_with("maria");
        if follows_option && !is_mysql && !word.starts_with('-') {
            return Some(0);
        }
        if let Some(option) = short
            && word.starts_with(option)
        {
            return Some(option.len());
        }
        if self.program == "curl" && matches!(previous, "-u" | "--user") {
            return word.find(':').map(|at| at + 1);
        }
        self.value_start(word)
    }

    fn start_by_convention(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let has_one_dash = |word: &str| word.starts_with('-') && !word.starts_with("--");
        // OpenSSL names the source of a password here, and FFmpeg counts its passes.
        if matches!(previous, "-pass" | "-passin" | "-passout") && word.contains(':') {
            return word.starts_with("pass:").then_some("pass:".len());
        }
        // Programs in Go and Java have long options with one dash.
        let is_value = !word.starts_with('-') && word.len() > 1;
        if has_one_dash(previous) && is_value && self.context.rules.is_secret(previous, word) {
            return Some(0);
        }
        // Short options may be combined, as in `-sSu`.
        let follows = |option: &str| {
            has_one_dash(previous) && previous.len() <= 5 && previous.ends_with(&option[1..])
        };
        match self.convention? {
            Convention::Option(option) if follows(option) => Some(0),
            Convention::Option(option) => word.starts_with(option).then_some(option.len()),
            Convention::Separate(option) => (previous == option).then_some(0),
            Convention::Login(option, separator) => {
                let start = if follows(option) || previous.ends_with("-user") {
                    0
                } else if word.starts_with("--user=") {
                    "--user=".len()
                } else {
                    let at = word
                        .find(&option[1..])
                        .filter(|&at| has_one_dash(word) && at < 5)?;
                    at + 1
                };
                let (user, password) = word[start..].split_once(separator)?;
                // Without a password, the user is a token.
                Some(if password.is_empty() {
                    start
                } else {
                    start + user.len() + 1
                })
            }
            Convention::Oracle => {
                let login = word.strip_prefix("userid=").unwrap_or(word);
                let (user, _) = login.split('@').next()?.split_once('/')?;
                let is_user = user.starts_with(char::is_alphabetic) && !user.contains('=');
                is_user.then_some(word.len() - login.len() + user.len() + 1)
            }
        }
    }

    /// Returns the offset of the value in `NAME=VALUE` or `NAME: VALUE`, if the name is a secret's.
    fn value_start(&self, word: &str) -> Option<usize> {
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        let mut separators = word.match_indices(['=', ':']).take(2);
        let (at, separator) = separators.find(|&(at, _)| {
            let name = word[..at].rsplit('=').next().unwrap_or_default();
            self.context
                .rules
                .is_secret(name, word[at + 1..].trim_start())
        })?;
        let value = &word[at + 1..];
        // In `token:refresh` the colon joins two words. `Authorization` is always a header.
        let is_header =
            value.starts_with(' ') || word[..at].ends_with("ion") || self.previous == "-H";
        if separator == ":" && !is_header {
            return None;
        }
        Some(word.len() - value.trim_start().len())
    }
}

/// Hides the secrets in a line of text.
pub(crate) fn without_passwords(text: &str) -> String {
    mask_script(text, Context::default().of_script(Expansion::Certain))
}

/// Returns a stored command as it may be shown. The version that stored it may have known fewer
/// kinds of secret.
pub(crate) fn shown_command(stored: &str) -> String {
    let words = shell::words(stored);
    let mut masker = Masker::default();
    let masked = Vec::from_iter(words.iter().map(|word| masker.mask(word)));
    if masked == words {
        return stored.to_owned();
    }
    Vec::from_iter(masked.iter().map(|word| shell::quote(word))).join(" ")
}

/// Masks each word of a shell script, and keeps all else as it is.
fn mask_script(script: &str, context: Context) -> String {
    // Words with nested quotes come first, because a search of the whole script could not tell
    // where a secret in them ends.
    let script = match context.rules {
        Rules::Current => mask_words(script, context, |word| Word::read(word).has_nested_quotes),
        Rules::ForJobIds => script.to_owned(),
    };
    let script = context.without_embedded(&script, Syntax::Script);
    mask_words(&script, context, |_| true)
}

/// Masks the selected words of a script. The others only tell what the words after them mean.
fn mask_words(script: &str, context: Context, is_selected: fn(&str) -> bool) -> String {
    let mut rest = script;
    let mut shown = String::new();
    let mut masker = Masker::new(context);
    while let Some(first) = rest.chars().next() {
        let length = script::word_length(rest, context.rules).max(first.len_utf8());
        let (word, after) = rest.split_at(length);
        match word.as_bytes() {
            [b';' | b'|' | b'&' | b'\n'] => {
                masker = Masker::new(context);
                shown += word;
            }
            _ if script::is_separator(first) => shown += word,
            _ if is_selected(word) => shown += &masker.mask_quoted(word),
            _ => {
                masker.remember(word.trim_matches(['\'', '"']));
                shown += word;
            }
        }
        rest = after;
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(words: &[&str]) -> String {
        let mut masker = Masker::default();
        Vec::from_iter(words.iter().map(|word| masker.mask(word))).join("|")
    }

    #[test]
    fn usual_forms_of_passwords_are_masked() {
        for (command, stored) in [
            (
                "/bin/mysqldump|-uroot|-pX|db",
                "/bin/mysqldump|-uroot|-p***|db",
            ),
            ("docker|exec|c|mariadb|-pX", "docker|exec|c|mariadb|-p***"),
            (
                "a|--password=X Y|--api-key|X",
                "a|--password=***|--api-key|***",
            ),
            (
                "env|PGPASSWORD=X|MYSQL_PWD=X",
                "env|PGPASSWORD=***|MYSQL_PWD=***",
            ),
            ("a|--env=DB_PASS=X", "a|--env=DB_PASS=***"),
            ("a|-H|Authorization: Bearer X", "a|-H|Authorization: ***"),
            ("a|--header=X-Api-Key: X", "a|--header=X-Api-Key: ***"),
            ("curl|-u|me:X", "curl|-u|me:***"),
            ("redis-cli|-a|X|save", "redis-cli|-a|***|save"),
            ("a|--uri=pg://u:it's@h/d", "a|--uri=pg://u:***@h/d"),
            (
                "psql|host=h password=X port=1",
                "psql|host=h password=*** port=1",
            ),
            (
                "sh|-c|PGPASSWORD='X Y' a; mysql -pX",
                "sh|-c|PGPASSWORD=*** a; mysql -p***",
            ),
            (
                r#"sh|-c|ssh h "curl -H 'Authorization: X' u""#,
                r#"sh|-c|ssh h "curl -H 'Authorization: ***' u""#,
            ),
        ] {
            assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
        }
    }

    /// Commands with a secret `X`, and what is stored of them.
    const NEWER_FORMS: [(&str, &str); 26] = [
        (
            "curl|http://h/?a=1&token=X&b=2",
            "curl|http://h/?a=1&token=***&b=2",
        ),
        ("wget|h/cron.php?cron_key=X", "wget|h/cron.php?cron_key=***"),
        ("a|http://h/?key=X&Sig=X;X", "a|http://h/?key=***&Sig=***"),
        (
            "sh|-c|a 'h?key=X;X' h?pw=X\\&b; c",
            "sh|-c|a 'h?key=***' h?pw=***\\&b; c",
        ),
        ("curl|-d|a=1&user[pass]=X", "curl|-d|a=1&user[pass]=***"),
        (
            r#"a|{"api_key": "X X","b":1}"#,
            r#"a|{"api_key": "***","b":1}"#,
        ),
        (
            r#"sh|-c|a "{\"token\":\"X\"}""#,
            r#"sh|-c|a "{\"token\":\"***\"}""#,
        ),
        ("env|SSHPASS=X X|CF_Key=X", "env|SSHPASS=***|CF_Key=***"),
        ("env|STORAGE_KEY=/X+X==", "env|STORAGE_KEY=***"),
        (
            "a|--access-key|X|-token|XX",
            "a|--access-key|***|-token|***",
        ),
        ("a|-H|Cookie: id=X", "a|-H|Cookie: ***"),
        ("curl|-sSu|me:X|-ume:X", "curl|-sSu|me:***|-ume:***"),
        ("git|pull|https://X@h/a@b", "git|pull|https://***@h/a@b"),
        (
            "a|https://hooks.slack.com/services/X/X",
            "a|https://hooks.slack.com/***",
        ),
        ("a|-password|XX|-pw|XX", "a|-password|***|-pw|***"),
        ("zip|-rP|X|a.zip", "zip|-rP|***|a.zip"),
        ("curl|-sume:X|--user=X:", "curl|-sume:***|--user=***"),
        ("sqlplus|me/X@//db:1/a", "sqlplus|me/***"),
        (r"sh|-c|a h\?token\=X", r"sh|-c|a h\?token\=***"),
        ("a|h?a=1&amp;key=X'X", "a|h?a=1&amp;key=***"),
        ("lftp|-u|me,X|h", "lftp|-u|me,***|h"),
        ("smbclient|-Ume%X", "smbclient|-Ume%***"),
        ("zip|-P|X|a.zip", "zip|-P|***|a.zip"),
        ("openssl|enc|-pass|pass:X", "openssl|enc|-pass|pass:***"),
        ("sqlplus|-s|me/X@db|@a.sql", "sqlplus|-s|me/***|@a.sql"),
        ("mount|-o|user=me,pass=X", "mount|-o|user=me,pass=***"),
    ];

    #[test]
    fn secrets_in_urls_forms_and_more_programs_are_masked() {
        for (command, stored) in NEWER_FORMS {
            assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
        }
    }

    #[test]
    fn what_an_earlier_version_stored_is_masked_when_shown() {
        let quoted = |words: &str| Vec::from_iter(words.split('|').map(shell::quote)).join(" ");
        for (command, masked) in NEWER_FORMS {
            assert_eq!(shown_command(&quoted(command)), quoted(masked));
            assert_eq!(shown_command(&quoted(masked)), quoted(masked));
        }
        assert_eq!(shown_command("a 'h?token=X…"), "a 'h?token=***'");
        assert_eq!(shown_command("a 'b c…"), "a 'b c…");
    }

    #[test]
    fn job_ids_do_not_depend_on_the_newer_forms() {
        for (command, _) in NEWER_FORMS {
            let mut masker = Masker::for_job_ids();
            let words = Vec::from_iter(command.split('|').map(|word| masker.mask(word)));
            assert_eq!(words.join("|"), command);
        }
    }

    #[test]
    fn job_ids_take_any_leading_dollar_in_a_script_for_a_variable() {
        let script = "a --password '$ab c' && psql 'host=h password=$ab'";
        let mut masker = Masker::for_job_ids();
        let words = ["sh", "-c", script].map(|word| masker.mask(word));
        assert_eq!(words[2], script);
    }

    #[test]
    fn a_secret_is_masked_however_often_its_script_is_quoted() {
        let styles: [fn(&str) -> String; 3] = [
            shell::quote,
            |script| format!("'{}'", script.replace('\'', r#"'"'"'"#)),
            |script| {
                let escaped = script.replace('\\', r"\\").replace('"', "\\\"");
                format!("\"{}\"", escaped.replace('$', r"\$").replace('`', r"\`"))
            },
        ];
        for script in [
            "curl -H 'Authorization: Bearer hunter2' last",
            "curl -H \"X-Api-Key: hunter2\" last",
            "wget --header='Authorization: Bearer hunter2' last",
            "cd /opt && PGPASSWORD='ab;hunter2' last",
            "a --password='ab(hunter2' | last",
            "a --password \"it's hunter2\" | last",
            "curl -d '{\"token\": \"hunter2\"}' 'h?a=1&key=hunter2' last",
            "a --password='$ab hunter2' last",
            "a --password '$hunter2' last",
            "a --password=$'hunter2' last",
            "a --password=$'ab hunter2' last",
            "a --password \"\\$ab hunter2\" last",
            "PGPASSWORD=\\$ab\\ hunter2 last",
            "mysql -p'$2y$10$ hunter2' last",
            "curl 'h?token=$hunter2' h?key='`hunter2' last",
            "curl -d '{\"token\": \"$hunter2\"}' last",
            "psql 'host=h password=$hunter2' last",
        ] {
            let in_shell = |script: &str| styles.map(|quoted| format!("sh -c {}", quoted(script)));
            let once = in_shell(script);
            let twice = once.iter().flat_map(|line| in_shell(line));
            for line in twice.chain(once.clone()).chain([script.to_owned()]) {
                for shown in [without_passwords(&line), masked(&["sh", "-c", &line])] {
                    assert!(!shown.contains("hunter2"), "{line} is shown as {shown}");
                    assert!(shown.contains("last"), "{line} is shown as {shown}");
                }
            }
        }
    }

    #[test]
    fn other_words_stay() {
        for command in [
            "mkdir|-pv|a",
            "openssl|req|-key|a.key|-keyout|b|-passin|file:c",
            "curl|--anyauth|https://h/|--cookie|a.jar|--auth|basic",
            "rman|target|/|cmdfile=scripts/a.rcv|@scripts/b",
            "a|--private-key|id_rsa|--default-key|me@h|--routing-key|b|--credentials|c/d.ini",
            "rsync|/srv/zip|-P|h:a",
            "dblock|run|--key|k|--key=k|DBLOCK_KEY=k|--url=mysql://h/d?ssl-key=k",
            "a|--sort-key|b|--private-key|/k|--cookie|jar.txt|--skip-auth|c|BYPASS=1",
            "ffmpeg|-pass|1|https://h/?mail=a@b&token=",
            r#"sh|-c|curl "h?token=$T&key=$(cat f)" 'h?key=' 'x'"#,
            r#"sh|-c|a --token "$token" --password="${p:-a b}"; sh -c 'mysql -p$pw'"#,
            r#"ssh|h|mysql -p$MYSQL_PW; a --token="$(cat f)" "h?key=${key}""#,
            "mysql|-p|db",
            "pg_dump|--no-password|db",
            "a|--password-file=/p|token:refresh|PWD=/",
            "sh|-c|mysql db; mkdir -pv a",
            r#"sh|-c|a --token="$DBLOCK_TOKEN" it's é"#,
        ] {
            assert_eq!(masked(&Vec::from_iter(command.split('|'))), command);
        }
    }

    #[test]
    fn stored_commands_have_no_passwords() {
        for (argument, stored) in [
            ("mysql://u:p w@x@h/d", "mysql://u:***@h/d"),
            ("--url=mysql://u:p@h/d", "--url=mysql://u:***@h/d"),
            (
                "dblock run --url 'mysql://u:p@h/d' -k k -- mail a@b",
                "dblock run --url 'mysql://u:***@h/d' -k k -- mail a@b",
            ),
            ("mysql://u@h:3306/d", "mysql://u@h:3306/d"),
            (
                "redis-cli -u redis://p@h ping",
                "redis-cli -u redis://***@h ping",
            ),
            ("mysql://u@h/d?pwd=p@w", "mysql://u@h/d?pwd=***"),
            ("https://X:x-oauth-basic@h/", "https://***:***@h/"),
            ("https://X:@h/", "https://***:@h/"),
            ("https://u:p@h/", "https://u:***@h/"),
            (
                "curl rediss://:p@h ftp://a:b@c",
                "curl rediss://:***@h ftp://a:***@c",
            ),
            ("DBLOCK_PASSWORD=a b", "DBLOCK_PASSWORD=***"),
            (
                "cd x; DBLOCK_PASSWORD='a b' dblock",
                "cd x; DBLOCK_PASSWORD=*** dblock",
            ),
        ] {
            assert_eq!(masked(&[argument]), stored);
        }
    }
}
