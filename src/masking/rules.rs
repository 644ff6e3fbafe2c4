//! The sets of rules by which secrets are searched for. Pure.

use super::inner_words;
use super::names::{self, Value};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rules {
    Current,
    /// These also take `-pVALUE` for a password in a program that is not known, if the value looks like one,
    /// and the path of a likely ping for a token.
    Wary,
    /// Those of version 0.2.2. They decide whether a query is part of a key of `dblock crontab`,
    /// and whether it accepts a URL, so what they find must not change.
    OfKeys,
}

impl Rules {
    /// Returns whether an option, variable or header of this name makes its value a secret.
    pub(super) fn is_secret(self, name: &str, value: Value<'_>) -> bool {
        if !names::has_stem(name) {
            return false;
        }
        names::has_secret_ending(name, value)
            || (self != Self::OfKeys && inner_words::is_secret(name, value))
    }
}
