//! The lease lifecycle, from the first attempt to the release: pure state machines, and the
//! thread that calls the store.

pub(crate) mod acquire;
pub(crate) mod events;
pub(crate) mod hold;
pub(crate) mod obtain;
mod store_thread;
mod timeline;

pub(crate) use hold::Loss;
pub(crate) use timeline::{GraceError, Timeline};
