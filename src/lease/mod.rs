//! The lease lifecycle, from the first attempt to the release: pure state machines, and the
//! thread that calls the store.

pub(crate) mod acquire;
pub(crate) mod call;
pub(crate) mod events;
pub(crate) mod hold;
pub(crate) mod obtain;
pub(crate) mod renewer;
mod store_thread;
mod timeline;
pub(crate) mod turns;

pub(crate) use hold::Loss;
pub(crate) use timeline::{GraceError, Timeline};
