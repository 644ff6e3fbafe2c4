//! What is wrong with a key, how grave it is, and what to do about it. Pure: the commands read the
//! facts from the store, and `views/` shows the results.

pub(crate) mod diagnosis;
mod mismatch;

pub(crate) use diagnosis::{Diagnosis, Trouble};
pub(crate) use mismatch::dropped;
