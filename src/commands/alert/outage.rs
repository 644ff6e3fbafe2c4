//! The file in which a host remembers that it has told of an outage, which the store cannot.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::geteuid;

use super::receiver::Receiver;
use crate::config::{self, Sources};
use crate::output::Console;
use crate::store::Endpoint;
use crate::system::moment::HostTime;

pub(super) struct OutageMark {
    /// Where it may be, the best place first.
    paths: Vec<PathBuf>,
}

impl OutageMark {
    /// The mark is named after the `store`. If the settings are too broken to show one, it is named
    /// after what the line says about it, so a line that works again has to look for both.
    pub(super) fn of(receiver: &Receiver, store: Option<&dyn Endpoint>, sources: &Sources) -> Self {
        let store = store.map(Endpoint::identity);
        let mut paths = Vec::new();
        for subject in store.into_iter().chain([sources.choice_of_store()]) {
            // Several hosts may share a home directory.
            let place = format!("{} {} {subject}", receiver.host, geteuid());
            let name = format!("{}-{:08x}", receiver.key, crc32fast::hash(place.as_bytes()));
            let directories = config::state_directories().into_iter();
            paths.extend(directories.map(|directory| directory.join(&name)));
        }
        Self { paths }
    }

    /// Returns the beginning of the outage that has been told of, if there is one.
    pub(super) fn since(&self) -> Option<HostTime> {
        self.paths.iter().find_map(|path| {
            // In a shared directory, another user's file must not silence this one's alerts.
            let facts = fs::symlink_metadata(path).ok()?;
            let is_own = facts.is_file() && facts.uid() == geteuid().as_raw();
            if !is_own {
                return None;
            }
            let since = fs::read_to_string(path).ok()?.trim().parse().ok()?;
            Some(HostTime::from_unix_millis(since))
        })
    }

    pub(super) fn set(&self, since: HostTime, console: Console) {
        let write = |path: &Path| -> io::Result<()> {
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::remove_file(path).ok();
            writeln!(File::create_new(path)?, "{}", since.unix_millis())
        };
        if self.paths.iter().all(|path| write(path).is_err()) {
            console.warn(
                &"warning: each start will report this outage; set XDG_STATE_HOME to a writable \
                  directory",
            );
        }
    }

    pub(super) fn clear(&self) {
        for path in &self.paths {
            fs::remove_file(path).ok();
        }
    }
}
