//! A month of a job that fails, hangs, is blocked and loses its store, as recipients of
//! `dblock alert` are notified of it.
//!
//! | file | contents |
//! |---|---|
//! | `plan.rs` | the job, and what goes wrong when |
//! | `play.rs` | its runs in virtual time |
//! | `recipient.rs`, `message.rs` | recipients, and the messages that they get |
//! | `earlier.rs` | the rules of version 0.2.1, whose hosts may share a recipient |
//! | `oracle.rs` | what has to be true afterwards |

mod earlier;
mod message;
mod oracle;
mod plan;
mod play;
mod recipient;

use self::plan::{DAY, HOUR, Incident, Mishap, Plan};
use crate::simulation::setting;

#[test]
fn each_trouble_has_one_beginning_and_one_end() {
    let first_seed = setting("SEED", 0);
    let mut violations = Vec::new();
    let (mut months, mut incidents, mut messages) = (0, 0, [0; 3]);
    for seed in first_seed..first_seed + setting("FLEETS", 12) {
        let plan = Plan::random_month(seed);
        let outcome = play::play(&plan);
        let broken = oracle::judge(&plan, &outcome).into_iter();
        violations.extend(broken.map(|rule| format!("seed {seed}: {rule}")));
        months += 1;
        incidents += plan.incidents.len();
        for (sum, recipient) in
            messages
                .iter_mut()
                .zip([&outcome.earlier, &outcome.mixed, &outcome.current])
        {
            *sum += recipient.messages.len();
        }
    }
    let [earlier, mixed, current] = messages;
    println!(
        "{months} months, {incidents} incidents; messages: {earlier} by 0.2.1, {mixed} by both \
         versions, {current} by this one"
    );
    assert!(violations.is_empty(), "{violations:#?}");
}

/// Plays a week with one mishap, and then two quiet days. Returns the number of messages.
fn messages_of_a_week(title: &str, plan: Plan, mishap: Mishap, minutes: u32) -> usize {
    let plan = Plan {
        incidents: vec![Incident {
            mishap,
            minutes: 3 * DAY - 1..3 * DAY - 1 + minutes,
        }],
        minutes: 12 * DAY,
        ..plan
    };
    let outcome = play::play(&plan);
    assert_eq!(oracle::judge(&plan, &outcome), [""; 0], "{title}");
    let [before, after] = [outcome.earlier, outcome.current].map(|it| it.messages.len());
    println!("{title}: {before} messages by 0.2.1, {after} by this version");
    after
}

#[test]
fn a_week_of_flapping_is_one_incident_with_daily_reminders() {
    let week =
        |title, runs| messages_of_a_week(title, Plan::every(1), Mishap::FailsEvery(runs), 7 * DAY);
    assert!(week("a minutely job fails at every other run", 2) <= 11);
    assert!(week("a minutely job fails once an hour", 60) <= 11);
    assert!(week("a minutely job fails every 61 minutes", 61) <= 12);
}

#[test]
fn what_needs_no_attention_causes_few_messages_or_none() {
    let with_grace = Plan {
        grace: Some(30),
        ..Plan::every(5)
    };
    let title = "a job with a long grace fails once a day";
    let failures = Mishap::FailsEvery(DAY / 5);
    assert_eq!(messages_of_a_week(title, with_grace, failures, 7 * DAY), 0);

    let block = Mishap::Maintenance { stops_cron: false };
    let title = "a block of 62 hours";
    assert_eq!(
        messages_of_a_week(title, Plan::every(DAY), block, 62 * HOUR),
        2
    );

    let title = "a failing job is retired";
    assert_eq!(
        messages_of_a_week(
            title,
            Plan::every(HOUR),
            Mishap::FailsAndIsRetired,
            3 * HOUR
        ),
        2
    );

    for has_history in [true, false] {
        let plan = Plan {
            has_history,
            has_slow_day: true,
            ..Plan::every(DAY)
        };
        let title = "a daily job is slow once a week";
        assert_eq!(messages_of_a_week(title, plan, Mishap::Fails, 0), 0);
    }
}
