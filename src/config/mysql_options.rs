//! The layer of MySQL's own clients: their option files and variables.

use std::ops::Range;
use std::path::Path;

use super::environment::Environment;
use super::layer::Layer;
use super::option_file::{Found, Setting};
use super::sourced::{ConfigError, Sourced, invalid_value, unknown_name_message};
use crate::cli::StoreArgs;
use crate::durations;
use crate::problem::{Problem, problem};
use crate::store::{Address, Field, Login, Places};

/// The groups to read. All but dblock's own may contain options of other programs.
const GROUPS: [&str; 4] = ["client", "client-server", "client-mariadb", "dblock"];

/// The options to read, beside those in the table of settings.
const OTHER_OPTIONS: [&str; 3] = ["connect-timeout", "ssl", "ssl-verify-server-cert"];

/// The files override these variables.
const VARIABLES: [(&str, Field); 4] = [
    ("MYSQL_HOST", Field::Host),
    ("MYSQL_TCP_PORT", Field::Port),
    ("MYSQL_UNIX_PORT", Field::Socket),
    ("MYSQL_PWD", Field::Password),
];

#[derive(Debug, Default)]
pub(super) struct MysqlOptions {
    layer: Layer,
    /// The login that results from ignoring the option file in `MYSQL_HOME`, if there is such a
    /// file. Version 0.1 does not read that file.
    login_without_home: Option<Layer>,
    /// The user that the option file in `MYSQL_HOME` names.
    home_user: Option<String>,
    /// The store to use without a URL, if the group `[dblock]` names a database.
    pub(super) address: Option<Sourced<Address>>,
    /// MariaDB's two flags in place of `ssl-mode`, each with its origin.
    ssl: Option<(bool, String)>,
    verify: Option<(bool, String)>,
}

impl MysqlOptions {
    /// Reads the files and variables. The result is empty if `url` names another kind of store.
    pub(super) fn read(
        args: &StoreArgs,
        environment: &Environment,
        url: Option<&Address>,
    ) -> Result<Self, ConfigError> {
        if url.is_some_and(|url| url.login() != Login::OptionFiles) {
            // A file that the user named must exist in any case.
            if args.defaults_file.is_some() || args.defaults_extra_file.is_some() {
                Self::read(args, environment, None)?;
            }
            return Ok(Self::default());
        }

        let suffix = match &args.defaults_group_suffix {
            Some(suffix) => suffix,
            None => environment.text("MYSQL_GROUP_SUFFIX")?.unwrap_or_default(),
        };
        let (mut found, in_home) =
            read_option_files(args, environment, suffix).map_err(ConfigError::Config)?;
        let mut options = Self::from_settings(&found.settings, suffix, environment)?;

        if !in_home.is_empty() {
            let home_settings: Vec<_> = found.settings.drain(in_home).collect();
            let home = Self::from_settings(&home_settings, suffix, &Environment::default())?;
            options.home_user = home.layer.fields.get(Field::User).map(str::to_owned);

            let mut without_home = Self::from_settings(&found.settings, suffix, environment)?;
            options.login_without_home = Some(without_home.layer.take_login());
        }

        for path in found.files {
            options.layer.files.push(Sourced::new(path, "option file"));
        }
        options.layer.warnings.extend(found.left_out);
        options.layer.advice.extend(found.advice);
        Ok(options)
    }

    fn from_settings(
        settings: &[Setting],
        suffix: &str,
        environment: &Environment,
    ) -> Result<Self, ConfigError> {
        let mut options = Self::default();
        for setting in settings {
            if let Some(group) = known_group(&setting.group, suffix) {
                let origin = format!("{}, line {}", setting.file.display(), setting.line);
                options
                    .apply(setting, group == "dblock", &origin)
                    .map_err(|why| invalid_value(&origin, why))?;
            }
        }
        options.translate_flags_to_ssl_mode();

        let fields = &mut options.layer.fields;
        for (name, field) in VARIABLES {
            if fields.get(field).is_none()
                && let Some(text) = environment.text(name)?
            {
                fields.set(field, text, name);
            }
        }
        Ok(options)
    }

    /// Completes dblock's `own` settings. If the file in `MYSQL_HOME` changes the login,
    /// both logins are kept, and the likelier one is tried first.
    pub(super) fn merge_under(mut self, own: Layer) -> Layer {
        let Some(without_home) = self.login_without_home else {
            return own.or(self.layer);
        };

        let with_home = self.layer.take_login();
        let user = own
            .fields
            .get(Field::User)
            .or(with_home.fields.get(Field::User));
        let (first, second) = match self.home_user.as_deref() {
            Some(home_user) if Some(home_user) != user => (without_home, with_home),
            _ => (with_home, without_home),
        };

        let mut other = own.fields.clone();
        other.fill(&second.fields);
        let mut merged = own.or(first).or(self.layer);
        merged.fields.other_login = Some(Box::new(other));
        merged
    }

    fn apply(&mut self, setting: &Setting, is_own: bool, origin: &str) -> Result<(), Problem> {
        let written = String::from_utf8_lossy(&setting.name).replace('_', "-");
        let loose = written.strip_prefix("loose-");
        let name = unabbreviated(loose.unwrap_or(&written));
        let value = match &setting.value {
            Some(bytes) => Some(str::from_utf8(bytes).map_err(|_| "the value is not UTF-8")?),
            None => None,
        };

        let layer = &mut self.layer;
        if let Some(field) = Field::from_any_spelling(name, Places::OPTION_FILE)
            && field.is_advanced()
            && let Some(text) = value
        {
            layer.fields.set(field, text, origin);
            return Ok(());
        }

        let (flag, is_on) = parse_flag(name, value);
        let field =
            Field::from_basic_name(name).filter(|field| field.is_allowed_in(Places::OPTION_FILE));
        match (flag, field, value) {
            ("ssl-cipher" | "tls-ciphersuites", ..) if !is_own => layer.advice.push(format!(
                "{origin}: {name} does not apply to dblock, which supports only ECDHE with \
                 AES-GCM or ChaCha20"
            )),
            ("ssl", ..) => self.ssl = Some((is_on, origin.to_owned())),
            ("ssl-verify-server-cert", ..) => self.verify = Some((is_on, origin.to_owned())),
            ("get-server-public-key", ..) => {
                let digit = if is_on { "1" } else { "0" };
                layer.fields.set(Field::GetServerPublicKey, digit, origin);
            }
            (_, Some(field), Some(text)) => layer.fields.set(field, text, origin),
            // Without a value, MySQL's clients would prompt for the password.
            (_, Some(Field::Password), None) => layer.fields.unset(Field::Password),
            (_, Some(_), None) => return Err(problem!("{name} needs a value")),
            // 0 means no limit to MySQL's clients. Here it selects dblock's default.
            (.., Some("0")) if name == "connect-timeout" => layer.connect_timeout = None,
            _ if name == "connect-timeout" => {
                let limit = durations::positive_duration(value.unwrap_or_default())
                    .map_err(|why| why.prefixed(format!("{name}: ")))?;
                layer.connect_timeout = Some(Sourced::new(limit, origin));
            }
            _ if is_own && loose.is_none() => {
                let fields = Field::allowed_in(Places::OPTION_FILE).map(Field::name);
                let known: Vec<_> = fields.chain(OTHER_OPTIONS).collect();
                return Err(unknown_name_message(name, &known));
            }
            _ => {}
        }

        if field == Some(Field::Password) {
            layer.password_file = value.map(|_| setting.file.clone());
        } else if field == Some(Field::Database) && is_own {
            self.address =
                Address::of_option_files().map(|address| Sourced::new(address, "option files"));
        }
        Ok(())
    }

    /// Translates MariaDB's flags to `ssl-mode`, unless that is set too.
    fn translate_flags_to_ssl_mode(&mut self) {
        let fields = &mut self.layer.fields;
        if fields.get(Field::SslMode).is_some() {
            return;
        }

        let has_ca = fields.has(Field::SslCa) || fields.non_empty(Field::SslCapath).is_some();
        let (mode, origin) = match (&self.ssl, &self.verify) {
            (Some((false, origin)), _) => ("disabled", origin),
            (_, Some((true, origin))) if has_ca => ("verify-identity", origin),
            (_, Some((true, origin))) => ("verify-password", origin),
            (Some(_), Some((false, origin))) => ("required", origin),
            (None, Some((false, origin))) => ("preferred", origin),
            // A CA alone already implies a stricter mode.
            (Some((true, origin)), None) if !has_ca => ("required", origin),
            (_, None) => return,
        };
        fields.set(Field::SslMode, mode, origin);
    }
}

/// Reads the files in the same order as MySQL's clients. Also returns which of the settings
/// come from `MYSQL_HOME`.
fn read_option_files(
    args: &StoreArgs,
    environment: &Environment,
    suffix: &str,
) -> Result<(Found, Range<usize>), Problem> {
    let groups = GROUPS.map(|group| [group.to_owned(), format!("{group}{suffix}")]);
    let mut found = Found::for_groups(groups.concat());
    let mut in_home = 0..0;
    if let Some(only) = &args.defaults_file {
        found.read_named(only)?;
    } else if !args.no_defaults {
        found.read_usual(Path::new("/etc/my.cnf"))?;
        found.read_usual(Path::new("/etc/mysql/my.cnf"))?;

        let home = environment
            .get("MARIADB_HOME")
            .or(environment.get("MYSQL_HOME"));
        if let Some(home) = home {
            let before = found.settings.len();
            found.read_usual(&Path::new(home).join("my.cnf"))?;
            in_home = before..found.settings.len();
        }

        if let Some(extra) = &args.defaults_extra_file {
            found.read_named(extra)?;
        }
        if let Some(own) = environment.path_under_variable("HOME", ".my.cnf") {
            found.read_usual(&own)?;
        }
    }
    Ok((found, in_home))
}

/// Returns which of [`GROUPS`] a group's name stands for. With the suffix `_test`, both `[client]`
/// and `[client_test]` stand for `client`.
fn known_group(name: &[u8], suffix: &str) -> Option<&'static str> {
    GROUPS.into_iter().find(|group| {
        name.eq_ignore_ascii_case(group.as_bytes())
            || name.eq_ignore_ascii_case(format!("{group}{suffix}").as_bytes())
    })
}

/// Expands an abbreviation such as `pass`, as MySQL's clients do. Requires four letters, because a
/// shorter prefix may stand for an option that dblock does not know.
fn unabbreviated(name: &str) -> &str {
    ["password", "database", "socket", "protocol"]
        .into_iter()
        .find(|full| name.len() >= 4 && full.starts_with(name))
        .unwrap_or(name)
}

/// Parses `ssl`, `skip-ssl`, `ssl=0` and the like into the flag's name and its state.
fn parse_flag<'name>(name: &'name str, value: Option<&str>) -> (&'name str, bool) {
    let value = value.unwrap_or_default().to_ascii_lowercase();
    let is_on = !matches!(&*value, "0" | "off" | "false" | "no");
    match name.split_once('-') {
        Some(("skip" | "disable", name)) => (name, !is_on),
        Some(("enable", name)) => (name, is_on),
        _ => (name, is_on),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn read(
        text: &str,
        suffix: Option<&str>,
        environment: &Environment,
    ) -> Result<MysqlOptions, String> {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("my.cnf");
        fs::write(&file, text).expect("a file");
        let args = StoreArgs {
            defaults_file: Some(file),
            defaults_group_suffix: suffix.map(str::to_owned),
            ..StoreArgs::default()
        };
        MysqlOptions::read(&args, environment, None).map_err(|error| error.to_string())
    }

    fn mode(text: &str) -> Option<String> {
        let client = read(
            &format!("[client]\n{text}\n"),
            None,
            &Environment::default(),
        );
        let client = client.expect("settings");
        client.layer.fields.get(Field::SslMode).map(str::to_owned)
    }

    #[test]
    fn groups_with_a_suffix_count_too() {
        let text = "[client]\nuser=a\nhost=h\n[clientX]\nuser=b\n[dblockX]\ndatabase=d\n\
                    [mysqld]\nuser=mysql\nport=1\n";
        let environment = Environment::default();
        let plain = read(text, None, &environment).expect("settings");
        assert_eq!(plain.layer.fields.get(Field::User), Some("a"));
        assert_eq!(plain.layer.fields.get(Field::Port), None);
        assert!(plain.address.is_none());
        let other = read(text, Some("X"), &environment).expect("settings");
        assert_eq!(other.layer.fields.get(Field::User), Some("b"));
        assert_eq!(other.layer.fields.get(Field::Host), Some("h"));
        assert!(other.address.is_some());
        let named = Environment::default().with("MYSQL_GROUP_SUFFIX", "X");
        assert!(
            read(text, None, &named)
                .expect("settings")
                .address
                .is_some()
        );
    }

    #[test]
    fn settings_mean_what_they_mean_to_mariadbs_client() {
        let text = "[client]\nuser=a\npass=p\nsock=/s\nconnect_timeout=7\nconnect_timeout=0\n\
                    [client-mariadb]\nuser=b\nssl-ca=/ca\n";
        let client = read(text, None, &Environment::default()).expect("settings");
        for (field, expected) in [
            (Field::User, "b"),
            (Field::Password, "p"),
            (Field::Socket, "/s"),
            (Field::SslCa, "/ca"),
        ] {
            assert_eq!(client.layer.fields.get(field), Some(expected));
        }
        assert!(client.layer.connect_timeout.is_none());
        for (line, expected) in [
            ("get-server-public-key", "1"),
            ("get_server_public_key=ON", "1"),
            ("skip-get-server-public-key", "0"),
        ] {
            let text = format!("[client]\n{line}\n");
            let client = read(&text, None, &Environment::default()).expect("settings");
            let asks = client.layer.fields.get(Field::GetServerPublicKey);
            assert_eq!(asks, Some(expected), "{line}");
        }
    }

    #[test]
    fn unknown_names_are_errors_in_the_own_group_only() {
        let environment = Environment::default();
        for (text, wrong) in [
            ("[client]\nprompt=x\nno-beep\n", None),
            (
                "[dblock]\npasword=s3cret\n",
                Some("did you mean 'password'?"),
            ),
            ("[dblock]\nloose_pasword=s3cret\n", None),
            ("[client]\nquorum\nsettle\n", None),
            ("[dblock]\nquorum=0\n", Some("unknown name 'quorum'")),
            ("[client]\nport\n", Some("needs a value")),
            (
                "[client]\nconnect_timeout=s3cret\n",
                Some("connect-timeout"),
            ),
            ("[client]\npassword\n", None),
        ] {
            let error = read(text, None, &environment).err();
            match (error, wrong) {
                (None, None) => {}
                (Some(error), Some(wrong)) => {
                    assert!(error.contains(wrong) && error.contains("my.cnf, line 2"));
                    assert!(!error.contains("s3cret"), "{error}");
                }
                (error, _) => panic!("{text}: {error:?}"),
            }
        }
    }

    #[test]
    fn files_override_variables() {
        let environment = Environment::default()
            .with("MYSQL_PWD", "weak")
            .with("MYSQL_HOST", "h");
        let client = read("[client]\npassword='p#1'\n", None, &environment).expect("settings");
        assert_eq!(client.layer.fields.get(Field::Password), Some("p#1"));
        assert_eq!(client.layer.fields.get(Field::Host), Some("h"));
        assert_eq!(client.layer.fields.origin(Field::Host), Some("MYSQL_HOST"));
    }

    #[test]
    fn mariadbs_flags_are_modes() {
        for (text, expected) in [
            ("ssl", Some("required")),
            ("ssl=1\nssl-ca=/ca", None),
            ("ssl=0", Some("disabled")),
            ("skip-ssl", Some("disabled")),
            ("ssl-verify-server-cert", Some("verify-password")),
            (
                "ssl-verify-server-cert\nssl-ca=/ca",
                Some("verify-identity"),
            ),
            ("ssl\nskip-ssl-verify-server-cert", Some("required")),
            ("ssl_verify_server_cert=OFF", Some("preferred")),
            ("ssl\nssl-mode=VERIFY_CA", Some("VERIFY_CA")),
            ("user=a", None),
        ] {
            assert_eq!(mode(text).as_deref(), expected, "{text}");
        }
    }
}
