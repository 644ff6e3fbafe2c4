//! The lines that `--install` offers to add to a converted crontab.

use crate::cli::CrontabFormat as Format;
use crate::crontab::read::alert::{mentions_alert, why_mail_reaches_nobody};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::table::Table;
use crate::crontab::read::variables::PREFER;

/// A new line.
pub(crate) struct Addition {
    pub text: String,
    /// How many of the crontab's lines come before it.
    after: usize,
}

impl Addition {
    /// Returns the number that a line has once these additions have been made.
    pub(crate) fn shifted_line(line: usize, additions: &[Self]) -> usize {
        line + additions.iter().filter(|it| it.after < line).count()
    }
}

/// What can be done for a crontab that lacks `dblock alert`.
pub(crate) enum AlertOffer {
    Line {
        addition: Addition,
        /// Who would get the alerts for all jobs, if the crontab has several recipients.
        sole_recipient: Option<String>,
    },
    /// `MAILTO` has no recipient where the line would stand.
    WouldReachNobody { why: &'static str },
}

impl Table<'_> {
    /// Returns whether a scheduled job is under the lock.
    pub(crate) fn has_locked_job(&self) -> bool {
        self.scheduled_lines().next().is_some()
    }

    pub(crate) fn count_locked_jobs(&self) -> usize {
        self.scheduled_lines().count()
    }

    /// Returns the line that makes all jobs prefer a host, unless the crontab has a preference or its
    /// cron would not pass the variable on.
    pub(crate) fn preference_line(&self, host: &str) -> Option<Addition> {
        if self.format == Format::Busybox || self.has_preferred_host() {
            return None;
        }
        Some(Addition {
            text: format!("{PREFER}={host}"),
            after: 0,
        })
    }

    fn has_preferred_host(&self) -> bool {
        self.scheduled_lines().any(|(job, locked)| {
            job.variables.get(PREFER).is_some() || locked.option("prefer").is_some()
        })
    }

    /// Returns the line for `dblock alert`, unless the crontab has one. It follows the last job that a
    /// conversion may have written, so that it has that job's user, variables and store.
    pub(crate) fn alert_offer(&self) -> Option<AlertOffer> {
        if self.jobs.iter().any(mentions_alert) {
            return None;
        }

        let (job, locked) = self
            .scheduled_lines()
            .filter(|(job, _)| job.marker.is_none())
            .last()?;
        if let Some(why) = why_mail_reaches_nobody(job) {
            return Some(AlertOffer::WouldReachNobody { why });
        }

        let mut words = vec!["*/5 * * * *".to_owned()];
        if let Some(user) = job.user {
            words.push(user.to_owned());
        }
        words.push(job.source_text(locked.program).to_owned());
        words.push("alert".to_owned());
        for option in locked.options.iter().filter(|option| option.is_connection) {
            words.push(option.text_without_cluster(job.command));
        }

        let mailto = job.variables.get("MAILTO");
        let has_other_recipient = self
            .jobs
            .iter()
            .any(|other| other.variables.get("MAILTO") != mailto);
        let recipient = mailto.or(job.user).unwrap_or("the crontab's owner");
        Some(AlertOffer::Line {
            addition: Addition {
                text: words.join(" "),
                after: job.line,
            },
            sole_recipient: has_other_recipient.then(|| recipient.to_owned()),
        })
    }

    /// Returns the text with these lines added.
    pub(crate) fn text_with_additions(&self, additions: &[Addition]) -> String {
        let mut text = String::new();
        push_additions(&mut text, additions, 0);
        for (number, line) in (1..).zip(&self.lines) {
            text.push_str(line);
            push_additions(&mut text, additions, number);
        }
        text
    }

    fn scheduled_lines(&self) -> impl Iterator<Item = (&JobLine<'_>, LockedCommand<'_>)> {
        self.jobs
            .iter()
            .filter_map(|job| Some((job, LockedCommand::parse(job)?)))
            .filter(|(_, locked)| locked.option("every").is_some())
    }
}

/// Appends the additions that go below line `after`. Those for line 0 go at the top of the crontab.
fn push_additions(text: &mut String, additions: &[Addition], after: usize) {
    for addition in additions {
        if addition.after == after {
            text.push_str(&addition.text);
            text.push('\n');
        }
    }
}
