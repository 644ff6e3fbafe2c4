//! What an acquisition remembers, in parts. Each part changes only through its own methods.

mod check_ins;
mod contact;
mod hold_back;
mod key_view;
mod queue_entry;
mod retries;
mod stray_rows;

pub(super) use check_ins::{CheckIns, Pending};
pub(super) use contact::StoreContact;
pub(super) use hold_back::HoldBack;
pub(super) use key_view::KeyView;
pub(super) use queue_entry::QueueEntry;
pub(super) use retries::Retries;
pub(super) use stray_rows::StrayRows;
