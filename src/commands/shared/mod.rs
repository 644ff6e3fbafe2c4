//! Steps that several commands have in common.

pub(super) mod batches;
pub(super) mod exits;
pub(super) mod operator_entries;
pub(super) mod settings_check;
pub(super) mod short_lease;
pub(super) mod trial;
