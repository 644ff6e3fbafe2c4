//! Finds and reads the configuration file.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use nix::unistd::geteuid;

use super::contents::ConfigFile;
use crate::cli::StoreArgs;
use crate::config::access::why_settings_are_unreadable;
use crate::config::environment::Environment;
use crate::config::sourced::{ConfigError, invalid_value};
use crate::problem::problem;
use crate::system::files::{expand_home, read_string};

/// The configuration file for all users of a host.
pub(crate) const SYSTEM_FILE: &str = "/etc/dblock/config.toml";

/// The user's own configuration file, within the directory of the first variable that is set.
const USER_FILES: [(&str, &str); 2] = [
    ("XDG_CONFIG_HOME", "dblock/config.toml"),
    ("HOME", ".config/dblock/config.toml"),
];

/// Returns the configuration file that the current user can write, and that cron's jobs will read.
pub(crate) fn writable_file_for_cron() -> &'static str {
    if geteuid().is_root() {
        SYSTEM_FILE
    } else {
        "~/.config/dblock/config.toml"
    }
}

/// Returns the configuration file that the current user can write, and that this process would read.
pub(in crate::config) fn writable_file_for_caller(environment: &Environment) -> &'static str {
    if geteuid().is_root() {
        SYSTEM_FILE
    } else if environment.file_path("XDG_CONFIG_HOME").is_some() {
        "$XDG_CONFIG_HOME/dblock/config.toml"
    } else if environment.file_path("HOME").is_some() {
        writable_file_for_cron()
    } else {
        SYSTEM_FILE
    }
}

/// A configuration file, and what has been read of it: its text, or only its [`Stamp`].
#[derive(PartialEq, Eq)]
pub(in crate::config) struct FoundFile<T> {
    path: PathBuf,
    content: T,
    /// The source of the path.
    origin: &'static str,
}

impl<T> FoundFile<T> {
    /// Reads the file that the user named, or else the first default file that exists. An
    /// unreadable one is an error, because the next one may have other contents.
    pub(in crate::config) fn find(
        args: &StoreArgs,
        environment: &Environment,
        read: fn(&Path) -> io::Result<T>,
    ) -> Result<Option<Self>, ConfigError> {
        let load_named = |path: &Path, origin| {
            let path = expand_home(path);
            Self::from_read_result(&path, read(&path), origin)
        };
        if let Some(path) = &args.config {
            return load_named(path, "--config");
        }
        if let Some(path) = environment.file_path("DBLOCK_CONFIG") {
            return load_named(path, "DBLOCK_CONFIG");
        }

        let has_store = args.local || args.url.is_some() || environment.get("DBLOCK_URL").is_some();
        let user_file = USER_FILES.into_iter().find_map(|(variable, name)| {
            Some((
                Some(variable),
                environment.path_under_variable(variable, name)?,
            ))
        });
        for (variable, path) in user_file.into_iter().chain([(None, SYSTEM_FILE.into())]) {
            let content = read(&path);
            match content.as_ref().map_err(io::Error::kind) {
                Err(ErrorKind::NotFound | ErrorKind::NotADirectory) => continue,
                // An inaccessible directory may hide a file. That matters only if the file
                // would choose the store.
                Err(ErrorKind::PermissionDenied) if has_store && !path.exists() => continue,
                _ => {}
            }

            if content.is_err()
                && let Some(variable) = variable
            {
                check_directory_access(variable, environment)?;
            }
            return Self::from_read_result(&path, content, "usual place");
        }
        Ok(None)
    }

    fn from_read_result(
        path: &Path,
        content: io::Result<T>,
        origin: &'static str,
    ) -> Result<Option<Self>, ConfigError> {
        let content = content.map_err(|error| {
            let what = format!("cannot read the configuration file {}", path.display());
            invalid_value(&what, why_settings_are_unreadable(path, &error))
        })?;

        let path = path.to_owned();
        Ok(Some(Self {
            path,
            content,
            origin,
        }))
    }
}

/// Fails if this user may not enter the directory in a variable. A service manager may leave another
/// user's `HOME` in place, or hide it, so the file in there need not even exist.
fn check_directory_access(variable: &str, environment: &Environment) -> Result<(), ConfigError> {
    let Some(directory) = environment.get(variable).map(Path::new) else {
        return Ok(());
    };

    match directory.join(".").metadata() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let what = format!(
                "cannot look for a configuration file in {}",
                directory.display()
            );
            let why = problem!(
                "{variable} points to a directory that this user cannot access",
                "correct {variable}, or set DBLOCK_CONFIG to the path of the configuration file, \
                 such as {SYSTEM_FILE}"
            );
            Err(invalid_value(&what, why))
        }
        _ => Ok(()),
    }
}

pub(in crate::config) type SharedFile = Result<Arc<ConfigFile>, ConfigError>;

/// A file's length and time of modification.
type Stamp = (u64, SystemTime);

fn read_stamp(path: &Path) -> io::Result<Stamp> {
    let metadata = path.metadata()?;
    Ok((metadata.len(), metadata.modified()?))
}

/// Saves reading the file again for each line of a crontab, unless it has changed.
#[derive(Default)]
pub(crate) struct FileCache(RefCell<Vec<(FoundFile<Stamp>, SharedFile)>>);

impl FileCache {
    pub(in crate::config) fn find(
        &self,
        args: &StoreArgs,
        environment: &Environment,
    ) -> SharedFile {
        let Ok(Some(found)) = FoundFile::find(args, environment, read_stamp) else {
            return ConfigFile::find(args, environment);
        };

        let mut files = self.0.borrow_mut();
        if let Some((_, file)) = files.iter().find(|(known, _)| *known == found) {
            return file.clone();
        }

        let file = ConfigFile::find(args, environment);
        files.push((found, file.clone()));
        file
    }
}

impl ConfigFile {
    pub(in crate::config) fn find(args: &StoreArgs, environment: &Environment) -> SharedFile {
        let Some(found) = FoundFile::find(args, environment, read_string)? else {
            return Ok(Arc::default());
        };

        let mut file = Self::parse(&found.path, &found.content)?;
        file.origin = Some(found.origin);
        Ok(Arc::new(file))
    }
}
