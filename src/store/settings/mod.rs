//! A store's connection settings and passwords, before they become an endpoint.

pub(super) mod field;
pub(super) mod fields;
pub(super) mod keywords;
pub(super) mod password_command;
pub(super) mod passwords;
pub(crate) mod secret;
pub(super) mod url_error;
