//! The known causes of trouble. A cause *inhibits* the usual alarm: the notification waits, has a
//! lower severity, or names the cause.

pub(super) mod maintenance;
pub(super) mod outage;
pub(super) mod restore;
pub(super) mod service;
