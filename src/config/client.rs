//! Settings from the option files and variables of MySQL's clients, which fill the
//! gaps of a URL.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::ConfigError;
use super::environment::{Environment, not_utf8};
use super::file::unknown;
use super::option_file::{Found, Setting};
use super::settings::Sourced;
use crate::cli::{self, StoreArgs};
use crate::store::{Field, Fields};

/// The files that MySQL's clients read before the user's own.
const USUAL: [&str; 2] = ["/etc/my.cnf", "/etc/mysql/my.cnf"];

/// The groups to read: those for all clients of MySQL and MariaDB, in which other
/// programs may have options of their own, and `[dblock]` for dblock alone.
const GROUPS: [&str; 4] = ["client", "client-server", "client-mariadb", OWN_GROUP];
const OWN_GROUP: &str = "dblock";

/// Options in the files that have no field of their own.
const CONNECT_TIMEOUT: &str = "connect-timeout";
const SSL: &str = "ssl";
const VERIFY: &str = "ssl-verify-server-cert";

/// The settings in the clients' files and variables.
#[derive(Debug, Default)]
pub(super) struct ClientOptions {
    pub(super) fields: Fields,
    pub(super) connect_timeout: Option<Sourced<Duration>>,
    /// Whether the group `[dblock]` names a database, and so says where the lock
    /// lives.
    pub(super) is_place: bool,
    pub(super) files: Vec<PathBuf>,
    /// The file that contains the password, if it comes from one.
    pub(super) password_file: Option<PathBuf>,
    pub(super) warnings: Vec<String>,
}

/// Returns the settings of MySQL's clients.
///
/// # Errors
///
/// Returns an error if a file that the user named does not exist, a file is invalid,
/// or the group `[dblock]` has an unknown option.
pub(super) fn client(
    args: &StoreArgs,
    environment: &Environment,
) -> Result<ClientOptions, ConfigError> {
    let suffix = match (&args.defaults_group_suffix, &environment.mysql_group_suffix) {
        (Some(given), _) => given.clone(),
        (None, Some(text)) => {
            let text = text
                .to_str()
                .ok_or_else(|| not_utf8("MYSQL_GROUP_SUFFIX"))?;
            text.to_owned()
        }
        (None, None) => String::new(),
    };
    let mut client = ClientOptions::default();
    let mut flags = Flags::default();
    let found = read(args, environment)?;
    for setting in &found.settings {
        let Some(group) = group(setting, &suffix) else {
            continue;
        };
        client.take(setting, group, &mut flags)?;
    }
    flags.decide(&mut client.fields);
    client.files = found.files;
    client.warnings = found.left_out;
    client.take_variables(environment)?;
    Ok(client)
}

/// Reads the files in the same order as MySQL's clients.
fn read(args: &StoreArgs, environment: &Environment) -> Result<Found, ConfigError> {
    let mut found = Found::default();
    let failed =
        |error: super::option_file::OptionFileError| ConfigError::Config(error.to_string());
    if args.no_defaults {
        return Ok(found);
    }
    if let Some(only) = &args.defaults_file {
        found.read_named(only).map_err(failed)?;
        return Ok(found);
    }
    for file in USUAL {
        found.read_usual(Path::new(file)).map_err(failed)?;
    }
    if let Some(folder) = &environment.mysql_home {
        found
            .read_usual(&Path::new(folder).join("my.cnf"))
            .map_err(failed)?;
    }
    if let Some(extra) = &args.defaults_extra_file {
        found.read_named(extra).map_err(failed)?;
    }
    if let Some(home) = &environment.home {
        let own = Path::new(home).join(".my.cnf");
        found.read_usual(&own).map_err(failed)?;
    }
    Ok(found)
}

/// Returns the group of a setting, if dblock reads that group. Case does not matter.
fn group(setting: &Setting, suffix: &str) -> Option<&'static str> {
    let is = |name: &str| setting.group.eq_ignore_ascii_case(name.as_bytes());
    GROUPS
        .into_iter()
        .find(|group| is(group) || is(&format!("{group}{suffix}")))
}

/// MariaDB's options in place of `ssl-mode`.
#[derive(Default)]
struct Flags {
    ssl: Option<(bool, String)>,
    verify: Option<(bool, String)>,
}

impl Flags {
    /// Translates them to `ssl-mode`, unless that is set, too.
    fn decide(self, fields: &mut Fields) {
        if fields.get(Field::SslMode).is_some() {
            return;
        }
        let mode = match (self.ssl, self.verify) {
            (Some((false, origin)), _) => ("disabled", origin),
            (_, Some((true, origin))) if fields.get(Field::SslCa).is_none() => {
                ("verify-password", origin)
            }
            (_, Some((true, origin))) => ("verify-identity", origin),
            (Some((true, _)), Some((false, origin))) => ("required", origin),
            // An authority alone already requires more.
            (Some((true, origin)), None) if fields.get(Field::SslCa).is_none() => {
                ("required", origin)
            }
            (None, Some((false, origin))) => ("preferred", origin),
            (Some((true, _)), None) | (None, None) => return,
        };
        fields.set(Field::SslMode, mode.0, &mode.1);
    }
}

impl ClientOptions {
    fn take(
        &mut self,
        setting: &Setting,
        group: &str,
        flags: &mut Flags,
    ) -> Result<(), ConfigError> {
        let origin = format!("{}, line {}", setting.file.display(), setting.line);
        self.understand(setting, group, flags, &origin)
            .map_err(|why| ConfigError::Config(format!("{origin}: {why}")))
    }

    fn understand(
        &mut self,
        setting: &Setting,
        group: &str,
        flags: &mut Flags,
        origin: &str,
    ) -> Result<(), String> {
        let name = String::from_utf8_lossy(&setting.name).replace('_', "-");
        let (is_loose, name) = match name.strip_prefix("loose-") {
            Some(rest) => (true, rest),
            None => (false, name.as_str()),
        };
        let name = whole(name);
        let value = setting.value.as_deref().map(str::from_utf8).transpose();
        let value = value.map_err(|_| "the value is not UTF-8")?;
        let others = [Field::Path, Field::Settle, Field::Replicas];
        let has_value =
            |field: &Field| *field != Field::GetServerPublicKey && !others.contains(field);
        if let Some(field) = Field::named(name).filter(has_value) {
            match value {
                // Without a value, MySQL's clients would ask for the password.
                None if field == Field::Password => self.fields.unset(field),
                None => return Err(format!("{name} needs a value")),
                Some(text) => self.fields.set(field, text, origin),
            }
            if field == Field::Password {
                self.password_file = Some(setting.file.clone());
            }
            self.is_place |= group == OWN_GROUP && field == Field::Database;
        } else if name == CONNECT_TIMEOUT {
            self.connect_timeout = connect_timeout(value.unwrap_or_default(), origin)?;
        } else if let Some((name, is_on)) = flag(name, value) {
            match name {
                SSL => flags.ssl = Some((is_on, origin.to_owned())),
                VERIFY => flags.verify = Some((is_on, origin.to_owned())),
                _ => {
                    let value = u8::from(is_on).to_string();
                    self.fields.set(Field::GetServerPublicKey, value, origin);
                }
            }
        } else if group == OWN_GROUP && !is_loose {
            let known = Field::ALL.iter().filter(|field| !others.contains(field));
            let known = known.map(|field| field.name());
            return Err(unknown(name, known.chain([CONNECT_TIMEOUT, SSL, VERIFY])));
        }
        Ok(())
    }

    /// Reads the clients' variables. The files override them.
    fn take_variables(&mut self, environment: &Environment) -> Result<(), ConfigError> {
        for (name, field, value) in [
            ("MYSQL_HOST", Field::Host, &environment.mysql_host),
            ("MYSQL_TCP_PORT", Field::Port, &environment.mysql_tcp_port),
            (
                "MYSQL_UNIX_PORT",
                Field::Socket,
                &environment.mysql_unix_port,
            ),
            ("MYSQL_PWD", Field::Password, &environment.mysql_pwd),
        ] {
            if let Some(value) = value
                && self.fields.get(field).is_none()
            {
                let text = value.to_str().ok_or_else(|| not_utf8(name))?;
                self.fields.set(field, text, name);
            }
        }
        Ok(())
    }
}

/// Parses a time limit for a connection. The clients' 0, for no limit, selects
/// dblock's default.
fn connect_timeout(text: &str, origin: &str) -> Result<Option<Sourced<Duration>>, String> {
    if text == "0" {
        return Ok(None);
    }
    let limit = cli::positive_duration(text);
    let limit = limit.map_err(|why| format!("{CONNECT_TIMEOUT}: {why}"))?;
    Ok(Some(Sourced::new(limit, origin)))
}

/// Returns the option that a name abbreviates, as MySQL's clients do. They have more
/// options than dblock knows, so a few letters are not enough.
fn whole(name: &str) -> &str {
    if name.len() < 4 {
        return name;
    }
    let known = [
        Field::Password,
        Field::Database,
        Field::Socket,
        Field::Protocol,
    ];
    let known = known.into_iter().map(Field::name);
    let mut known = known.filter(|known| known.starts_with(name));
    known.next().unwrap_or(name)
}

/// Parses `ssl`, `skip-ssl`, `ssl=0` and the like. Returns the flag, and whether it
/// is on.
fn flag(name: &str, value: Option<&str>) -> Option<(&'static str, bool)> {
    let (name, turns) = match name.split_once('-') {
        Some(("skip" | "disable", rest)) => (rest, false),
        Some(("enable", rest)) => (rest, true),
        _ => (name, true),
    };
    let known = [SSL, VERIFY, Field::GetServerPublicKey.name()];
    let name = known.into_iter().find(|known| *known == name)?;
    let is_on = !matches!(
        value.map(str::to_ascii_lowercase).as_deref(),
        Some("0" | "off" | "false" | "no")
    );
    Some((name, is_on == turns))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn read(
        text: &str,
        suffix: Option<&str>,
        environment: &Environment,
    ) -> Result<ClientOptions, String> {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("my.cnf");
        fs::write(&file, text).expect("a file");
        let args = StoreArgs {
            defaults_file: Some(file),
            defaults_group_suffix: suffix.map(str::to_owned),
            ..StoreArgs::default()
        };
        client(&args, environment).map_err(|error| error.to_string())
    }

    fn mode(text: &str) -> Option<String> {
        let client = read(
            &format!("[client]\n{text}\n"),
            None,
            &Environment::default(),
        );
        let client = client.expect("settings");
        client.fields.get(Field::SslMode).map(str::to_owned)
    }

    #[test]
    fn groups_with_a_suffix_count_too() {
        let text = "[client]\nuser=a\nhost=h\n[clientX]\nuser=b\n[dblockX]\ndatabase=d\n\
                    [mysqld]\nuser=mysql\nport=1\n";
        let environment = Environment::default();
        let plain = read(text, None, &environment).expect("settings");
        assert_eq!(plain.fields.get(Field::User), Some("a"));
        assert_eq!(plain.fields.get(Field::Port), None);
        assert!(!plain.is_place);
        let other = read(text, Some("X"), &environment).expect("settings");
        assert_eq!(other.fields.get(Field::User), Some("b"));
        assert_eq!(other.fields.get(Field::Host), Some("h"));
        assert!(other.is_place);
        let named = Environment {
            mysql_group_suffix: Some("X".into()),
            ..environment
        };
        assert!(read(text, None, &named).expect("settings").is_place);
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
            assert_eq!(client.fields.get(field), Some(expected));
        }
        assert!(client.connect_timeout.is_none());
        for (line, expected) in [
            ("get-server-public-key", "1"),
            ("get_server_public_key=ON", "1"),
            ("skip-get-server-public-key", "0"),
        ] {
            let text = format!("[client]\n{line}\n");
            let client = read(&text, None, &Environment::default()).expect("settings");
            let asks = client.fields.get(Field::GetServerPublicKey);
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
    fn files_count_for_more_than_variables() {
        let environment = Environment {
            mysql_pwd: Some("weak".into()),
            mysql_host: Some("h".into()),
            ..Environment::default()
        };
        let client = read("[client]\npassword='p#1'\n", None, &environment).expect("settings");
        assert_eq!(client.fields.get(Field::Password), Some("p#1"));
        assert_eq!(client.fields.get(Field::Host), Some("h"));
        assert_eq!(client.fields.origin(Field::Host), Some("MYSQL_HOST"));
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
