//! The commands. Each has a file or a folder, and these folders serve them all:
//!
//! | folder | contents |
//! |---|---|
//! | `start/` | from a command line to an exit status |
//! | `session/` | one invocation's console, settings and store |
//! | `claim/` | asking for a lock, waiting for it, and being refused |
//! | `listing/` | reading and filtering many keys |
//! | `local/` | this host's checks, state files and output |
//! | `shared/` | other steps that several commands have in common |

mod alert;
mod block;
mod by_hand;
mod check;
mod claim;
mod config_show;
mod crontab;
mod doctor;
mod force_release;
mod gc;
mod history;
mod hosts;
mod init;
mod listing;
mod local;
mod metrics;
mod rerun;
mod resolve;
mod retire;
mod run;
mod session;
mod shared;
pub(crate) mod start;
mod status;
