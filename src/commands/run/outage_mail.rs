//! Limits what cron mails during an outage: for each job, this host says so once, and again each day.

use crate::commands::refusal::Refused;
use crate::commands::state_file::StateFile;
use crate::lock::Key;
use crate::schedule::Due;
use crate::store::Endpoint;
use crate::system::moment::HostTime;

/// The file that has the last start which has reported the outage.
pub(super) struct OutageMail(StateFile);

impl OutageMail {
    pub(super) fn of(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        let subject = format!("{} {key}", store.identity());
        Self(StateFile::about("dblock-outage", host, &[subject]))
    }

    /// Silences the refusal of a start that could not reach the store, unless it is the one to report that.
    pub(super) fn limit(&self, refused: &mut Refused, due: &Due) {
        let last = self
            .0
            .read(|text| text.parse().ok().map(HostTime::from_unix_millis));
        if last.is_some_and(|started| !due.is_a_day_after(started)) {
            refused.is_repeated = true;
        } else if self.0.write(&due.started.unix_millis().to_string()) {
            refused.add_remark("while that lasts, this host says so once a day");
        }
    }

    /// Notes that the store has answered, so that the next outage is reported at once.
    pub(super) fn reset(&self) {
        self.0.remove();
    }
}
