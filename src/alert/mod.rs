//! Decides which notifications `dblock alert` sends, by comparing the keys with what was last sent to
//! the recipient. Pure: the caller passes in what it has read, the time, and its [`Effects`].
//!
//! An *incident* is one trouble of one key: a beginning, a reminder each day, and a recovery. The
//! *ledger*, in the store, has what was last sent. Each host also has two files: the mark of an
//! outage, and a [`HostMemory`].
//!
//! | which messages are sent if … | read |
//! |---|---|
//! | the store cannot be used or is back, or the settings are broken | `round.rs`: [`Round::plan`] |
//! | a delivery or a write fails | `delivery.rs` |
//! | anything happens to a key | `update.rs`, which runs the stages below in order |
//! | a job fails, hangs, is overdue, is blocked or recovers | `condition.rs` says what is true now, `sent.rs` what was last sent, and `incident.rs` what follows |
//! | a block, an outage or a restore is the cause | `inhibit/`, which `condition.rs` asks |
//! | a service is down, or up again | the top of `condition.rs`, and `inhibit/service.rs` |
//! | the trouble comes and goes | `flapping.rs` |
//! | a job succeeds again after due times without a success | `missed.rs` |
//! | a long run covers a due time | `unserved.rs` |
//! | a job is started a second time | `restarts.rs` |
//! | a host has an old crontab or two users, or is lost | `hosts.rs` |
//! | a restore has removed an open incident from the ledger | `forgotten.rs` |
//! | the store was restored at another address | `lineage.rs` |
//! | several keys have one cause, or the store was briefly unavailable | `background.rs` and `short_outage.rs`, which change only the words |
//!
//! `health/` diagnoses a key. Its table in `kind.rs` makes MISMATCH and MISSED warnings, and all
//! other kinds critical, unless a diagnosis says that it is only a warning.
//!
//! # Adding a rule
//!
//! - Whether a diagnosis counts now, or with which severity: `KeyCondition::evaluate`. `metrics` follows.
//! - When an incident is notified, repeated or ended: one of the four `handle_` methods of `Incident`. How often it is
//!   repeated: `Incident::remind_if_due`.
//! - A notification outside incidents: a variant of [`Notification`], a stage in `update.rs` such as
//!   `restarts.rs`, and its words in `views/alert/item.rs`. The stage has to record what was sent,
//!   through a field of [`KeyUpdate`] that `delivery.rs` writes, or each round sends it again.
//!
//! Hosts of the previous release may share the ledger. Never record what they would correct, or the
//! hosts take turns at sending trouble and recovery. `tests.rs` has examples to copy.

mod background;
mod cause;
mod condition;
mod delivery;
mod flapping;
mod forgotten;
mod hosts;
mod incident;
mod inhibit;
mod lineage;
mod memory;
mod missed;
mod notification;
mod restarts;
mod round;
mod sent;
#[cfg(test)]
mod service_tests;
mod short_outage;
#[cfg(test)]
mod tests;
mod unserved;
mod update;

pub(crate) use cause::{Background, SharedCause};
pub(crate) use delivery::Effects;
pub(crate) use memory::HostMemory;
pub(crate) use notification::{
    Alert, AlertReport, KeyUpdate, Maintenance, Notification, StoreDown, StoreUp,
};
pub(crate) use round::{Reading, Round, RoundPlan, StoredLedger, TOLERATED_OUTAGE};
pub(crate) use short_outage::{ShortOutage, ShortOutages};
pub(crate) use update::severity_of;
