//! Types and functions that only programs built on a released version need. Their shapes are
//! frozen. They forward to the rest of dblock, which never imports them.

pub(crate) mod calls;
pub(crate) mod command_line;
pub(crate) mod first_release;
