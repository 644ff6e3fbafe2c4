//! The two files of an alert line on its host.

use super::recipient::Recipient;
use crate::alert::HostMemory;
use crate::commands::state_file::StateFile;
use crate::config::Sources;
use crate::output::Console;
use crate::store::Endpoint;
use crate::system::moment::HostTime;

/// Exists once `store-down` was sent, and until `store-up` is. Earlier versions read
/// it too, so it can hold nothing but the outage's beginning.
pub(super) struct OutageMark(StateFile);

impl OutageMark {
    /// The mark is named after the `store`. If the settings are too broken to show one, it is named
    /// after what the line says about it, so a line that works again has to look for both.
    pub(super) fn of(
        recipient: &Recipient,
        store: Option<&dyn Endpoint>,
        sources: &Sources,
    ) -> Self {
        let store = store.map(Endpoint::identity);
        let subjects = Vec::from_iter(store.into_iter().chain([sources.choice_of_store()]));
        Self(StateFile::about(
            recipient.key.as_str(),
            &recipient.host,
            &subjects,
        ))
    }

    /// Returns the beginning of the outage that was sent, if there is one.
    pub(super) fn since(&self) -> Option<HostTime> {
        self.0
            .read(|text| text.parse().ok().map(HostTime::from_unix_millis))
    }

    pub(super) fn set(&self, since: HostTime, console: Console) {
        if !self.0.write(&since.unix_millis().to_string()) {
            console.warn(
                &"warning: each start will report this outage; set XDG_STATE_HOME to a writable \
                  directory",
            );
        }
    }

    pub(super) fn clear(&self) {
        self.0.remove();
    }
}

/// Has the line's [`HostMemory`]. Without that the line only knows fewer causes, so a file that cannot
/// be read or written is no error.
pub(super) struct MemoryFile(StateFile);

impl MemoryFile {
    pub(super) fn of(recipient: &Recipient, store: &dyn Endpoint) -> Self {
        let prefix = format!("{}-memory", recipient.key);
        Self(StateFile::about(
            &prefix,
            &recipient.host,
            &[store.identity()],
        ))
    }

    pub(super) fn read(&self) -> HostMemory {
        self.0
            .read(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// Returns whether it could be written.
    pub(super) fn write(&self, memory: &HostMemory) -> bool {
        serde_json::to_string(memory).is_ok_and(|json| self.0.write(&json))
    }
}
