//! Opens the file or the standard input that holds a crontab, and refuses one that would never end.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;
use std::time::Duration;

use crate::config::ConfigError;
use crate::problem::problem;
use crate::system::{clock, files};

/// After an error, how long to wait for a crontab on standard input. None may ever come.
const INPUT_WAIT: Duration = Duration::from_secs(5);

const IS_DEVICE: &str = "it is a device, not a crontab";

/// Opens the named file, or else standard input, which must not be a terminal.
pub(super) fn open_input(file: Option<&Path>) -> Result<Box<dyn Read>, ConfigError> {
    let Some(path) = file else {
        return open_stdin();
    };

    open_file(path).map_err(|error| {
        // The "file name" may be a typo in a pipeline, such as `undo` for `--undo`. The crontab is
        // then on standard input, and has to reach the next command.
        copy_stdin_to_stdout();
        ConfigError::Config(problem!("cannot read {}: {error}", path.display()))
    })
}

fn open_stdin() -> Result<Box<dyn Read>, ConfigError> {
    if io::stdin().is_terminal() {
        let why = problem!(
            "no crontab file was given",
            "specify one, or add --install to change your own crontab"
        );
        return Err(ConfigError::Usage(why));
    }
    if is_unsuitable_device(&io::stdin()) {
        return Err(ConfigError::Config(problem!(
            "cannot read standard input: {IS_DEVICE}"
        )));
    }
    Ok(Box::new(io::stdin()))
}

fn open_file(path: &Path) -> io::Result<Box<dyn Read>> {
    if path.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }

    let reader = files::open(path)?;
    let (_, file) = reader.get_ref();
    if is_unsuitable_device(file) {
        return Err(io::Error::other(IS_DEVICE));
    }
    Ok(Box::new(reader))
}

/// Returns whether a stream is any device but a terminal or /dev/null.
pub(super) fn is_unsuitable_device(stream: &impl AsFd) -> bool {
    let file = stream.as_fd().try_clone_to_owned().map(File::from);
    let Ok(metadata) = file.and_then(|file| file.metadata()) else {
        return false;
    };

    let kind = metadata.file_type();
    let is_null = fs::metadata("/dev/null").is_ok_and(|null| null.rdev() == metadata.rdev());
    kind.is_block_device() || (kind.is_char_device() && !is_null && !stream.as_fd().is_terminal())
}

/// Copies standard input to standard output, unless it is a device or silent for `INPUT_WAIT`.
pub(super) fn copy_stdin_to_stdout() {
    let mut input = io::stdin();
    let may_be_crontab = !input.is_terminal() && !is_unsuitable_device(&input);
    if may_be_crontab && clock::await_readable(&[input.as_fd()], INPUT_WAIT) == Ok(true) {
        io::copy(&mut input, &mut io::stdout()).ok();
    }
}
