//! The command line: clap's types and nothing else.
//!
//! The comments on fields, variants and commands are the help texts; the man pages
//! and completions are generated from them. This module must not know about stores, files
//! or the environment.
//!
//! Each command is a variant of `Invocation`, with one struct of arguments. A public struct cannot
//! get a new field. Before its command gets a new option, leave a frozen copy in
//! `compat/command_line.rs`, and make the struct here private under another name, like `RunOptions`.

#![expect(
    rustdoc::broken_intra_doc_links,
    reason = "the comments are help texts, in which [:PORT] is not a link"
)]

mod advice;
mod alert;
mod command;
mod completions;
mod crontab;
mod every;
#[cfg(test)]
mod fuzz;
mod help;
mod lease;
mod maintenance;
mod report;
mod run;
mod since;
mod store;
mod stray_word;
mod unexpanded;
mod units;
pub(crate) mod values;

pub use advice::advice;
pub(crate) use advice::{may_be_suggested, resembles};
pub(crate) use alert::AlertArgs;
pub use command::command;
pub(crate) use command::{Invocation, command_for};
pub use completions::completions;
pub(crate) use crontab::{CrontabArgs, CrontabFormat};
pub(crate) use every::{parse_every, replace_random_with_earliest};
pub(crate) use help::is_connection_option;
pub use help::{connection, first_steps, with_help};
pub(crate) use lease::AcquireOptions;
pub use lease::{CheckArgs, LeaseArgs, LockArgs, ReleaseArgs, RenewArgs, WakeArg};
pub use maintenance::{
    BlockArgs, CompletionsArgs, ConfigArgs, ConfigCommand, ConfigShowArgs, DoctorArgs,
    ForceReleaseArgs, GcArgs, KeyArgs, KeyOnlyArgs, RetireArgs,
};
pub(crate) use maintenance::{BlockOptions, InitOptions, ResolveArgs, WithPattern};
pub use report::{HistoryArgs, KeysArgs, LanesArg, MetricsArgs, StatusArgs};
pub use run::LeftoversArg;
pub(crate) use run::{
    KillModeArg, OPTIONS_OF_EVERY, RunOptions, TriggerArg, advice_on_missing_every,
};
pub use since::Since;
pub use store::{LogFormat, SslModeArg, StoreArgs};
pub(crate) use stray_word::StrayWord;
pub(crate) use unexpanded::UnexpandedLine;
pub(crate) use units::advice_on_units;

// These are public paths of items that are defined elsewhere. dblock does not use them.
pub use crate::compat::command_line::{AcquireArgs, Cli, Command, InitArgs, RunArgs};
pub use crate::durations::{duration, positive_duration};
