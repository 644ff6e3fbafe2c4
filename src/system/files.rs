//! Hand-written files and paths: a size limit, Windows encodings, and `~`.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::clock;

/// The largest file with settings, in bytes.
const SIZE_MAX: u64 = 8 << 20;

/// How long a named pipe may be without a writer.
const WRITER_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads a file with settings, which may be a pipe.
pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut options = File::options();
    let options = options.read(true).custom_flags(OFlag::O_NONBLOCK.bits());
    let file = options.open(path)?;
    let mut bytes = Vec::new();
    let mut limited = (&file).take(SIZE_MAX + 1);
    let is_pipe = file.metadata()?.file_type().is_fifo();
    if is_pipe && !clock::await_readable(&[file.as_fd()], WRITER_TIMEOUT)? {
        // A writer that is merely slow makes the read fail with EAGAIN: see pipe(7).
        let first_read = limited.read_to_end(&mut bytes);
        if matches!(first_read, Ok(0)) {
            return Err(io::Error::other("it is a pipe that nothing writes to"));
        }
    }
    fcntl(&file, FcntlArg::F_SETFL(OFlag::empty()))?;
    limited.read_to_end(&mut bytes)?;
    if limited.limit() == 0 {
        let why = format!("it is larger than {} MiB; check the path", SIZE_MAX >> 20);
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

/// Reads a text file, see [`as_text`].
pub(crate) fn read_text(path: &Path) -> io::Result<Vec<u8>> {
    read(path).map(|bytes| as_text(&bytes))
}

/// Undoes what Windows does to text: a byte-order mark, UTF-16 after such a mark, and CRLF.
/// All other bytes stay, UTF-8 or not.
pub(crate) fn as_text(bytes: &[u8]) -> Vec<u8> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<_> = rest.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units).map_or_else(|_| bytes.to_vec(), String::into_bytes)
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => rest.to_vec(),
    };
    let kept = (0..text.len()).filter(|&at| !text[at..].starts_with(b"\r\n"));
    kept.map(|at| text[at]).collect()
}

/// Expands a leading `~`, `$HOME` or `${HOME}`, which no shell does in a file or after `=`.
/// A file that exists under the literal name takes precedence.
pub(crate) fn expand_home(path: &Path) -> PathBuf {
    let mut names = ["~", "$HOME", "${HOME}"].into_iter();
    let rest = names.find_map(|home| path.strip_prefix(home).ok());
    let rest = rest.filter(|_| !path.exists());
    let expanded = rest.and_then(|rest| Some(std::env::home_dir()?.join(rest)));
    expanded.unwrap_or_else(|| path.to_owned())
}

/// Reads a text file that has to be Unicode.
pub(crate) fn read_string(path: &Path) -> io::Result<String> {
    String::from_utf8(read_text(path)?)
        .map_err(|_| io::Error::other("it is not UTF-8; save it as UTF-8"))
}
