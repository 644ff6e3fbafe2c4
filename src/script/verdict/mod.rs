//! Whether a script has worked.

mod exemptions;
pub(crate) mod observed;
pub(crate) mod rules;
