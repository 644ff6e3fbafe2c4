//! Whether a standby has to hold back before it restarts a scheduled job.

use crate::system::clock::Tick;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HoldBack {
    No,
    /// A call has failed, and the store has not been seen to accept writes since.
    OnceStoreIsBack,
    Until(Tick),
}
