//! Rows that hold a text instead of a lease. No version of dblock shows or obeys them, and they
//! need neither a table nor a grant of their own.

use crate::lock::{Claimant, Grant, Key, Now, Owner, Row, TEXT_MAX_CHARS, Token};

/// The room in a row's four text columns, in characters.
pub(crate) const ROOM: usize = 4 * TEXT_MAX_CHARS;

impl Row {
    /// Returns a row with a text that fits into [`ROOM`]. Its new owner id makes a concurrent
    /// change of the slot fail.
    pub(crate) fn with_text(key: &Key, slot: u16, text: &str, now: Now) -> Self {
        let letters = Vec::from_iter(text.chars());
        let mut parts = letters.chunks(TEXT_MAX_CHARS).map(String::from_iter);
        let mut part = || parts.next().unwrap_or_default();
        let claimant = Claimant {
            host: part(),
            user: part(),
            command: part(),
            note: Some(part()),
            pid: 0,
        };
        let grant = Grant {
            key: key.clone(),
            slot,
            owner: Owner::generate(),
            token: Token(1),
        };
        Self::released(grant, claimant, now)
    }

    pub(crate) fn text(&self) -> String {
        let who = &self.claimant;
        let note = who.note.as_deref().unwrap_or_default();
        [&*who.host, &who.user, &who.command, note].concat()
    }
}
