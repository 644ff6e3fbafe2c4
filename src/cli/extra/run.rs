//! The newer options of `run`.

use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::cli::values::up_to_a_year;

#[derive(Debug, Args)]
pub(crate) struct RunExtras {
    /// Run the job until it has succeeded once under this key; others wait, and then exit with 0
    #[arg(long, help_heading = "Lock", conflicts_with_all = [
        "every", "once_per", "order", "shared", "slots", "slot_by", "busy_exit", "reentrant"])]
    pub once: bool,
    /// Do not run if a higher N has already started under this key, and exit with status 79
    #[arg(long, value_name = "N", value_parser = order, help_heading = "Lock",
        conflicts_with_all = ["every", "shared", "slots", "slot_by", "reentrant"])]
    pub order: Option<u64>,
    /// Hold the key together with other shared holders, but with nobody else
    #[arg(long, help_heading = "Lock", conflicts_with_all = ["every", "once_per", "slots", "slot_by"])]
    pub shared: bool,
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

fn order(text: &str) -> Result<u64, &'static str> {
    text.parse()
        .map_err(|_| "must be a whole number that rises with each build, such as its run number")
}
