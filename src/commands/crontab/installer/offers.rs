//! What `--install` offers to add: `--keep-output`, a preferred host and alerts.

use anyhow::Error;

use super::{Candidate, Installer, Replies};
use crate::commands::crontab::inspection::Inspection;
use crate::crontab::{Addition, AlertOffer, CronHost as _, Draft, ExpectedJob, Proposal, Table};
use crate::records::Conversion;

/// The stored answer of a user who wants no preferred host.
const DECLINED: &str = "";

impl Installer<'_> {
    /// Returns the lines of the draft that get `--keep-output`.
    pub(super) fn choose_lines_for_keep_output(
        &self,
        Candidate { draft, inspection }: &Candidate,
        new_lines: &[usize],
        replies: &mut Replies<'_>,
    ) -> Result<Vec<usize>, Error> {
        let lines = self.lines_eligible_for_option(draft, new_lines, |index, job| {
            // If a job only starts others, its exit status does not show whether they failed.
            let has_output = !job.only_starts_others && !job.redirects_output;
            inspection.may_keep_output.contains(&index) && !job.keeps_output && has_output
        })?;

        let is_wanted = match replies.adopted {
            // Version 0.2.3 stored no answer. Treat that as "no", so that both hosts get the same
            // crontab.
            Some(adopted) => adopted.keep_output == Some(true),
            None if lines.is_empty() => false,
            None => {
                let ask = || self.dialogue.wants_to_keep_output();
                replies.adopt_or_ask(|conversion| &mut conversion.keep_output, ask)?
            }
        };
        Ok(if is_wanted { lines } else { Vec::new() })
    }

    /// Returns the draft's lines for which to offer an option: the lines of new jobs that `suits`
    /// accepts. `suits` gets each job's index. `new_lines` are numbered as in the old crontab.
    fn lines_eligible_for_option(
        &self,
        draft: &Draft,
        new_lines: &[usize],
        suits: impl Fn(usize, &ExpectedJob<'_>) -> bool,
    ) -> Result<Vec<usize>, Error> {
        if !self.dialogue.asks {
            return Ok(Vec::new());
        }

        let is_new = |line: &usize| new_lines.contains(&draft.original_line(*line));
        self.with_jobs(&draft.text, |jobs| {
            let mut lines = Vec::new();
            for (index, job) in jobs.iter().enumerate() {
                if job.lines.iter().all(is_new) && suits(index, job) {
                    lines.extend(&job.lines);
                }
            }
            Ok(lines)
        })
    }

    /// Returns this host's earlier conversion, or else the latest conversion that shares a job with
    /// this crontab.
    pub(super) fn related_earlier_conversion(
        &self,
        inspection: &Inspection,
        proposals: &[Proposal],
    ) -> Conversion {
        if let Some(own) = inspection.conversions.get(self.machine.name())
            && self.table.has_locked_job()
        {
            return own.clone();
        }

        inspection
            .conversions
            .values()
            .filter(|other| {
                proposals
                    .iter()
                    .any(|job| other.one_host.contains(&job.checksum))
            })
            .max_by_key(|other| other.at)
            .cloned()
            .unwrap_or_default()
    }

    /// Offers the lines for a preferred host and for alerts. A user who has declined one is not
    /// asked again when adding more jobs.
    pub(super) fn offer_additions(
        &self,
        converted: &Table<'_>,
        inspection: &Inspection,
        earlier: &Conversion,
        replies: &mut Replies<'_>,
    ) -> Result<Vec<Addition>, Error> {
        let mut additions = Vec::new();
        let own_name = self.machine.name();
        let is_further_job = self.table.has_locked_job();

        let has_declined = is_further_job && earlier.prefer.as_deref() == Some(DECLINED);
        if !has_declined
            && !inspection.has_preference
            && converted.preference_line(own_name).is_some()
        {
            let suggested = match earlier.prefer.as_deref() {
                None | Some(DECLINED) => own_name,
                Some(host) => host,
            };
            let host = replies.adopt_or_ask(
                |conversion| &mut conversion.prefer,
                || self.ask_for_preferred_host(suggested),
            )?;
            if host != DECLINED
                && let Some(line) = converted.preference_line(&host)
            {
                additions.push(line);
            }
        }

        let has_declined_alerts = is_further_job && earlier.alert == Some(false);
        if has_declined_alerts {
            return Ok(additions);
        }
        match converted.alert_offer() {
            Some(AlertOffer::Line {
                addition,
                sole_recipient,
            }) => {
                if let Some(recipient) = sole_recipient {
                    self.dialogue.explain_sole_recipient(&recipient);
                }
                let ask = || self.dialogue.wants_alerts(self.machine.can_send_mail());
                if replies.adopt_or_ask(|conversion| &mut conversion.alert, ask)? {
                    additions.push(addition);
                }
            }
            Some(AlertOffer::WouldReachNobody { why }) => self.dialogue.explain_missing_alert(why),
            None => {}
        }
        Ok(additions)
    }

    /// Returns the answer as it is stored: the host, or [`DECLINED`].
    fn ask_for_preferred_host(&self, host: &str) -> Result<String, Error> {
        if self.dialogue.wants_preferred_host(host)? {
            Ok(host.to_owned())
        } else {
            Ok(DECLINED.to_owned())
        }
    }
}
