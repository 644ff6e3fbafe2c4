//! A recipient of alerts: its ledger, and the messages that it gets.

use super::earlier;
use super::message::{Event, Message};
use super::plan::HOUR;
use crate::alert::{HostMemory, Notification, Plan, Reading, Round, StoredLedger};
use crate::health::{AlertSeverity, Overview};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::Ledger;
use crate::simulation::world::key;
use crate::system::moment::HostTime;

/// The dblock of the host that gets the ledger's lock.
#[derive(Clone, Copy)]
pub(super) enum Version {
    Current,
    /// Its command exits with an error, and has passed nothing on.
    CurrentButFails,
    Earlier,
}

#[derive(Default)]
pub(super) struct Recipient {
    rows: Rows,
    /// The files of its host with the current version.
    memory: HostMemory,
    down_since: Option<HostTime>,
    pub messages: Vec<Message>,
}

impl Recipient {
    /// How long the command of an unreliable recipient fails at a time.
    pub(super) const DOWN_FOR: u32 = 5 * HOUR;

    pub(super) fn is_down_at(minute: u32) -> bool {
        minute % (17 * HOUR) < Self::DOWN_FOR
    }

    /// Notes a start that cannot reach the store.
    pub(super) fn miss_store(&mut self, now: HostTime) {
        self.down_since.get_or_insert(now);
    }

    pub(super) fn alert(&mut self, version: Version, overview: &Overview, minute: u32, now: Now) {
        let own_key = Key::from_store("receiver".into());
        let mut ledger = Ledger::read(std::slice::from_ref(&self.rows));
        let mut known = ledger.entries();
        // Also if the other host gets the lock, this one has started.
        let time = now.store_time();
        let mut round = Round::new(own_key.clone(), self.memory.clone(), self.down_since.take());
        let stored = StoredLedger::of(std::slice::from_ref(&self.rows), time);
        let Plan::Changes(mut changes) = round.plan(
            Reading::Keys {
                overview,
                stored,
                in_use: &[],
            },
            overview.now,
        ) else {
            panic!("the store answers");
        };
        self.memory = round.memory;
        self.memory.last_report = Some(time);
        let (entry, events, severity) = match version {
            Version::Current | Version::CurrentButFails => {
                let Some(update) = changes.updates.pop() else {
                    return;
                };
                crate::simulation::recording::record_message(std::slice::from_ref(&update));
                let events = Vec::from_iter(update.notifications.iter().map(event_of));
                let severity = update
                    .notifications
                    .iter()
                    .map(Notification::severity)
                    .max();
                match (version, update.entry_meanwhile) {
                    (Version::CurrentButFails, Some(entry)) => (entry, Vec::new(), None),
                    (Version::CurrentButFails, None) if !events.is_empty() => return,
                    _ => (update.entry, events, severity),
                }
            }
            Version::Earlier => {
                let entry = known.remove(&key()).unwrap_or_default();
                let (entry, events) = earlier::alert(overview, entry, now.store_time());
                (entry, events, None)
            }
        };
        let slots = Vec::from_iter(ledger.update([(&key(), &entry)]));
        ledger.write(&own_key, &slots, &mut self.rows, now);
        crate::simulation::recording::record_rows(&self.rows);
        if !events.is_empty() {
            self.messages.push(Message {
                minute,
                events,
                severity: severity.unwrap_or(AlertSeverity::Critical),
            });
        }
    }
}

fn event_of(notification: &Notification) -> Event {
    match notification {
        Notification::Trouble(_) => Event::Trouble,
        Notification::Reminder(_) => Event::Reminder,
        Notification::Recovered { .. } => Event::Recovered,
        Notification::Missed(_) => Event::Missed,
        Notification::Restarted { .. } => panic!("no line limits its tries"),
        Notification::Suspected { .. } => panic!("there is only one command"),
    }
}
