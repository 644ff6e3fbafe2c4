//! The destination of a command's output: a terminal or a file.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::Path;

use crate::config::{self, ConfigError};
use crate::output::Screen;
use crate::problem::problem;
use crate::system::attributes::copy_attributes;
use crate::system::files::expand_home;
use crate::system::replacement::{PRIVATE, PUBLIC, write_and_rename};

/// Returns the terminal on standard output, if it is one.
pub(in crate::commands) fn stdout_screen() -> Option<Screen> {
    Screen::from_stdout(config::wants_colors())
}

/// Returns the text that [`replace_atomically`] would replace. Reading a device or a pipe could block.
pub(in crate::commands) fn read_existing_file(path: &Path) -> Option<String> {
    let path = expand_home(path);
    if !path.is_file() {
        return None;
    }
    fs::read_to_string(path).ok()
}

/// Replaces a file atomically, and keeps who may read it. A link stays a link, and a device or a pipe is written to.
pub(in crate::commands) fn replace_atomically(path: &Path, text: &str) -> Result<(), ConfigError> {
    let path = &expand_home(path);
    let written = match fs::metadata(path) {
        Ok(metadata) if !metadata.is_file() => fs::write(path, text),
        // Whoever opens the file before it has its final mode could read it later.
        Ok(_) => fs::canonicalize(path).and_then(|path| {
            write_and_rename(&path, text.as_bytes(), PRIVATE, |new| {
                copy_access(&path, new)
            })
        }),
        Err(_) => write_and_rename(path, text.as_bytes(), PUBLIC, |_| Ok(())),
    };
    written
        .map_err(|error| ConfigError::Config(problem!("cannot write {}: {error}", path.display())))
}

/// Copies a file's mode. A mode such as 640 means little without the group, the owner and the access
/// control list, so those follow as far as this user may set them.
fn copy_access(from: &Path, to: &File) -> io::Result<()> {
    let old = fs::metadata(from)?;
    fchown(to, None, Some(old.gid())).ok();
    fchown(to, Some(old.uid()), None).ok();
    File::open(from)
        .and_then(|from| copy_attributes(&from, to))
        .ok();

    // A file system without modes, such as FAT, gives all files the same one and refuses changes.
    let mode = old.mode() & 0o777;
    if to.metadata()?.mode() & 0o777 == mode {
        return Ok(());
    }
    to.set_permissions(Permissions::from_mode(mode))
}
