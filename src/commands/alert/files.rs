//! The two state files that a `dblock alert` line keeps on its host.

use serde::{Deserialize, Serialize};

use super::recipient::Recipient;
use crate::alert::HostMemory;
use crate::commands::local::state_file::StateFile;
use crate::config::{Settings, Sources};
use crate::output::Console;
use crate::store::Endpoint;
use crate::system::moment::HostTime;

/// A file that exists from the `store-down` alert until the `store-up` alert. Earlier versions read
/// the file too, so it must contain only the outage's start time.
pub(super) struct OutageMark(StateFile);

impl OutageMark {
    /// The file is named after `store`. If broken settings leave the store unknown, the name comes
    /// from the line's store options instead. Once the settings are fixed, both names have to be
    /// checked.
    pub(super) fn new(
        recipient: &Recipient,
        store: Option<&dyn Endpoint>,
        sources: &Sources,
    ) -> Self {
        let mut subjects = Vec::new();
        if let Some(store) = store {
            subjects.push(store.identity());
        }
        subjects.push(sources.store_choice().to_string());

        Self(StateFile::new(
            recipient.key.as_str(),
            &recipient.host,
            &subjects,
        ))
    }

    /// Returns this alert line's outage mark for a former address of the store.
    pub(super) fn for_former_address(recipient: &Recipient, place: MemoryOrigin) -> Self {
        Self(StateFile::new(
            recipient.key.as_str(),
            &place.host,
            &[place.server],
        ))
    }

    /// Returns the start time of the reported outage, if there is one.
    pub(super) fn since(&self) -> Option<HostTime> {
        self.0
            .read(|text| text.parse().ok().map(HostTime::from_unix_millis))
    }

    pub(super) fn set(&self, since: HostTime, console: Console) {
        if !self.0.write(&since.unix_millis().to_string()) {
            console.warn(
                &"warning: cannot record that this outage was reported, so every run of 'dblock \
                    alert' will report it again; to prevent that, set XDG_STATE_HOME to a \
                    writable directory",
            );
        }
    }

    pub(super) fn clear(&self) {
        self.0.remove();
    }
}

/// The host and the store address for which a `HostMemory` was saved.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MemoryOrigin {
    host: String,
    server: String,
    database: String,
}

/// The contents of a [`MemoryFile`]. Version 0.2.3 writes no place.
#[derive(Serialize, Deserialize)]
struct StoredMemory {
    #[serde(flatten)]
    memory: HostMemory,
    place: Option<MemoryOrigin>,
}

fn parse_memory(text: &str) -> Option<StoredMemory> {
    serde_json::from_str(text).ok()
}

/// Stores the alert line's [`HostMemory`]. Read and write errors are ignored: without the file,
/// alerts are still sent, but dblock can identify fewer causes.
pub(super) struct MemoryFile {
    file: StateFile,
    prefix: String,
    place: MemoryOrigin,
}

impl MemoryFile {
    /// The file is named after the server. If another database on that server already uses the file,
    /// the name includes the database too.
    pub(super) fn new(recipient: &Recipient, settings: &Settings) -> Self {
        let prefix = format!("{}-memory", recipient.key);
        let place = MemoryOrigin {
            host: recipient.host.clone(),
            server: settings.endpoint.identity(),
            database: settings.database().to_owned(),
        };

        let file_about = |subject| StateFile::new(&prefix, &place.host, &[subject]);
        let of_server = file_about(place.server.clone());
        let of_database = file_about(format!("{} {}", place.server, place.database));

        let owner = of_server.read(parse_memory).and_then(|stored| stored.place);
        let is_taken = owner.is_some_and(|owner| owner != place);
        let file = if is_taken { of_database } else { of_server };
        Self {
            file,
            prefix,
            place,
        }
    }

    pub(super) fn read(&self) -> HostMemory {
        self.file
            .read(parse_memory)
            .map(|stored| stored.memory)
            .unwrap_or_default()
    }

    /// Returns what this host remembers for the same recipient at other addresses.
    pub(super) fn memories_at_other_addresses(&self) -> Vec<(MemoryOrigin, HostMemory)> {
        let mut others = Vec::new();
        for text in StateFile::read_all(&self.prefix) {
            if let Some(stored) = parse_memory(&text)
                && let Some(place) = stored.place
                && place.host == self.place.host
                && place != self.place
            {
                others.push((place, stored.memory));
            }
        }
        others
    }

    /// Returns whether the file could be written.
    pub(super) fn write(&self, memory: &HostMemory) -> bool {
        let stored = StoredMemory {
            memory: memory.clone(),
            place: Some(self.place.clone()),
        };
        serde_json::to_string(&stored).is_ok_and(|json| self.file.write(&json))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memory_is_read_with_and_without_its_place() {
        let old = r#"{"last_report":1,"successes":{"a":{"at":6,"host":"web-1"}}}"#;
        let new = r#"{"last_report":1,"successes":{"a":{"at":6,"host":"web-1"}},"place":{"host":"web-1","server":"mysql at db:3306","database":"ops"}}"#;
        let memory: HostMemory = serde_json::from_str(old).expect("JSON");
        for (text, has_place) in [(old, false), (new, true)] {
            let stored = parse_memory(text).expect(text);
            assert_eq!(
                (&stored.memory, stored.place.is_some()),
                (&memory, has_place)
            );
        }
    }
}
