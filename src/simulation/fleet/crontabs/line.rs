//! One host's crontab line: what its scheduler reads, and what dblock is given.

use std::ops::Range;
use std::time::Duration;

use jiff::tz::TimeZone;

use super::host::Host;
use crate::simulation::fleet::scheduler::CronDialect;

#[derive(Clone, Debug)]
pub(in crate::simulation::fleet) struct Line {
    pub host: Host,
    /// Which of the key's jobs it starts, from 0.
    pub job: usize,
    /// When the host gets the new release.
    pub deployed: i64,
    /// What the scheduler reads, and how.
    pub fields: String,
    pub dialect: CronDialect,
    pub zone: TimeZone,
    /// How long after its time the scheduler starts it.
    pub delay: Range<i64>,
    /// How far the host's clock is ahead, and whether the scheduler uses it.
    pub clock: i64,
    pub is_scheduler_local: bool,
    /// What dblock is given, and the zones that it finds.
    pub every: String,
    pub grace: Option<Duration>,
    pub zones: Vec<TimeZone>,
}

impl Line {
    /// Gives the scheduler and `--every` the same five fields.
    pub(in crate::simulation::fleet) fn set_fields(&mut self, fields: &str) {
        self.fields = fields.to_owned();
        self.every = fields.to_owned();
    }

    /// Returns a copy of the line that starts another job under the same key.
    pub(in crate::simulation::fleet) fn for_job(&self, job: usize) -> Self {
        Self {
            job,
            ..self.clone()
        }
    }
}

pub(in crate::simulation::fleet) fn zone(name: &str) -> TimeZone {
    TimeZone::get(name).expect("a zone")
}
