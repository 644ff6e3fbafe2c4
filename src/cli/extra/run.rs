//! The newer options of `run`.

use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::cli::values::up_to_a_year;

#[derive(Debug, Args)]
pub(crate) struct RunExtras {
    /// With --every, how late a start may be; default: a quarter of the period, for crontab fields from 1m to 1h
    #[arg(long, value_name = "D", value_parser = up_to_a_year, help_heading = "Lock")]
    pub grace: Option<Duration>,
    /// With --every, what has started this run; default: manual in a terminal, else scheduled
    #[arg(long, value_name = "HOW", value_enum, help_heading = "Lock")]
    pub trigger: Option<Trigger>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Trigger {
    /// A person, who is told at once why the job does not run
    Manual,
    /// A scheduler, which hears only of problems
    Scheduled,
}
