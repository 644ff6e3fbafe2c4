//! Writes the user's answers into a crontab, as comments.

use std::collections::{BTreeMap, HashSet};

use super::proposals::{OneHostSetup, Proposal};
use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::comments::{SKIP, SkipOwner};
use crate::crontab::read::table::Table;
use crate::crontab::write::comments::{add_to_comment, name_owner_of_skip};
use crate::crontab::write::convert::convert;
use crate::crontab::write::remedies::Placement;
use crate::crontab::write::wrapper::ConvertOptions;
use crate::system::shell::quote;

/// The answers about some jobs, by line.
#[derive(Default)]
pub(crate) struct Answers {
    given: BTreeMap<usize, JobAnswer>,
    /// The jobs that stay as they are, until the user has written a comment.
    postponed: HashSet<usize>,
}

enum JobAnswer {
    Skip,
    Lock(OneHostSetup),
}

/// The crontab that some answers lead to.
pub(crate) struct Draft {
    pub text: String,
    /// The line numbers of the added comments, in order.
    new_lines: Vec<usize>,
    /// The lines of the original crontab with a skip that now gets the name of its managed entry.
    pub annotated_skips: Vec<usize>,
    /// Its lines with the jobs that wait for a comment, in order.
    pub postponed_lines: Vec<usize>,
}

impl Draft {
    /// Maps a line number in the draft to the line number in the original crontab.
    pub(crate) fn original_line(&self, line: usize) -> usize {
        line - self.new_lines.partition_point(|new| *new < line)
    }
}

impl Answers {
    /// Returns the answers that take these proposals.
    pub(crate) fn from_proposals(proposals: &[Proposal]) -> Self {
        let mut answers = Self::default();
        for proposal in proposals {
            if proposal.request_for_comment().is_some() {
                answers.postponed.insert(proposal.line);
            } else if let Some(answer) = JobAnswer::from_proposal(proposal) {
                answers.given.insert(proposal.line, answer);
            }
        }
        answers
    }

    /// Sets the key of the job on `line`. The job's comment must not already name a key.
    pub(crate) fn set_key(&mut self, line: usize, key: &str) {
        if let Some(JobAnswer::Lock(lock)) = self.given.get_mut(&line) {
            key.clone_into(&mut lock.key);
        } else {
            self.given
                .insert(line, JobAnswer::Lock(OneHostSetup::with_key(key)));
        }
    }

    /// Returns the converted crontab. An error has the number of a line in `table`, but the lines in
    /// `options` are those of the result.
    pub(crate) fn apply(
        &self,
        table: &Table<'_>,
        options: &ConvertOptions<'_>,
        host: &dyn CronHost,
    ) -> Result<Draft, LineNote> {
        let draft = self.draft_with_comments(table);
        let with_original_line = |note: LineNote| LineNote {
            line: draft.original_line(note.line),
            ..note
        };
        let commented =
            Table::read(&draft.text, Some(table.format), host).map_err(with_original_line)?;

        let postponed_lines: Vec<_> = commented
            .jobs
            .iter()
            .map(|job| job.line)
            .filter(|line| self.postponed.contains(&draft.original_line(*line)))
            .collect();
        let options = ConvertOptions {
            postponed_lines: &postponed_lines,
            ..*options
        };
        let edit = convert(&commented, &options, host).map_err(with_original_line)?;

        Ok(Draft {
            text: edit.text,
            postponed_lines,
            ..draft
        })
    }

    fn draft_with_comments(&self, table: &Table<'_>) -> Draft {
        let mut lines: Vec<_> = table.lines.iter().map(|line| (*line).to_owned()).collect();
        let mut new_lines = Vec::new();
        let mut annotated_skips = Vec::new();
        for job in &table.jobs {
            let answer = self.given.get(&job.line);

            // This comment is written first, so that a new skip comes to stand above it.
            let marker_below_skip = match (job.skip_owner, answer) {
                (SkipOwner::Unnamed { marker_line }, _) => {
                    if let Some(line) = job.directive_line {
                        annotated_skips.push(line);
                    }
                    Some(marker_line)
                }
                (_, Some(JobAnswer::Skip)) => job.marker.map(|marker| marker.line),
                _ => None,
            };
            if let Some(line) = marker_below_skip {
                name_owner_of_skip(&mut lines, line);
                new_lines.push(line + new_lines.len());
            }

            let Some(answer) = answer else {
                continue;
            };
            if let Some(line) = add_to_comment(&mut lines, job, &answer.text()) {
                new_lines.push(line + new_lines.len());
            }
        }

        // Debian's cron refuses a crontab without a last line end.
        if let Some(last) = lines.last_mut()
            && !last.ends_with('\n')
        {
            last.push('\n');
        }

        Draft {
            text: lines.concat(),
            new_lines,
            annotated_skips,
            postponed_lines: Vec::new(),
        }
    }
}

impl JobAnswer {
    /// Returns `None` if there is nothing to record.
    fn from_proposal(proposal: &Proposal) -> Option<Self> {
        match proposal.placement {
            Placement::Undecided => None,
            // `--check` has to keep reporting the doubt until a person has reviewed the job.
            Placement::OneHost if !proposal.is_new && !proposal.is_answered => None,
            Placement::OneHost => proposal.for_one_host.clone().map(Self::Lock),
            Placement::EveryHost | Placement::Unchanged => {
                proposal.can_be_marked.then_some(Self::Skip)
            }
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Skip => SKIP.to_owned(),
            Self::Lock(lock) => format!("--key {}{}", quote(&lock.key), lock.options),
        }
    }
}
