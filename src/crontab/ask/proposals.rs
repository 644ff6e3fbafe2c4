//! What `--install` proposes for each job, and why.

use std::collections::BTreeSet;

use super::changes::shown_line;
use crate::crontab::check::host_checks::{
    IF_IT_PICKS_ONE_HOST, describe_host_check, find_host_check,
};
use crate::crontab::check::review::{Review, review_conversions};
use crate::crontab::check::status::check_hidden_statuses;
use crate::crontab::host::CronHost;
use crate::crontab::judge::doubts::{Doubt, find_doubts};
use crate::crontab::judge::worker::remark_on_worker;
use crate::crontab::note::{Advice, LineNote};
use crate::crontab::read::comments::Marker;
use crate::crontab::read::directives::named_key;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::{LockedCommand, mentions_dblock};
use crate::crontab::read::naming::looks_generated;
use crate::crontab::read::passwords::without_piped_password;
use crate::crontab::read::scheduled::times_of;
use crate::crontab::read::table::{Table, written_variables};
use crate::crontab::write::keys::{JobKey, Keys};
use crate::crontab::write::remedies::{self, Placement};
use crate::crontab::write::wrapper::{ConvertOptions, Wrapper};
use crate::masking::without_passwords;

const NO_DOUBT: &str = "nothing in the line seems specific to this host";

const CHECKSUM_LIMIT: u32 = 10_000_000;

#[derive(Clone, Debug)]
pub(crate) struct Proposal {
    pub line: usize,
    /// The job's line.
    pub text: String,
    pub placement: Placement,
    /// The reasons for the placement, and what the user can do about them. Each is a clause.
    pub reasons: Vec<String>,
    /// The suggested replacement for the job's line.
    pub line_instead: Option<String>,
    /// Whether the user has yet to decide.
    pub is_open: bool,
    /// Whether the job can be put under the lock, and is not locked yet.
    pub is_new: bool,
    pub has_named_key: bool,
    /// Whether an earlier conversion has dealt with the job, so that there is nothing to report.
    pub is_routine: bool,
    /// Identifies the job in the stored answers. Short enough that a hundred fit in one row.
    pub checksum: u32,
    /// The same, except for a dispatcher. Versions up to 0.5.0 store every answer under this one.
    line_checksum: u32,
    /// Whether the job is a dispatcher, whose runs on one host may overlap and are never restarted.
    pub is_dispatcher: bool,
    /// The earlier, equal line whose answer counts for this one too.
    pub repeats_line: Option<usize>,
    /// Whether a person has been asked.
    pub is_answered: bool,
    /// What the answer "one host" has to record, if anything.
    pub(super) for_one_host: Option<OneHostSetup>,
    /// Whether an answer other than "one host" is recorded as `# dblock: skip`.
    pub can_be_marked: bool,
    /// What to tell the user if the job stays undecided.
    request_for_decision: Option<String>,
    /// What to tell the user instead of locking the job, if its key would contain a secret.
    request_for_key: Option<String>,
}

/// How a doubtful job runs on one host.
#[derive(Clone, Debug)]
pub(super) struct OneHostSetup {
    pub key: String,
    /// Further options of `dblock run`, each preceded by a space.
    pub options: String,
}

impl OneHostSetup {
    pub(super) fn with_key(key: &str) -> Self {
        Self {
            key: key.to_owned(),
            options: String::new(),
        }
    }
}

/// Returns a proposal for each job.
pub(crate) fn propose(
    table: &Table<'_>,
    options: &ConvertOptions<'_>,
    host: &dyn CronHost,
) -> Result<Vec<Proposal>, LineNote> {
    let mut keys = Keys::from_table(table);
    let mut reviews = review_conversions(table, host);
    let was_converted = table.has_locked_job();

    let mut proposals = Vec::new();
    for job in &table.jobs {
        let review = reviews.remove(&job.line);
        let locked = LockedCommand::parse(job);
        let skip_applies = match &locked {
            Some(locked) => locked.is_unwrapped_by_skip_in_install(job),
            None => job.is_skipped(),
        };

        let proposal = if skip_applies {
            hidden_proposal(
                job,
                Placement::EveryHost,
                "this is set by the '# dblock:' comment \
                above the job",
            )
        } else if let Some(locked) = locked
            && let Some(review) = review
        {
            proposal_for_converted_job(job, &locked, review)
        } else if mentions_dblock(job) {
            hidden_proposal(job, Placement::Unchanged, "it already uses dblock")
        } else if let Some(times) = times_of(job)? {
            proposal_for_new_job(&Wrapper::new(job, &times, options, host), &mut keys)?
        } else {
            Proposal {
                is_routine: was_converted,
                ..proposal_without_question(
                    job,
                    Placement::EveryHost,
                    "this job has no scheduled run times",
                )
            }
        };
        proposals.push(proposal);
    }

    for lines in keys.equal_lines() {
        leave_equal_lines_undecided(&mut proposals, lines);
    }
    Ok(proposals)
}

/// Returns the remarks on the exit statuses of the lines that are only proposed, such as those that
/// Ansible shall write. A line that is installed gets its remark with the rest of the crontab.
pub(crate) fn remarks_on_proposed_lines(
    table: &Table<'_>,
    proposals: &[Proposal],
    host: &dyn CronHost,
) -> Vec<Advice> {
    // Of the other lines, only the variables matter: they choose the shell and its PATH.
    let mut lines = vec![""; table.lines.len()];
    for (line, _name, _value) in written_variables(&table.lines) {
        lines[line - 1] = table.lines[line - 1].trim_end();
    }
    for proposal in proposals {
        if let Some(line) = &proposal.line_instead
            && proposal.placement != Placement::OneHost
        {
            lines[proposal.line - 1] = line;
        }
    }

    let text = lines.join("\n");
    match Table::read(&text, Some(table.format), host) {
        Ok(proposed) => check_hidden_statuses(&proposed, host),
        Err(_) => Vec::new(),
    }
}

/// Returns a proposal that leaves nothing to ask.
fn proposal_without_question(job: &JobLine<'_>, placement: Placement, reason: &str) -> Proposal {
    let line_checksum = checksum(job);
    Proposal {
        line: job.line,
        text: shown_line(job),
        placement,
        reasons: vec![reason.to_owned()],
        line_instead: None,
        is_open: false,
        is_new: false,
        is_routine: false,
        checksum: line_checksum,
        line_checksum,
        is_dispatcher: false,
        repeats_line: None,
        is_answered: false,
        has_named_key: named_key(job).is_some(),
        for_one_host: None,
        can_be_marked: false,
        request_for_decision: None,
        request_for_key: None,
    }
}

/// Returns a proposal that leaves nothing to ask, and is not shown to the user.
fn hidden_proposal(job: &JobLine<'_>, placement: Placement, reason: &str) -> Proposal {
    Proposal {
        is_routine: true,
        ..proposal_without_question(job, placement, reason)
    }
}

impl Table<'_> {
    /// Returns whether a comment makes `--install` take the lock off a job.
    pub(crate) fn has_job_to_unlock(&self) -> bool {
        self.jobs.iter().any(|job| {
            LockedCommand::parse(job)
                .is_some_and(|locked| locked.is_unwrapped_by_skip_in_install(job))
        })
    }

    /// Returns a checksum of the jobs, and of the comments that tell dblock what to do with them.
    pub(crate) fn checksum_of_jobs(&self) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        for job in &self.jobs {
            hasher.update(&checksum(job).to_be_bytes());
            hasher.update(without_passwords(job.directive.unwrap_or_default()).as_bytes());
        }
        hasher.finalize()
    }
}

/// Returns a job's checksum. Passwords are left out, because a checksum would allow guessing them.
fn checksum(job: &JobLine<'_>) -> u32 {
    let command = without_piped_password(job.command, job.command, &job.tokens);
    let identity = [
        &*job.fields,
        job.user.unwrap_or_default(),
        &without_passwords(&command),
    ]
    .join("\n");
    crc32fast::hash(identity.as_bytes()) % CHECKSUM_LIMIT
}

/// A job that is under the lock stays there unless the user says otherwise, because without the
/// lock it would run on every host.
fn proposal_for_converted_job(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    review: Review,
) -> Proposal {
    let mut proposal = proposal_without_question(
        job,
        Placement::OneHost,
        "this line has already been converted",
    );
    if let Some(doubt) = review.doubt
        && remedies::may_need_no_lock(doubt)
        && let Some(key) = locked.value("key")
        && looks_generated(key)
        && job.marker.is_none()
    {
        proposal.reasons.push(format!("however, {doubt}"));
        if locked.may_skip_starts(job) {
            proposal
                .reasons
                .push(remedies::CORRECT_TIMES_FIRST.to_owned());
        }
        proposal.is_open = true;
        proposal.can_be_marked = true;
        proposal.for_one_host = Some(OneHostSetup::with_key(key));
    } else {
        proposal.is_routine = review.texts.is_empty();
        proposal.reasons.extend(review.texts);
    }
    proposal
}

fn proposal_for_new_job(wrapper: &Wrapper<'_>, keys: &mut Keys) -> Result<Proposal, LineNote> {
    let job = wrapper.job;
    let job_key = wrapper.key(keys)?;
    let request_for_key = job_key.has_secret.then(|| remedies::request_for_key(job));
    if job.directive.is_some() {
        return Ok(Proposal {
            is_new: true,
            request_for_key,
            ..proposal_without_question(
                job,
                Placement::OneHost,
                "this is set by the '# dblock:' \
                comment above the job",
            )
        });
    }

    let doubts = find_doubts(job, wrapper.host);
    let mut proposal = Proposal {
        is_new: true,
        // If a program such as Ansible manages the line, that program decides, so do not ask.
        is_open: job.marker.is_none(),
        // The next deployment would remove a `# dblock: skip` comment inside a managed block.
        can_be_marked: job.marker.is_none_or(Marker::covers_only_next_job),
        line_instead: remedies::replacement_line(&doubts, wrapper),
        request_for_key,
        ..proposal_without_question(job, Placement::OneHost, NO_DOUBT)
    };

    if let Some(&gravest) = doubts.first() {
        proposal.placement = remedies::placement_for_doubt(gravest);
        proposal.reasons = describe_doubts(gravest, &doubts);
        // Record no answer for a script that looks for a copy of itself: the `# dblock:` comment
        // would silence the warning from --check.
        let is_only_a_warning = matches!(gravest, Doubt::LooksForItself(_));
        if !is_only_a_warning {
            // Some hosts may get the suggested line and others the answer "one host", so both need
            // the same key.
            let shows_line = proposal.line_instead.is_some();
            proposal.for_one_host = Some(OneHostSetup {
                key: if shows_line {
                    wrapper.fixed_key()
                } else {
                    job_key.key.clone()
                },
                options: remedies::required_options(&doubts),
            });
        }
    }

    if proposal.is_open && remedies::is_only_a_word_against_lock(&doubts) {
        if keys.is_chosen_by_user(&job_key.key) {
            proposal.placement = Placement::OneHost;
            proposal.reasons = vec!["another line of this job runs on one host".to_owned()];
        } else {
            proposal.placement = Placement::Undecided;
            proposal.request_for_decision =
                remedies::request_for_decision(&doubts, job, job_key.shown());
        }
    }

    if proposal.is_open && doubts.iter().any(|doubt| doubt.is_dispatcher()) {
        leave_dispatcher_undecided(&mut proposal, &doubts, &job_key);
    }

    let leads_to_lock = proposal.placement == Placement::OneHost || proposal.line_instead.is_some();
    if leads_to_lock && let Some(check) = find_host_check(&job.tokens) {
        if doubts.is_empty() {
            proposal.reasons.clear();
        }
        let warning = [
            format!("warning: {}", describe_host_check(&check)),
            format!(
                "{IF_IT_PICKS_ONE_HOST}, the job already runs only once and needs no lock, so let \
                 the entry run on every host"
            ),
        ];
        // In front, because the last reason may introduce the line to write instead.
        proposal.reasons.splice(..0, warning);
    }

    if let Some(remark) = remark_on_worker(job) {
        let position = match proposal.line_instead {
            Some(_) => 0,
            None => proposal.reasons.len(),
        };
        proposal.reasons.insert(position, remark.to_owned());
    }
    if job_key.has_secret && leads_to_lock {
        let reason = format!("{}, so you have to name the job", remedies::SECRET_IN_KEY);
        proposal.reasons.insert(0, reason);
    }
    if job_key.had_password {
        proposal
            .reasons
            .insert(0, remedies::CHANGED_KEY_WARNING.to_owned());
    }
    Ok(proposal)
}

/// Neither answer suits every dispatcher: one repeats its tasks, and the other limits their time.
fn leave_dispatcher_undecided(proposal: &mut Proposal, doubts: &[Doubt], job_key: &JobKey) {
    let key = match &proposal.for_one_host {
        Some(setup) if !job_key.has_secret => &setup.key,
        _ => job_key.shown(),
    };
    let request = remedies::request_about_dispatcher(doubts, key);
    if job_key.has_secret {
        proposal.request_for_key = Some(format!("{}; {request}", remedies::SECRET_IN_KEY));
    }
    proposal.request_for_decision = Some(request);

    proposal.placement = Placement::Undecided;
    proposal.reasons = doubts.iter().map(Doubt::to_string).collect();
    proposal
        .reasons
        .extend(remedies::choices_for_dispatcher(doubts));

    // Whoever answered "one host" in 0.5.0 has not agreed to a timeout, so that answer must not match.
    proposal.checksum = (proposal.line_checksum + 1) % CHECKSUM_LIMIT;
    proposal.is_dispatcher = true;
}

/// Equal lines may be a slip, or a pool of workers that one key would shrink to a single worker.
fn leave_equal_lines_undecided(proposals: &mut [Proposal], lines: &BTreeSet<usize>) {
    let mut first_line = None;
    for line in lines {
        let Ok(index) = proposals.binary_search_by_key(line, |proposal| proposal.line) else {
            continue;
        };
        let proposal = &mut proposals[index];
        if !proposal.is_new || !proposal.is_open {
            continue;
        }

        proposal.repeats_line = first_line;
        first_line.get_or_insert(*line);

        // In front, because the last reason may introduce the line to write instead.
        let description = remedies::describe_equal_lines(lines.len());
        let remedy = remedies::KEEP_EQUAL_LINES_APART.to_owned();
        proposal.reasons.retain(|reason| reason != NO_DOUBT);
        let scope = "your answer counts for all of these lines".to_owned();
        proposal
            .reasons
            .splice(..0, [description.clone(), remedy, scope]);

        if proposal.placement == Placement::OneHost {
            proposal.placement = Placement::Undecided;
            proposal.request_for_decision = Some(remedies::request_about_equal_lines(lines.len()));
        } else if let Some(request) = &mut proposal.request_for_decision {
            *request = format!("{description}, unless each has a different key; {request}");
        }
    }
}

/// Returns the doubts as clauses, with the remedies that suit the proposal.
fn describe_doubts(gravest: Doubt, doubts: &[Doubt]) -> Vec<String> {
    let descriptions = doubts.iter().map(Doubt::to_string);
    match remedies::placement_for_doubt(gravest) {
        Placement::EveryHost | Placement::Undecided => descriptions.collect(),
        Placement::Unchanged => descriptions.chain([remedies::remedy(gravest)]).collect(),
        Placement::OneHost => doubts
            .iter()
            .flat_map(|doubt| [doubt.to_string(), remedies::remedy(*doubt)])
            .collect(),
    }
}

impl Proposal {
    /// Returns whether the user has to confirm the proposal, although dblock has no doubt about the
    /// job.
    pub(crate) fn needs_only_confirmation(&self) -> bool {
        self.is_open && self.reasons == [NO_DOUBT]
    }

    /// Returns the comment to ask for, if the job stays as it is until the user has written one.
    pub(crate) fn request_for_comment(&self) -> Option<&str> {
        match self.placement {
            Placement::Undecided => self.request_for_decision.as_deref(),
            Placement::OneHost => self.request_for_key.as_deref(),
            Placement::EveryHost | Placement::Unchanged => None,
        }
    }

    /// Returns whether the job runs on one host, if these checksums of stored answers include its own.
    pub(crate) fn stored_answer(&self, one_host: &[u32], every_host: &[u32]) -> Option<bool> {
        if one_host.contains(&self.checksum) {
            return Some(true);
        }
        if every_host.contains(&self.checksum) || every_host.contains(&self.line_checksum) {
            return Some(false);
        }
        None
    }

    /// Takes an answer that a person has given on this host or on another.
    pub(crate) fn apply_answer(&mut self, runs_on_one_host: bool) {
        self.is_answered = true;
        if runs_on_one_host {
            self.placement = Placement::OneHost;
        } else if self.placement != Placement::Unchanged {
            self.placement = Placement::EveryHost;
        }
    }
}
