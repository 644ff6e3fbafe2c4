//! What all scripts of one entry share, and what has been found in them.

use super::cause::{Assumptions, Cause, Obstacle};
use crate::crontab::host::CronHost;
use crate::crontab::read::job_line::JobLine;

pub(super) struct Context<'a> {
    pub job: &'a JobLine<'a>,
    pub host: &'a dyn CronHost,
    pub may_add_hook: bool,
    /// Whether `host` knows the shells of its scripts.
    pub is_on_this_host: bool,
    pub cause: Option<Cause>,
    pub obstacle: Option<Obstacle>,
    pub assumptions: Assumptions,
    /// The program whose failure leaves a loop without its list.
    pub program_behind_list: Option<String>,
    /// The program in `NAME=$(PROGRAM)` whose failure is lost.
    pub assigned_program: Option<String>,
    /// The command for `--on-success`.
    pub hook: Option<String>,
}

impl<'a> Context<'a> {
    pub(super) fn new(job: &'a JobLine<'a>, host: &'a dyn CronHost, may_add_hook: bool) -> Self {
        Self {
            job,
            host,
            may_add_hook,
            is_on_this_host: true,
            cause: None,
            obstacle: None,
            assumptions: Assumptions::default(),
            program_behind_list: None,
            assigned_program: None,
            hook: None,
        }
    }
}
