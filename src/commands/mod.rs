//! The commands. `program.rs` parses the command line, and `dispatch.rs` runs its command.

mod alert;
mod block;
mod by_hand;
mod check;
mod claim;
mod config_show;
mod crontab;
mod destination;
mod dispatch;
mod doctor;
mod exits;
mod force_release;
mod gc;
mod history;
mod init;
mod listing;
mod metrics;
mod nested;
mod probe;
pub(crate) mod program;
mod refusal;
mod run;
mod session;
mod status;
mod trial;
mod usage;
mod watch;
