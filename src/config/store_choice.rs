//! How a command has chosen its store, which is known even if the settings are broken.

use std::ffi::OsString;
use std::fmt;

use crate::masking::without_passwords;

/// Its text has no password, and names local files, so it is a stored format. Masking the URL is
/// costly, and waits until the text is needed.
#[derive(Default)]
pub(crate) struct StoreChoice {
    pub(super) is_local: bool,
    pub(super) url: OsString,
    pub(super) config: OsString,
}

impl fmt::Display for StoreChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let url = without_passwords(&self.url.to_string_lossy());
        write!(f, "{} {url} {}", self.is_local, self.config.display())
    }
}
