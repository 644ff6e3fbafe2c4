//! Shell scripts as text. It does no I/O, and knows nothing of crontabs.
//!
//! | file | contents |
//! |---|---|
//! | `shell.rs`, `syntax.rs`, `steps.rs` | the words and operators of a command; its structure; the programs that it starts |
//! | `lines.rs` | the words and operators of a whole script, with its comments and here-documents |
//! | `inline_script.rs`, `obstacle.rs` | the script in the arguments of `sh -c`, if it can be read for certain; why it cannot |
//! | `words.rs`, `dispatchers.rs` | the lists of tests and the like; the commands that only start a framework's tasks |
//! | `redirections.rs` | where a command sends its output |
//! | `requests.rs` | whether a request with curl or wget is more than a ping |
//! | `verdict/` | whether a script has worked |
//! | `skips.rs` | what the rest of a line does on a host that skips the job |
//! | `roles.rs`, `nesting.rs` | for advice only: which program seems to be the job; the scripts and groups around it |

pub(crate) mod dispatchers;
pub(crate) mod inline_script;
mod lines;
pub(crate) mod nesting;
pub(crate) mod obstacle;
pub(crate) mod redirections;
pub(crate) mod requests;
pub(crate) mod roles;
pub(crate) mod shell;
pub(crate) mod skips;
pub(crate) mod steps;
pub(crate) mod syntax;
pub(crate) mod verdict;
mod words;
