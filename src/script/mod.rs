//! Shell scripts as text. It does no I/O, and knows nothing of crontabs.
//!
//! | file | contents |
//! |---|---|
//! | `shell.rs`, `syntax.rs`, `steps.rs` | the words and operators of a command; its structure; the programs that it starts |
//! | `inline_script.rs` | the script in the arguments of `sh -c`, if it can be read for certain |
//! | `redirections.rs` | where a command sends its output |
//! | `roles.rs` | which of a command's programs is the job |
//! | `requests.rs` | whether a request with curl or wget is more than a ping |

pub(crate) mod dispatchers;
pub(crate) mod inline_script;
pub(crate) mod nesting;
pub(crate) mod redirections;
pub(crate) mod requests;
pub(crate) mod roles;
pub(crate) mod shell;
pub(crate) mod skips;
pub(crate) mod steps;
pub(crate) mod syntax;
pub(crate) mod verdict;
