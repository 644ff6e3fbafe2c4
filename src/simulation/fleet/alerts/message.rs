//! What the oracle needs to know of a message.

use crate::health::AlertSeverity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Trouble,
    Reminder,
    Recovered,
    Missed,
}

#[derive(Debug)]
pub(super) struct Message {
    pub minute: u32,
    pub events: Vec<Event>,
    pub severity: AlertSeverity,
}
