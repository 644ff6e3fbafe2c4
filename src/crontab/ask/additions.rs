//! The lines that `--install` offers to add to a converted crontab.

use crate::cli::CrontabFormat as Format;
use crate::crontab::read::alert::{mailto_without_recipient, mentions_alert};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::Locked;
use crate::crontab::read::table::Table;
use crate::crontab::read::variables::PREFER;

/// A new line.
pub(crate) struct Addition {
    pub text: String,
    /// How many of the crontab's lines come before it.
    after: usize,
}

/// What can be done for a crontab that lacks `dblock alert`.
pub(crate) enum AlertOffer {
    Line(Addition),
    /// `MAILTO` has no recipient where the line would stand.
    WouldReachNobody {
        why: &'static str,
    },
}

impl Table<'_> {
    /// Returns whether a scheduled job is under the lock.
    pub(crate) fn has_locked_job(&self) -> bool {
        self.scheduled_lines().next().is_some()
    }

    /// Returns the line that makes all jobs prefer a host, unless the crontab has a preference or its
    /// cron would not pass the variable on.
    pub(crate) fn line_to_prefer(&self, host: &str) -> Option<Addition> {
        let has_preference = |(job, locked): (&JobLine<'_>, Locked<'_>)| {
            job.variables.get(PREFER).is_some() || locked.option("prefer").is_some()
        };
        let is_needless =
            self.format == Format::Busybox || self.scheduled_lines().any(has_preference);
        (!is_needless).then(|| Addition {
            text: format!("{PREFER}={host}"),
            after: 0,
        })
    }

    /// Returns the line for `dblock alert`, unless the crontab has one. It follows the last job that a
    /// conversion may have written, so that it has that job's user, variables and store.
    pub(crate) fn line_to_alert(&self) -> Option<AlertOffer> {
        if self.jobs.iter().any(mentions_alert) {
            return None;
        }
        let (job, locked) = self
            .scheduled_lines()
            .filter(|(job, _)| job.marker.is_none())
            .last()?;
        if let Some(why) = mailto_without_recipient(job) {
            return Some(AlertOffer::WouldReachNobody { why });
        }
        let mut words = vec!["*/5 * * * *".to_owned()];
        words.extend(job.user.map(str::to_owned));
        words.extend([job.written(locked.program), "alert"].map(str::to_owned));
        let of_store = locked.options.iter().filter(|option| option.is_connection);
        words.extend(of_store.map(|option| option.alone(job.command)));
        Some(AlertOffer::Line(Addition {
            text: words.join(" "),
            after: job.line,
        }))
    }

    /// Returns the text with these lines added.
    pub(crate) fn with(&self, additions: &[Addition]) -> String {
        let added_after = |count: usize| {
            let here = additions
                .iter()
                .filter(move |addition| addition.after == count);
            here.flat_map(|addition| [&*addition.text, "\n"])
        };
        let lines = (1..)
            .zip(&self.lines)
            .flat_map(|(count, line)| [*line].into_iter().chain(added_after(count)));
        added_after(0).chain(lines).collect()
    }

    fn scheduled_lines(&self) -> impl Iterator<Item = (&JobLine<'_>, Locked<'_>)> {
        let locked = self
            .jobs
            .iter()
            .filter_map(|job| Some((job, Locked::of(job)?)));
        locked.filter(|(_, locked)| locked.option("every").is_some())
    }
}
