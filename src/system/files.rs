//! Hand-written files and paths: a size limit, Windows encodings, and `~`.

use std::fs::File;
use std::io::{self, Chain, Cursor, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::clock;
use crate::problem::problem;

/// The largest file with settings, in bytes.
const SIZE_MAX: u64 = 8 << 20;

/// How long a named pipe may be without a writer.
const WRITER_TIMEOUT: Duration = Duration::from_secs(3);

/// Opens a file, which may be a pipe. Fails if no writer opens that pipe in time.
pub(crate) fn open(path: &Path) -> io::Result<Chain<Cursor<Vec<u8>>, File>> {
    let mut file = File::options()
        .read(true)
        .custom_flags((OFlag::O_NONBLOCK | OFlag::O_NOCTTY).bits())
        .open(path)?;

    let mut already_read = Vec::new();
    let is_pipe = file.metadata()?.file_type().is_fifo();
    if is_pipe && !clock::await_readable(&[file.as_fd()], WRITER_TIMEOUT)? {
        // A writer that is merely slow makes the read fail with EAGAIN: see pipe(7).
        let first_read = file.by_ref().take(1).read_to_end(&mut already_read);
        if matches!(first_read, Ok(0)) {
            return Err(io::Error::other("it is a pipe that nothing writes to"));
        }
    }

    fcntl(&file, FcntlArg::F_SETFL(OFlag::empty()))?;
    Ok(Cursor::new(already_read).chain(file))
}

/// Reads a file with settings, which may be a pipe.
pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut limited = open(path)?.take(SIZE_MAX + 1);
    limited.read_to_end(&mut bytes)?;
    if limited.limit() == 0 {
        let why = problem!("it is larger than {} MiB", "check the path", SIZE_MAX >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Returns whether reading the file consumes its data, as with a pipe. Such a file might also be
/// the job's input.
pub(crate) fn is_stream(path: &Path) -> bool {
    path != Path::new("/dev/null")
        && path
            .metadata()
            .is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
}

/// Reads a text file, see [`undo_windows_encoding`].
pub(crate) fn read_text(path: &Path) -> io::Result<Vec<u8>> {
    read(path).map(|bytes| undo_windows_encoding(&bytes))
}

/// Undoes what Windows does to text: a byte-order mark, UTF-16 after such a mark, and CRLF.
/// All other bytes stay, UTF-8 or not.
pub(crate) fn undo_windows_encoding(bytes: &[u8]) -> Vec<u8> {
    let decoded = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16_to_utf8(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16_to_utf8(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => Some(rest.to_vec()),
        _ => None,
    };
    let text = decoded.as_deref().unwrap_or(bytes);

    (0..text.len())
        .filter(|&at| !text[at..].starts_with(b"\r\n"))
        .map(|at| text[at])
        .collect()
}

fn utf16_to_utf8(bytes: &[u8], to_unit: fn([u8; 2]) -> u16) -> Option<Vec<u8>> {
    let (pairs, _) = bytes.as_chunks();
    let units: Vec<u16> = pairs.iter().copied().map(to_unit).collect();
    String::from_utf16(&units).ok().map(String::into_bytes)
}

/// Expands a leading `~`, `$HOME` or `${HOME}`, which no shell does in a file or after `=`.
/// A file that exists under the literal name takes precedence.
pub(crate) fn expand_home(path: &Path) -> PathBuf {
    for prefix in ["~", "$HOME", "${HOME}"] {
        if let Ok(rest) = path.strip_prefix(prefix)
            && !path.exists()
            && let Some(home) = std::env::home_dir()
        {
            return home.join(rest);
        }
    }
    path.to_owned()
}

/// Reads a text file that has to be Unicode.
pub(crate) fn read_string(path: &Path) -> io::Result<String> {
    String::from_utf8(read_text(path)?)
        .map_err(|_| io::Error::other(problem!("it is not UTF-8", "save it as UTF-8")))
}
