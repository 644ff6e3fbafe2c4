//! The questions about a job whose key may be another job's, or whose twin has another key.

use anyhow::Error;

use super::{Candidate, Installer};
use crate::commands::crontab::declare;
use crate::commands::crontab::dialogue::Dialogue;
use crate::crontab::{Answers, ConvertOptions, ExpectedJob, KeyDoubt, Proposal};

impl Installer<'_> {
    /// Asks about the keys that are in doubt. Returns the answers, and the crontab that has them.
    pub(super) fn resolve_key_doubts(
        &self,
        proposals: &[Proposal],
        options: &ConvertOptions<'_>,
        proposed: &Candidate,
    ) -> Result<(Answers, Candidate), Error> {
        let mut answers = Answers::from_proposals(proposals);
        let placed = self.build_candidate(&answers, options, Some(proposed))?;

        let Candidate { draft, inspection } = &placed;
        self.with_jobs(&draft.text, |jobs| {
            for (index, key_doubt) in &inspection.key_doubts {
                let job = &jobs[*index];
                let lines: Vec<_> = job
                    .lines
                    .iter()
                    .map(|line| draft.original_line(*line))
                    .collect();
                let job_proposals: Vec<_> = proposals
                    .iter()
                    .filter(|proposal| lines.contains(&proposal.line))
                    .collect();
                if let Some(key) = self.resolve_key_doubt(key_doubt, job, &job_proposals)? {
                    for line in lines {
                        answers.set_key(line, &key);
                    }
                }
            }
            Ok(())
        })?;

        // Inspect again: after a change of key, the old key may have no line left.
        let with_final_keys = self.build_candidate(&answers, options, Some(&placed))?;
        Ok((answers, with_final_keys))
    }

    /// Returns the key to write in the job's `# dblock:` comments, if there is an answer to record.
    fn resolve_key_doubt(
        &self,
        key_doubt: &KeyDoubt,
        job: &ExpectedJob<'_>,
        lines: &[&Proposal],
    ) -> Result<Option<String>, Error> {
        let is_clash = *key_doubt == KeyDoubt::Taken;
        // If a comment names the key, the user has already decided whether a twin is the same job.
        let is_answered = lines.iter().any(|line| line.has_named_key);
        if is_answered && !is_clash {
            return Ok(None);
        }

        let own_key = job.key.to_string();
        let other_key = declare::replacement_key(key_doubt, &job.key, self.name);
        // With separate keys no run is skipped, whether or not the jobs are the same. But keep a key
        // that is already in use, because the other hosts use it too.
        let proposes_other_key = is_clash && lines.iter().all(|line| line.is_new);
        let can_change_key = !is_answered && job.is_converted;
        let is_open = can_change_key && (self.dialogue.asks || proposes_other_key);

        let mut clauses = vec![declare::describe_doubt(key_doubt, &job.key)];
        if !is_open {
            clauses.push(declare::remedy_for_doubt(key_doubt, job, self.name));
        } else if is_clash {
            clauses.push(format!(
                "answering 'another' gives this job the key {other_key}, so both entries will \
                 run; if they are really the same job, answer 'same', or it will run twice"
            ));
        } else {
            clauses.push(
                "if they are the same job, this line will use the existing key, and the two \
                 commands must match"
                    .into(),
            );
            clauses.push(
                "if they are different jobs, this line keeps its own key, and both run".into(),
            );
        }
        self.dialogue
            .ignoring_quiet_option()
            .show_line_with_clauses(lines[0].line, &lines[0].text, &clauses);
        if !is_open {
            return Ok(None);
        }

        let same_first = "  Is it the same job, or another one?";
        let key = match key_doubt {
            // No default: a user who presses Enter out of habit would get a job that runs twice.
            KeyDoubt::Twin(_) => Dialogue::choose_without_default(
                same_first,
                [("same", &other_key), ("another", &own_key)],
                &[],
            ),
            KeyDoubt::Taken if proposes_other_key => self.dialogue.choose(
                "  Is it another job, or the same one?",
                [("another", &other_key), ("same", &own_key)],
            ),
            KeyDoubt::Taken => self
                .dialogue
                .choose(same_first, [("same", &own_key), ("another", &other_key)]),
        };
        Ok(Some(key?.clone()))
    }
}
