//! Linux, as far as dblock needs it: the clock, signals, the terminal, processes, and
//! the state in which this process was started.
//!
//! Nothing here knows locks.

pub mod clock;
mod disposition;
pub(crate) mod doorbell;
pub mod errors;
pub(crate) mod files;
pub(crate) mod fork;
pub(crate) mod group;
pub(crate) mod keyboard;
pub mod origin;
pub mod processes;
pub mod shell;
pub mod signals;
pub mod terminal;
