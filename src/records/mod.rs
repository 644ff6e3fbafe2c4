//! What a key stores beside its leases: which hidden row holds which record, and in which column.
//! All of it is a stored format, which hosts of different versions read and write together.

mod ledger;
mod mark;
pub(crate) mod text_row;

pub(crate) use ledger::{Ledger, Told};
pub(crate) use mark::{Condition, Mark, MarkCheck, MarkKind};
