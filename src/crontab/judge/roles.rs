//! Tells the job in a shell command from what only prepares for it or reports on it.

use super::requests::{is_file, transfers_file};
use crate::crontab::read::command::{is_built_in, is_preparation};
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellStep, all_steps, captured, is_among};
use crate::crontab::read::syntax::{AndOr, Command, CommandKind, Pipeline};

/// Programs whose status 1 is an answer, and no failure.
pub(in crate::crontab) const FILTERS: [&str; 6] =
    ["grep", "egrep", "fgrep", "zgrep", "diff", "cmp"];

/// The programs that only pass a message on.
const MESSENGERS: &str = "cat logger mail mailx sendmail systemd-cat tail tee";

const ROLES_OF_HOST: &str = "leader master primary";

/// How likely a command is to be the job itself, from the least likely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::crontab) enum Role {
    /// Such as `cd`, `echo`, `date` or a test. Its status says nothing about the job.
    Incidental,
    /// A request with curl or wget that neither sends nor saves a file.
    Ping,
    /// Any other program of the system. It may be the job, unless there is a better candidate: in
    /// `rm -f old; /opt/report.sh` it is not.
    SystemProgram,
    /// One of the user's own programs, or one whose output is kept in a file.
    Job,
}

impl Command<'_> {
    pub(in crate::crontab) fn role(&self) -> Role {
        match &self.kind {
            CommandKind::Braces(list) | CommandKind::Subshell(list) => {
                highest(list.iter().map(AndOr::role))
            }
            CommandKind::Simple | CommandKind::Compound(_) => {
                let writes_file = writes_file(self.tokens);
                let steps = all_steps(self.tokens);
                let role = highest(steps.iter().map(|step| role_of_step(step, writes_file)));
                // A loop that is left early may only wait for something.
                if steps.iter().any(|step| step.is_one_of("break")) {
                    role.min(Role::SystemProgram)
                } else {
                    role
                }
            }
        }
    }
}

impl Pipeline<'_> {
    pub(in crate::crontab) fn role(&self) -> Role {
        if self.is_negated {
            return Role::Incidental;
        }
        let role = highest(self.commands.iter().map(Command::role));
        // As in `pg_dump | gzip >FILE`.
        let keeps_output = matches!(&self.commands[..], [first, .., last]
            if first.role() > Role::Incidental && writes_file(last.tokens));
        if keeps_output { Role::Job } else { role }
    }

    pub(in crate::crontab) fn has_test(&self) -> bool {
        all_steps(self.tokens).iter().any(is_test)
    }

    /// Returns whether it is one of these commands, and nothing else.
    pub(in crate::crontab) fn is_only(&self, programs: &str) -> bool {
        matches!(&all_steps(self.tokens)[..], [step] if step.is_one_of(programs))
    }

    /// Returns whether it is a ping, or only prints something.
    pub(in crate::crontab) fn is_message(&self) -> bool {
        self.is_ping() || (self.is_only("date echo printf") && !writes_file(self.tokens))
    }

    pub(in crate::crontab) fn is_ping(&self) -> bool {
        let is_simple =
            matches!(&self.commands[..], [only] if matches!(only.kind, CommandKind::Simple));
        is_simple && self.role() == Role::Ping
    }
}

/// The pipelines of `PREPARATION && WORK && PINGS || HANDLERS`. Each part may be empty.
pub(in crate::crontab) struct Parts<'a, 't> {
    pub preparation: &'a [Pipeline<'t>],
    pub work: &'a [Pipeline<'t>],
    pub pings: &'a [Pipeline<'t>],
    /// All that follows the first `||` after the work.
    pub handlers: &'a [Pipeline<'t>],
}

impl Parts<'_, '_> {
    /// Returns whether the work depends on a test, as in `test -f FILE && JOB` and `check-master && JOB`.
    /// The whole then fails when there is nothing to do.
    pub(in crate::crontab) fn is_guarded(&self) -> bool {
        let follows_success = self
            .work
            .first()
            .is_some_and(|first| !first.runs_on_failure);
        let before_last = self.work.iter().rev().skip(1);
        let mut deciding = before_last.flat_map(|it| all_steps(it.tokens));
        (follows_success && self.preparation.iter().any(Pipeline::has_test))
            || deciding.any(|step| is_named_after_role(&step))
    }
}

impl<'t> AndOr<'t> {
    /// Returns whether the user has declared with `|| true` that a failure does not count.
    pub(in crate::crontab) fn ignores_failure(&self) -> bool {
        (self.pipelines.last()).is_some_and(|last| last.runs_on_failure && last.is_only("true :"))
    }

    pub(in crate::crontab) fn role(&self) -> Role {
        if self.ignores_failure() {
            return Role::Incidental;
        }
        highest(self.parts().work.iter().map(Pipeline::role))
    }

    pub(in crate::crontab) fn parts(&self) -> Parts<'_, 't> {
        let is_incidental = |pipeline: &&Pipeline<'_>| pipeline.role() == Role::Incidental;
        let work_start = self.pipelines.iter().take_while(is_incidental).count();
        let (preparation, rest) = self.pipelines.split_at(work_start);
        let first_handler = (1..rest.len()).find(|&at| rest[at].runs_on_failure);
        let (rest, handlers) = rest.split_at(first_handler.unwrap_or(rest.len()));
        // The first is the work even if it is a request, as in `curl URL/cron.php`.
        let last_work = rest.iter().rposition(|it| !it.is_message()).unwrap_or(0);
        let first_ping = (last_work + 1..rest.len()).find(|&at| rest[at].is_ping());
        let (work, pings) = rest.split_at(first_ping.unwrap_or(rest.len()));
        Parts {
            preparation,
            work,
            pings,
            handlers,
        }
    }
}

/// Returns the position of the main program in a list: the first of the most likely ones.
pub(in crate::crontab) fn position_of_job(list: &[AndOr<'_>]) -> Option<usize> {
    let roles = Vec::from_iter(list.iter().map(AndOr::role));
    let best = highest(roles.iter().copied());
    let position = roles.iter().position(|role| *role == best)?;
    (best > Role::Incidental).then_some(position)
}

fn highest(roles: impl Iterator<Item = Role>) -> Role {
    roles.max().unwrap_or(Role::Incidental)
}

pub(in crate::crontab) fn role_of_step(step: &ShellStep, writes_file: bool) -> Role {
    let is_own = !step.is_of_system() || step.script().starts_with("/usr/local/");
    // `/opt/export` only shares the name of a preparation.
    let is_of_shell = is_built_in(&step.words[0].text) || (is_preparation(&step.words) && !is_own);
    let is_filter = FILTERS.contains(&step.program());
    if is_of_shell || is_filter || step.is_one_of("break continue date seq") || is_test(step) {
        return Role::Incidental;
    }
    if step.is_one_of("curl wget") && !writes_file && !transfers_file(step) {
        return Role::Ping;
    }
    let is_interpreted = step.script() != step.words[0].text;
    let keeps_output = writes_file && step.operands().next().is_some();
    if is_own || is_interpreted || keeps_output {
        Role::Job
    } else {
        Role::SystemProgram
    }
}

pub(in crate::crontab) fn is_test(step: &ShellStep) -> bool {
    const TESTS: &str = "test [ [[ expr egrep fgrep grep mountpoint nc pgrep pidof ping which";
    step.is_condition || step.is_one_of(TESTS) || has_word_in_name(step, "is")
}

/// Unlike [`is_test`], this counts any program that is named after the role of a host. That is enough to leave an
/// entry unchanged, but not to pass over its status: `backup-master` is a job.
pub(super) fn may_be_test(step: &ShellStep) -> bool {
    is_test(step) || is_named_after_role(step)
}

fn is_named_after_role(step: &ShellStep) -> bool {
    has_word_in_name(step, ROLES_OF_HOST)
}

/// Returns whether a step is a request such as `curl URL/primary`. The role has to be the whole end of the path,
/// because `…/sync-master-data` is a job.
pub(in crate::crontab) fn asks_for_role(step: &ShellStep) -> bool {
    let addresses = step.operands().filter_map(|url| url.split('?').next());
    let mut paths = addresses.filter_map(|it| it.trim_end_matches('/').rsplit_once('/'));
    role_of_step(&step.without_condition(), false) == Role::Ping
        && paths.any(|(before, name)| {
            let is_server = before.ends_with('/');
            let role = name.trim_start_matches("is").trim_start_matches(['-', '_']);
            !is_server && is_among(ROLES_OF_HOST, &role.to_lowercase())
        })
}

fn has_word_in_name(step: &ShellStep, words: &str) -> bool {
    (step.program().split(['-', '_', '.'])).any(|word| is_among(words, word))
}

/// Returns whether a step does no work of its own, but at most sends a message.
pub(in crate::crontab) fn reports(step: &ShellStep) -> bool {
    role_of_step(step, false) <= Role::Ping || step.is_one_of(MESSENGERS)
}

pub(in crate::crontab) fn sends_message(step: &ShellStep) -> bool {
    step.is_one_of("echo printf")
        || step.is_one_of(MESSENGERS)
        || role_of_step(step, false) == Role::Ping
}

/// Returns whether a command keeps its standard output in a file other than a log. A captured one does so in
/// `errors=$(COMMAND 2>&1 >FILE)`.
pub(in crate::crontab) fn writes_file(tokens: &[ShellToken]) -> bool {
    let mut captures = tokens
        .chunks(1)
        .filter_map(captured)
        .filter_map(shell::tokens);
    redirects_to_file(tokens) || captures.any(|inner| redirects_to_file(&inner))
}

fn redirects_to_file(tokens: &[ShellToken]) -> bool {
    tokens.windows(2).any(|pair| {
        let [operator, file] = pair else { return false };
        operator.redirects_output() && is_file(&file.text) && !file.text.contains("log")
    })
}
