//! The destination of a command's output: a terminal or a file.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use crate::config::{self, ConfigError};
use crate::output::Screen;
use crate::system::files::expand_home;

/// Returns the terminal on standard output, if it is one.
pub(super) fn stdout_screen() -> Option<Screen> {
    Screen::from_stdout(config::wants_colors())
}

/// Returns the text that [`replace_atomically`] would replace. Reading a device or a pipe could block.
pub(super) fn read_existing_file(path: &Path) -> Option<String> {
    let path = expand_home(path);
    if !path.is_file() {
        return None;
    }
    fs::read_to_string(path).ok()
}

/// Replaces a file atomically. A link stays a link, and a device or a pipe is written to.
pub(super) fn replace_atomically(path: &Path, text: &str) -> Result<(), ConfigError> {
    let path = &expand_home(path);
    let written = match fs::metadata(path) {
        Ok(metadata) if !metadata.is_file() => fs::write(path, text),
        Ok(_) => fs::canonicalize(path).and_then(|path| write_and_rename(&path, text)),
        Err(_) => write_and_rename(path, text),
    };
    written
        .map_err(|error| ConfigError::Config(format!("cannot write {}: {error}", path.display())))
}

/// Writes a temporary file and renames it over `path`.
pub(super) fn write_and_rename(path: &Path, text: &str) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}.tmp", std::process::id()));

    // Never open an existing file: in a shared directory it may be another user's link.
    // It may also be left over from an earlier process with this pid.
    let mut file = match File::create_new(&temporary) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::remove_file(&temporary)?;
            File::create_new(&temporary)?
        }
        created => created?,
    };

    let result = file
        .write_all(text.as_bytes())
        .and_then(|()| fs::rename(&temporary, path));
    if result.is_err() {
        fs::remove_file(&temporary).ok();
    }
    result
}
