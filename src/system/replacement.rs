//! Replaces a file so that a reader sees either all of the old text or all of the new.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The mode of a file that anybody may use, as far as the umask allows.
pub(crate) const PUBLIC: u32 = 0o666;

/// The mode of a file that only its owner may use.
pub(crate) const PRIVATE: u32 = 0o600;

/// Writes a temporary file with `mode`, passes it to `finish`, and renames it over `path`. After an
/// error, `path` is unchanged.
pub(crate) fn write_and_rename(
    path: &Path,
    text: &[u8],
    mode: u32,
    finish: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<()> {
    // Cron ignores names of this form, in case the file is left behind.
    let temporary = path.with_file_name(format!(".dblock-{}~", uuid::Uuid::new_v4().simple()));
    write_new(&temporary, text, mode, |file| {
        finish(file)?;
        fs::rename(&temporary, path)
    })
}

/// Creates a file with `mode`, and passes it to `finish`. After an error, no file is left.
pub(crate) fn write_new(
    path: &Path,
    text: &[u8],
    mode: u32,
    finish: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<()> {
    // Never open an existing file: in a shared directory it may be another user's link.
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(path)?;

    file.write_all(text)
        .and_then(|()| finish(&file))
        .inspect_err(|_| drop(fs::remove_file(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_replacement_leaves_only_the_old_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("file");
        write_and_rename(&path, b"old", PUBLIC, |_| Ok(())).expect("a file");

        let fail = |_: &File| Err(io::Error::other("on purpose"));
        assert!(write_and_rename(&path, b"new", PUBLIC, fail).is_err());

        assert_eq!(fs::read(&path).expect("a file"), b"old");
        assert_eq!(fs::read_dir(folder.path()).expect("a folder").count(), 1);
    }

    #[test]
    fn a_new_file_is_not_written_through_a_link_in_its_place() {
        let folder = tempfile::tempdir().expect("a folder");
        let (victim, link) = (folder.path().join("victim"), folder.path().join("link"));
        fs::write(&victim, "mine").expect("a file");
        std::os::unix::fs::symlink(&victim, &link).expect("a link");

        assert!(write_new(&link, b"new", PUBLIC, |_| Ok(())).is_err());

        assert_eq!(fs::read(&link).expect("the link is still there"), b"mine");
    }
}
