//! Hand-written files and paths: Windows encodings, and `~`.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Reads a text file, see [`as_text`].
pub(crate) fn read_text(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path).map(|bytes| as_text(&bytes))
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
