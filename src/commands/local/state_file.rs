//! A small file in which this host remembers something while the store is unavailable.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::geteuid;

use crate::config;
use crate::system::replacement::{PUBLIC, write_and_rename};

pub(in crate::commands) struct StateFile {
    /// The file's possible paths, in order of preference.
    paths: Vec<PathBuf>,
}

impl StateFile {
    /// Returns the file named after the first of the `subjects`, with the other subjects as fallback
    /// names. The names are a stored format.
    pub(in crate::commands) fn new(prefix: &str, host: &str, subjects: &[String]) -> Self {
        let mut paths = Vec::new();
        for subject in subjects {
            // Several hosts may share a home directory.
            let place = format!("{host} {} {subject}", geteuid());
            let name = format!("{prefix}-{:08x}", crc32fast::hash(place.as_bytes()));
            for directory in config::state_directories() {
                paths.push(directory.join(&name));
            }
        }
        Self { paths }
    }

    /// Returns the parsed contents of the first copy that `parse` accepts.
    pub(in crate::commands) fn read<T>(&self, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        self.paths
            .iter()
            .find_map(|path| parse(read_if_owned(path)?.trim()))
    }

    /// Returns the texts of the files with a prefix, whatever their subjects and hosts.
    pub(in crate::commands) fn read_all(prefix: &str) -> Vec<String> {
        #[cfg(test)]
        crate::system::simulated::answer!(|host| {
            let is_named = |path: &Path| {
                path.file_name()
                    .is_some_and(|name| name.to_string_lossy().starts_with(prefix))
            };
            let files = host.files.iter().filter(|(path, _)| is_named(path));
            files.map(|(_, text)| text.clone()).collect()
        });

        let mut texts = Vec::new();
        for directory in config::state_directories() {
            let Ok(entries) = fs::read_dir(directory) else {
                continue;
            };
            for entry in entries.flatten() {
                if entry.file_name().to_string_lossy().starts_with(prefix)
                    && let Some(text) = read_if_owned(&entry.path())
                {
                    texts.push(text);
                }
            }
        }
        texts
    }

    /// Returns whether the line could be written anywhere.
    pub(in crate::commands) fn write(&self, line: &str) -> bool {
        #[cfg(test)]
        crate::system::simulated::answer!(|host| {
            host.files.insert(self.paths[0].clone(), line.to_owned());
            true
        });

        for path in &self.paths {
            if write_line(path, line).is_ok() {
                return true;
            }
            // Remove the old copy if the write fails, as on a full disk. It would hide the copy at
            // the next path.
            fs::remove_file(path).ok();
        }
        false
    }

    pub(in crate::commands) fn remove(&self) {
        #[cfg(test)]
        crate::system::simulated::answer!(|host| host
            .files
            .retain(|path, _| !self.paths.contains(path)));

        for path in &self.paths {
            fs::remove_file(path).ok();
        }
    }
}

fn write_line(path: &Path, line: &str) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    write_and_rename(path, format!("{line}\n").as_bytes(), PUBLIC, |_| Ok(()))
}

/// Reads a file only if this user owns it. In a shared directory, another user's file must not
/// suppress this user's messages.
fn read_if_owned(path: &Path) -> Option<String> {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.files.get(path).cloned());

    let metadata = fs::symlink_metadata(path).ok()?;
    if !metadata.is_file() || metadata.uid() != geteuid().as_raw() {
        return None;
    }
    fs::read_to_string(path).ok()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{chown, symlink};

    use super::*;
    use crate::system::skip::skipped;

    #[test]
    fn neither_a_link_nor_the_file_of_another_user_is_read() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("file");
        fs::write(&file, "state").expect("a file");
        assert_eq!(read_if_owned(&file).as_deref(), Some("state"));

        let link = directory.path().join("link");
        symlink(&file, &link).expect("a link");
        assert_eq!(read_if_owned(&link), None);

        if chown(&file, Some(geteuid().as_raw() + 1), None).is_ok() {
            assert_eq!(read_if_owned(&file), None);
        } else {
            skipped("only root can give a file away");
        }
    }
}
