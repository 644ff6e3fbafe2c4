//! The command line: clap's types and nothing else.
//!
//! The comments on fields, variants and commands are the help texts; the man pages
//! and completions are generated from them. This module must not know about stores, files
//! or the environment.

#![expect(
    rustdoc::broken_intra_doc_links,
    reason = "the comments are help texts, in which [:PORT] is not a link"
)]

mod advice;
mod command;
mod completions;
mod every;
mod extra;
#[cfg(test)]
mod fuzz;
mod help;
mod lease;
mod maintenance;
mod report;
mod since;
mod store;
mod values;

pub use advice::advice;
pub(crate) use command::command_for;
pub use command::{Cli, Command, command};
pub use completions::completions;
pub(crate) use every::{earliest_times, every};
pub(crate) use extra::{
    AcquireExtras, AlertArgs, CrontabArgs, CrontabFormat, InitExtras, RunExtras, Trigger, extras,
};
pub(crate) use help::is_connection;
pub use help::{connection, first_steps, with_help};
pub use lease::{
    AcquireArgs, CheckArgs, LeaseArgs, LeftoversArg, LockArgs, ReleaseArgs, RenewArgs, RunArgs,
    WakeArg,
};
pub use maintenance::{
    BlockArgs, CompletionsArgs, ConfigArgs, ConfigCommand, ConfigShowArgs, DoctorArgs,
    ForceReleaseArgs, GcArgs, InitArgs, KeyArgs, KeyOnlyArgs, RetireArgs,
};
pub use report::{HistoryArgs, KeysArgs, LanesArg, MetricsArgs, StatusArgs};
pub use since::Since;
pub use store::{LogFormat, SslModeArg, StoreArgs};
pub(crate) use values::{FOREVER, has_months, lacks_unit, retention};
pub use values::{duration, positive_duration};
