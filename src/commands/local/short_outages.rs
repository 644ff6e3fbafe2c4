//! The file in which runs note that they could not use the store, for this host's `dblock alert`.

use super::state_file::StateFile;
use crate::alert::ShortOutages;
use crate::store::{Endpoint, StoreError};
use crate::system::clock;

/// Errors are ignored, because only the words of an alert depend on the file.
pub(in crate::commands) struct ShortOutageFile(StateFile);

impl ShortOutageFile {
    pub(in crate::commands) fn new(store: &dyn Endpoint, host: &str) -> Self {
        Self(StateFile::new(
            "dblock-unreached",
            host,
            &[store.identity()],
        ))
    }

    pub(in crate::commands) fn read(&self) -> ShortOutages {
        let outages = self.0.read(|text| Some(ShortOutages::from_text(text)));
        outages.unwrap_or_default()
    }

    /// Notes the present time, if the error shows an outage. A deadlock between two calls does not.
    pub(in crate::commands) fn note_error(&self, error: &StoreError) {
        if error.is_outage() && !matches!(error, StoreError::Transient(_)) {
            self.add(&ShortOutages::at(clock::host_time()));
        }
    }

    /// Never call this under a lease, because a disk that hangs must not delay a renewal or a kill.
    pub(in crate::commands) fn add(&self, new: &ShortOutages) {
        if new.is_empty() {
            return;
        }

        let known = self.read();
        let mut all = known.clone();
        all.add(new);
        if all != known {
            self.0.write(&all.to_text());
        }
    }
}
