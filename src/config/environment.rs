//! The environment variables that configure the store.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;

use super::ConfigError;
use super::secret::read_password;
use crate::store::Secret;

/// The environment variables that dblock uses, read once.
#[derive(Debug, Default)]
pub(super) struct Environment {
    pub(super) url: Option<OsString>,
    pub(super) password: Option<OsString>,
    pub(super) password_file: Option<OsString>,
    pub(super) config: Option<OsString>,
    pub(super) xdg_config_home: Option<OsString>,
    pub(super) xdg_state_home: Option<OsString>,
    pub(super) home: Option<OsString>,
    pub(super) mysql_home: Option<OsString>,
    pub(super) mysql_host: Option<OsString>,
    pub(super) mysql_tcp_port: Option<OsString>,
    pub(super) mysql_unix_port: Option<OsString>,
    pub(super) mysql_pwd: Option<OsString>,
    pub(super) mysql_group_suffix: Option<OsString>,
    pub(super) is_root: bool,
}

/// Returns a variable that is set and not empty.
#[expect(
    clippy::disallowed_methods,
    reason = "this is the one place that reads the environment"
)]
pub(super) fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// Returns the names that begin with `DBLOCK_` in any case, and whether their values are empty.
#[expect(clippy::disallowed_methods, reason = "as for `variable`")]
pub(super) fn own_variables() -> impl Iterator<Item = (String, bool)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.is_empty())))
        .filter(|(name, _)| name.to_ascii_uppercase().starts_with("DBLOCK_"))
}

/// Returns a variable with the path of a file, without what a `.env` file leaves around it.
fn file(name: &str) -> Option<OsString> {
    let path = variable(name)?;
    match path.to_str().filter(|path| !Path::new(path).exists()) {
        Some(text) => Some(text.trim().trim_matches(['"', '\'']).into()),
        None => Some(path),
    }
}

/// Returns a variable with the path of a directory. A relative path must be ignored
/// (XDG Base Directory Specification), because its meaning depends on the current
/// directory.
fn folder(name: &str) -> Option<OsString> {
    variable(name).filter(|path| Path::new(path).is_absolute())
}

/// Returns the time zones that cron may go by, the likeliest first. Not every cron obeys the
/// `CRON_TZ` and `TZ` that it passes on.
pub(crate) fn cron_zones() -> Vec<TimeZone> {
    let named = variable("CRON_TZ").and_then(|name| TimeZone::get(name.to_str()?).ok());
    let of_host = variable("TZ").and_then(|_| {
        let file = std::fs::canonicalize("/etc/localtime").ok()?;
        TimeZone::get(file.to_str()?.split_once("zoneinfo/")?.1).ok()
    });
    named
        .into_iter()
        .chain([TimeZone::system()])
        .chain(of_host)
        .collect()
}

impl Environment {
    pub(super) fn of_process() -> Self {
        Self {
            url: variable("DBLOCK_URL"),
            password: variable("DBLOCK_PASSWORD"),
            password_file: file("DBLOCK_PASSWORD_FILE"),
            config: file("DBLOCK_CONFIG"),
            xdg_config_home: folder("XDG_CONFIG_HOME"),
            xdg_state_home: folder("XDG_STATE_HOME"),
            home: folder("HOME"),
            mysql_home: variable("MARIADB_HOME").or_else(|| variable("MYSQL_HOME")),
            mysql_host: variable("MYSQL_HOST"),
            mysql_tcp_port: variable("MYSQL_TCP_PORT"),
            mysql_unix_port: variable("MYSQL_UNIX_PORT"),
            mysql_pwd: variable("MYSQL_PWD"),
            mysql_group_suffix: variable("MYSQL_GROUP_SUFFIX"),
            is_root: nix::unistd::geteuid().is_root(),
        }
    }

    /// Returns the file of `--local`: a system-wide one for root, and otherwise one
    /// in the user's state directory (XDG Base Directory Specification).
    pub(super) fn local_file(&self) -> Result<PathBuf, ConfigError> {
        if self.is_root {
            return Ok("/var/lib/dblock/locks.db".into());
        }
        let state = match (&self.xdg_state_home, &self.home) {
            (Some(state), _) => PathBuf::from(state),
            (None, Some(home)) => Path::new(home).join(".local/state"),
            (None, None) => {
                return Err(ConfigError::Config(
                    "--local needs HOME or XDG_STATE_HOME; name a file with --url sqlite:PATH instead"
                        .to_owned(),
                ));
            }
        };
        Ok(state.join("dblock/locks.db"))
    }

    /// Returns the default configuration files, the preferred one first.
    pub(super) fn usual_files(&self) -> Vec<PathBuf> {
        let own = match (&self.xdg_config_home, &self.home) {
            (Some(config), _) => Some(PathBuf::from(config)),
            (None, Some(home)) => Some(Path::new(home).join(".config")),
            (None, None) => None,
        };
        own.map(|folder| folder.join("dblock/config.toml"))
            .into_iter()
            .chain(["/etc/dblock/config.toml".into()])
            .collect()
    }

    /// Returns the password from the environment, and the name of its variable.
    pub(super) fn password(&self) -> Result<Option<(Secret, &'static str)>, ConfigError> {
        if let Some(text) = &self.password {
            let name = "DBLOCK_PASSWORD";
            let text = text.to_str().ok_or_else(|| not_utf8(name))?;
            return Ok(Some((Secret::new(text.to_owned()), name)));
        }
        let name = "DBLOCK_PASSWORD_FILE";
        match &self.password_file {
            Some(path) => Ok(Some((read_password(Path::new(path), name)?, name))),
            None => Ok(None),
        }
    }
}

pub(super) fn not_utf8(name: &str) -> ConfigError {
    ConfigError::Config(format!("{name} is not UTF-8"))
}

/// Returns the `PATH` that the job will have.
#[must_use]
pub(crate) fn search_path() -> Option<OsString> {
    variable("PATH")
}

/// Returns whether the user wants colours on a terminal: see no-color.org.
#[must_use]
pub(crate) fn wants_colors() -> bool {
    variable("NO_COLOR").is_none() && has_screen()
}

/// Returns whether a terminal understands control sequences: see TERM in environ(7).
#[must_use]
pub(crate) fn has_screen() -> bool {
    variable("TERM").is_some_and(|terminal| terminal != "dumb")
}
