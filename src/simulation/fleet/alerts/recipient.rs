//! A recipient of alerts: its ledger, and the messages that it gets.

use super::earlier;
use super::message::{Event, Message};
use super::plan::HOUR;
use crate::alert::Notification;
use crate::health::{AlertSeverity, Overview};
use crate::simulation::fleet::alert_host::{AlertHost, Delivery};
use crate::simulation::world::key;
use crate::store::memory::Memory;

pub(super) struct Recipient {
    /// Its host with the current version. A host of 0.2.1 may overtake that one.
    host: AlertHost,
    pub messages: Vec<Message>,
}

impl Recipient {
    /// How long the command of an unreliable recipient fails at a time.
    pub(super) const DOWN_FOR: u32 = 5 * HOUR;

    pub(super) fn is_down_at(minute: u32) -> bool {
        minute % (17 * HOUR) < Self::DOWN_FOR
    }

    pub(super) fn new(name: &str) -> Self {
        Self {
            host: AlertHost::new(name),
            messages: Vec::new(),
        }
    }

    pub(super) fn alert(
        &mut self,
        store: &mut Memory,
        overview: Option<&Overview>,
        delivery: Delivery,
        minute: u32,
    ) {
        let (mut events, mut severity) = (Vec::new(), AlertSeverity::Info);
        self.host
            .play_round(store, overview, delivery, &mut |notification| {
                events.push(event_of(notification));
                severity = severity.max(notification.severity());
            });
        if let (Some(overview), Delivery::IsOvertaken) = (overview, delivery) {
            let (mut ledger, own_key) = (self.host.read_ledger(store).ledger, &self.host.recipient);
            let mut entry = ledger.entries().remove(&key()).unwrap_or_default();
            (entry, events) = earlier::alert(overview, entry, store.now.store_time());
            severity = AlertSeverity::Critical;
            let slots = Vec::from_iter(ledger.update([(&key(), &entry)]));
            let rows = store.keys.entry(own_key.clone()).or_default();
            ledger.write(own_key, &slots, rows, store.now);
        }
        if !events.is_empty() {
            self.messages.push(Message {
                minute,
                events,
                severity,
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
