//! The blocks of `dblock block -- COMMAND`. Such a *pause* is short, and is renewed while its dblock lives.
//!
//! Its rows differ from other blocks in two ways: they have a TTL, and all have the pause's owner id.
//! An operator's block replaces both, in every version. So a pause can change just its own rows.

use std::time::Duration;

use super::row::add_duration;
use super::rules::Rows;
use super::{BLOCK_SLOT, Claimant, Holder, Key, Now, Owner, Phase, Row, State, Token};

/// How long a pause lasts after each renewal.
pub const PAUSE_TTL: Duration = Duration::from_secs(300);

/// After this long without a renewal, another pause may take over.
pub(crate) const PAUSE_STALE_AFTER: Duration = Duration::from_secs(90);

/// A pause replaces a block that has this little left, so that no job starts between the two.
pub(crate) const BLOCK_NEARLY_OVER: Duration = Duration::from_secs(15);

/// Who has paused some keys.
#[derive(Clone, Debug)]
pub struct Pauser {
    /// The id that all of its blocks have.
    pub owner: Owner,
    /// The process, and the reason.
    pub claimant: Claimant,
}

/// What a pause does to the block of a key. Each change may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PauseChange {
    /// Blocks the key, unless it has another block that is neither nearly over nor a stale pause.
    Place,
    /// Makes the pause's own block end this long from now, even if it has expired.
    Extend(Duration),
    /// Removes the pause's own block.
    Remove,
}

impl Holder {
    /// Returns whether this is a block of `dblock block -- COMMAND`.
    pub(crate) fn is_pause(&self) -> bool {
        self.state == State::Blocked && !self.ttl.is_zero()
    }

    /// Returns whether [`PauseChange::Place`] replaces this block.
    pub(crate) fn yields_to_pause(&self) -> bool {
        let is_stale = self.is_pause() && self.time_since_renewal() >= PAUSE_STALE_AFTER;
        is_stale || self.remaining <= BLOCK_NEARLY_OVER
    }
}

impl PauseChange {
    /// Applies the change to the rows of a key. A new block gets `token`.
    pub(crate) fn apply(self, rows: &mut Rows, key: &Key, by: &Pauser, token: Token, now: Now) {
        let is_own = |row: &Row| row.phase == Phase::Blocked && row.grant.owner == by.owner;
        match (self, rows.get_mut(&BLOCK_SLOT)) {
            (Self::Place, old) => {
                let in_force = old.and_then(|row| row.clone().holder(now));
                if in_force.is_none_or(|block| block.yields_to_pause()) {
                    let mut row = Row::block(key, Some(PAUSE_TTL), &by.claimant, token, now);
                    row.grant.owner = by.owner.clone();
                    row.ttl = PAUSE_TTL;
                    rows.insert(BLOCK_SLOT, row);
                }
            }
            (Self::Extend(duration), Some(row)) if is_own(row) => {
                row.expires_at = add_duration(now.clock, duration);
            }
            (Self::Remove, Some(row)) if is_own(row) => {
                rows.remove(&BLOCK_SLOT);
            }
            (Self::Extend(_) | Self::Remove, _) => {}
        }
    }
}
