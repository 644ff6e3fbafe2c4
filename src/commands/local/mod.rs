//! What commands check, remember and write on this host, without the store.

pub(super) mod daily_mail;
pub(super) mod destination;
pub(super) mod host;
pub(super) mod programs;
pub(super) mod scheduled_start;
pub(super) mod short_outages;
pub(super) mod state_file;
