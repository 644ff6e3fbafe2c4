//! From a command line to an exit status: `program.rs` parses it, and `dispatch.rs` runs its command.

pub(super) mod dispatch;
pub(super) mod parsing;
pub(crate) mod program;
#[cfg(test)]
pub(crate) mod simulated;
pub(super) mod usage;
