//! The sets of rules by which secrets are searched for. Pure.

use super::inner_words;
use super::names::{self, Value};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rules {
    Current,
    /// Like `Current`, but also masks `-pVALUE` in an unknown program if the value looks like a
    /// password, and the path of a likely ping URL.
    Wary,
    /// The rules of version 0.2.2. They decide whether `dblock crontab` includes a URL's query in a
    /// key, and whether it accepts a URL, so what they find must not change.
    FrozenForKeys,
}

impl Rules {
    /// Returns whether an option, variable or header of this name makes its value a secret.
    pub(super) fn is_secret(self, name: &str, value: Value<'_>) -> bool {
        if !names::has_secret_stem(name) {
            return false;
        }
        names::has_secret_ending(name, value)
            || (self != Self::FrozenForKeys && inner_words::is_secret(name, value))
    }
}
