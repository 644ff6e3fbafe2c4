//! The remarks on entries whose exit status is not that of their job.
//!
//! Cron never looks at the status, so people end their entries in anything. dblock records it as
//! the job's result. `rules.rs` finds such entries, and `entry.rs` writes what to use instead.

mod entry;
mod rules;

use std::collections::HashSet;

use self::rules::{Rule, broken_rule_on_requests};
use crate::crontab::host::CronHost;
use crate::crontab::judge::doubts::is_minutely;
use crate::crontab::note::Advice;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::table::Table;
use crate::script::dispatchers::has_dispatcher;
use crate::script::nesting;
use crate::script::steps::parse_steps;
use crate::script::verdict::{self, Gap, Setting};

/// Returns at most one remark for each entry. Only the first remark about a rule has the
/// explanation.
pub(in crate::crontab) fn check_hidden_statuses(
    table: &Table<'_>,
    host: &dyn CronHost,
) -> Vec<Advice> {
    let mut explained = HashSet::new();
    let mut remarks = Vec::new();
    for job in &table.jobs {
        let Some(locked) = LockedCommand::parse(job) else {
            continue;
        };
        let Some(rule) = rule_broken_by_job(job, &locked, host) else {
            continue;
        };

        let mut text = if explained.insert(rule) {
            format!("{}; {}", describe_problem(rule), explanation(rule))
        } else {
            format!("{} (see the explanation above)", describe_problem(rule))
        };

        let entry = entry::corrected_entry(rule, job, &locked, host);
        if let Some(entry) = &entry {
            if entry.contains("***") {
                text += "; secrets are shown as *** in the suggested line, so put the real values \
                    back in";
            }
            text += match rule {
                Rule::Ping => "; for a ping, you can use this line instead:",
                _ => "; use this line instead:",
            };
        }

        let note = job.note(text);
        remarks.push(Advice { note, entry });
    }
    remarks
}

fn rule_broken_by_job(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    host: &dyn CronHost,
) -> Option<Rule> {
    let may_overlap = locked.option("shared").is_some() && locked.option("every").is_some();
    let leaves_leftovers = locked.value("leftovers") == Some("leave");
    let starts_others =
        leaves_leftovers || has_dispatcher(&parse_steps(locked.command), is_minutely(job));
    if (starts_others && !may_overlap) || job.cut.is_some() {
        return None;
    }

    let setting = Setting {
        is_minutely: is_minutely(job),
        may_overlap,
        leaves_leftovers,
        // These two change which statuses fail a run, but not which failures can be seen.
        runs_once: false,
        accepted: &[],
        login_shell: job.shell(),
        is_dash: &|shell| host.is_dash(shell, job.path()),
    };
    let is_observed = locked.observes_steps() && locked.value("leftovers") != Some("kill");

    match verdict::find_gap(&locked.job_words(), &setting, is_observed) {
        Some(gap) => Some(Rule::Hidden(gap)),
        None if starts_others => None,
        None => nesting::find_in_scripts(locked.command, &broken_rule_on_requests),
    }
}

fn describe_problem(rule: Rule) -> &'static str {
    match rule {
        Rule::Hidden(Gap::Background) => "the job runs in the background",
        Rule::Hidden(Gap::Pipe) => "a pipe hides the job's exit status",
        Rule::Hidden(Gap::LaterCommand) => "dblock sees only the last command's exit status",
        Rule::Hidden(Gap::Fallback) => "after ||, dblock sees only the last command's exit status",
        Rule::Ping => {
            "the command ends with an HTTP request, so if that request fails, a successful job \
             would be recorded as failed"
        }
        Rule::CurlWithoutFail => "curl is run without --fail",
    }
}

fn explanation(rule: Rule) -> &'static str {
    match rule {
        Rule::Hidden(Gap::Background) => {
            "dblock would record a success even if the job fails, so remove the &, unless it \
             starts a helper such as a tunnel (in sh, '&>file' also puts the job in the \
             background; use '>file 2>&1' instead)"
        }
        Rule::Hidden(Gap::Pipe) => {
            "run the command with 'bash -o pipefail -c' (but if it pipes into a program such as \
             grep or head, use a temporary file instead of the pipe)"
        }
        Rule::Hidden(Gap::LaterCommand) => {
            "exit with the job's status, as in 'job; s=$?; ...; exit $s', or move the commands \
             into a script"
        }
        Rule::Hidden(Gap::Fallback) => {
            "that suits a fallback, but if the command only reports the failure, move it to \
             --on-failure"
        }
        Rule::Ping => "if the request is only a ping, move it to --on-success",
        Rule::CurlWithoutFail => {
            "add that option, or an HTTP error such as 500 will count as a success"
        }
    }
}
