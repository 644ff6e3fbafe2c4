//! Judges a log by the eight rules of docs/development/testing.md#the-fleet. It uses nothing of dblock's own code.
//!
//! An exception for a documented limit points to the heading that states it, and gives the limit in its own
//! words. tests/integration/manual.rs checks that the heading exists. If the manual does not state a limit,
//! the comment begins with "Not in the manual:".
//!
//! | file | rule |
//! |---|---|
//! | `truth.rs` | none: the questions that several rules ask about a job |
//! | `reported.rs` | 1. Each due time has a success, was resolved, or is reported. |
//! | `repeats.rs` | 2. No due time is started more often than its entry allows. |
//! | `critical.rs` | 3. What stays broken is critical, and nothing else is. |
//! | `incidents.rs` | 4. An incident has one beginning and one true end. |
//! | `statements.rs` | 5. What dblock states, predicts or advises is true. |
//! | `quiet.rs` | 6. A healthy fleet is silent, and a lasting cause mails once a day. |
//! | `order.rs` | 7. A job runs on the first host in the order. |
//! | `followers.rs` | 8. A job with `--after` starts only after its leaders' success, and on their host. |
//! | `required.rs` | 1 and 3: a standby takes over, and an outage or a covered due time is reported |
//! | `successes.rs` | 3 and 5: what is called a success has been one, and a job whose runs all fail pages |
//! | `reruns.rs` | 2 and 5, for `dblock rerun` |
//! | `deployments.rs` | 2 and 6: no job runs during a deployment, and its pause is silent and ends |
//! | `hosts.rs` | 1, 3, 5 and 6: a stale or lost host gets its notice, and no other does |
//! | `overlapping.rs` | 1, 2, 5 and 6, for a job with `--shared` |
//! | `crontabs.rs` | 1 to 6, for crontabs with quirks and mistakes |

mod critical;
mod crontabs;
mod deployments;
mod followers;
mod hosts;
mod incidents;
mod order;
mod overlapping;
mod quiet;
mod repeats;
mod reported;
mod required;
mod reruns;
mod statements;
mod successes;
mod truth;
mod violations;

pub(super) use self::crontabs::judge_story;
pub(super) use self::reported::AWAITS_SUMMARY;
use self::truth::Truth;
use self::violations::Violations;
pub(super) use self::violations::{Kind, Violation};
use super::log::Log;
use super::scenario::Scenario;

pub(super) fn judge(scenario: &Scenario, log: &Log) -> Vec<Violation> {
    let mut violations = Violations::default();
    hosts::check(scenario, log, &mut violations);
    if scenario.stale_span().is_some() && scenario.hosts > 1 {
        hosts::check_silence_beside_notices(log, &mut violations);
    }

    for job in 0..scenario.jobs.len() {
        let truth = Truth::of(scenario, log, job);
        successes::check(&truth, &mut violations);
        reruns::check(&truth, &mut violations);
        deployments::check(&truth, &mut violations);
        incidents::check(&truth, &mut violations);
        // The other rules expect one run at a time.
        if truth.job.is_shared {
            overlapping::check(&truth, &mut violations);
            continue;
        }

        reported::check(&truth, &mut violations);
        repeats::check(&truth, &mut violations);
        critical::check(&truth, &mut violations);
        statements::check(&truth, &mut violations);
        // The other rules expect that any host may run the job as soon as it is due.
        if !truth.job.after.is_empty() {
            followers::check(&truth, &mut violations);
            continue;
        }

        required::check(&truth, &mut violations);
        quiet::check(&truth, &mut violations);
        order::check(&truth, &mut violations);
    }
    required::check_outages(scenario, log, &mut violations);
    incidents::check_store(scenario, log, &mut violations);
    quiet::check_monitoring(scenario, log, &mut violations);
    violations.0
}
