//! The order in which hosts ask for the lock if the user has given no preference: that of their names.
//! All jobs then run on the same host while it is up, so an upload finds the file that the dump has written.

use std::collections::BTreeSet;

use super::sighting::stored_host_name;
use crate::records::roster::RosterEntry;
use crate::schedule::decision::due::ScheduledStart;
use crate::schedule::decision::preference::{Preference, is_name_of};
use crate::schedule::state::ScheduleState;

impl ScheduleState {
    /// Returns an invocation's place among the job's hosts, or `None` if it waits for nobody.
    pub(in crate::schedule) fn preference_by_name(
        &self,
        start: &ScheduledStart,
    ) -> Option<Preference> {
        let own_name = stored_host_name(start).to_lowercase();
        let is_own = |entry: &RosterEntry| is_name_of(&own_name, &entry.host);
        let hosts: Vec<_> = self
            .hosts()
            .filter(|entry| is_own(entry) || !self.is_absent(entry))
            .collect();

        // Pods and CI runners have a new name each time, and waiting for a former one would be in vain.
        let end_of_previous_due_time = start.due_at.midpoint(start.previous).taken_as_store_time();
        let has_come_back = |entry: &&RosterEntry| {
            if is_own(entry) {
                entry.first_seen < end_of_previous_due_time
            } else {
                entry.first_seen < entry.last_seen()
            }
        };
        if !hosts.iter().any(has_come_back) {
            return None;
        }

        let others: BTreeSet<_> = hosts
            .iter()
            .filter(|entry| !is_own(entry))
            .map(|entry| entry.host.to_lowercase())
            .collect();
        let hosts_ahead = others.iter().filter(|name| **name < own_name).count();
        Preference::behind(hosts_ahead, others.len())
    }
}
