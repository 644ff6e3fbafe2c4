//! The command line: clap's types and nothing else.
//!
//! The comments on fields, variants and commands are the help texts; the man pages
//! and completions are generated from them. This module must not know about stores, files
//! or the environment.
//!
//! Each command is a variant of `Invocation`, with one struct of arguments.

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
mod patterns;
mod report;
mod run;
mod since;
mod store;
mod stray_word;
mod unexpanded;
mod units;
pub(crate) mod values;

pub(crate) use advice::advice;
pub(crate) use advice::{may_be_suggested, resembles};
pub(crate) use alert::AlertArgs;
pub use command::command;
pub(crate) use command::{Invocation, command_for};
pub use completions::completions;
pub(crate) use crontab::{CrontabArgs, CrontabFormat};
pub(crate) use every::{parse_every, replace_random_with_earliest};
pub(crate) use help::is_connection_option;
pub(crate) use help::{connection, first_steps, with_help};
pub(crate) use lease::AcquireOptions;
pub(crate) use lease::{CheckArgs, LockArgs, ReleaseArgs, RenewArgs, WakeArg};
pub(crate) use maintenance::{BlockOptions, InitOptions, ResolveArgs, WithPattern};
pub(crate) use maintenance::{
    CompletionsArgs, ConfigArgs, ConfigCommand, DoctorArgs, ForceReleaseArgs, GcArgs, KeyArgs,
    KeyOnlyArgs, RerunArgs, RetireArgs,
};
pub(crate) use patterns::PatternArgs;
pub(crate) use report::{HistoryArgs, HostsArgs, LanesArg, MetricsArgs, StatusArgs};
pub(crate) use run::LeftoversArg;
pub(crate) use run::{
    KillModeArg, OPTIONS_OF_EVERY, RunOptions, TriggerArg, advice_on_missing_every,
};
pub(crate) use since::Since;
pub(crate) use store::LogFormat;
pub use store::StoreArgs;
pub(crate) use stray_word::StrayWord;
pub(crate) use unexpanded::UnexpandedLine;
pub(crate) use units::advice_on_units;
