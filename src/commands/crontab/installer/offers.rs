//! What `--install` offers to add: `--keep-output`, a preferred host and alerts.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Error;

use super::{Candidate, Installer, Replies};
use crate::commands::crontab::inspection::Inspection;
use crate::crontab::{Addition, AlertOffer, CronHost as _, ExpectedJob, Proposal, Table};
use crate::records::Conversion;

/// The stored answer of a user who wants no preferred host.
const DECLINED: &str = "";

/// The newly locked lines of a draft whose output the store could keep.
#[derive(Default)]
struct OutputOffer {
    suitable: Vec<usize>,
    /// The others, by the reason against the option, and numbered as in the old crontab.
    unsuitable: BTreeMap<&'static str, BTreeSet<usize>>,
}

impl Installer<'_> {
    /// Returns the lines of the draft that get `--keep-output`. `new_lines` are numbered as in the
    /// old crontab.
    pub(super) fn choose_lines_for_keep_output(
        &self,
        candidate: &Candidate,
        new_lines: &[usize],
        replies: &mut Replies<'_>,
    ) -> Result<Vec<usize>, Error> {
        if !self.dialogue.asks {
            return Ok(Vec::new());
        }
        let offer = self.output_offer(candidate, new_lines)?;

        let is_declined = match replies.adopted {
            _ if offer.suitable.is_empty() => false,
            // Version 0.2.3 stored no answer. Treat that as "no", so that both hosts get the same
            // crontab.
            Some(adopted) => adopted.keep_output != Some(true),
            None => {
                let ask = || self.dialogue.wants_to_keep_output();
                !replies.adopt_or_ask(|conversion| &mut conversion.keep_output, ask)?
            }
        };
        if is_declined {
            return Ok(Vec::new());
        }

        for (reason, lines) in &offer.unsuitable {
            self.dialogue.explain_missing_keep_output(lines, reason);
        }
        Ok(offer.suitable)
    }

    fn output_offer(
        &self,
        Candidate { draft, inspection }: &Candidate,
        new_lines: &[usize],
    ) -> Result<OutputOffer, Error> {
        self.with_jobs(&draft.text, |jobs| {
            let mut offer = OutputOffer::default();
            for (index, job) in jobs.iter().enumerate() {
                let new: Vec<_> = job
                    .lines
                    .iter()
                    .map(|line| draft.original_line(*line))
                    .filter(|line| new_lines.contains(line))
                    .collect();
                if new.is_empty()
                    || job.keeps_output
                    || !inspection.may_keep_output.contains(&index)
                {
                    continue;
                }

                match reason_against_keep_output(job, new.len()) {
                    Some(reason) => offer.unsuitable.entry(reason).or_default().extend(new),
                    None => offer.suitable.extend(&job.lines),
                }
            }
            Ok(offer)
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

/// Returns why a job with this many newly locked lines is not offered `--keep-output`.
fn reason_against_keep_output(job: &ExpectedJob<'_>, new_lines: usize) -> Option<&'static str> {
    if job.redirects_output {
        Some("the command redirects its output, so dblock would see none")
    } else if job.only_starts_others {
        Some("the job only starts other processes, so its status does not show whether they failed")
    } else if new_lines < job.lines.len() {
        Some("the job has already been converted without it")
    } else {
        None
    }
}
