//! Names the runs that a block does not prevent, because their hosts are still waiting when it ends.

use std::collections::HashSet;
use std::time::Duration;

use crate::commands::session::Session;
use crate::lock::{Holder, Key};
use crate::output::text::{format_time_with_zone, list_first_names};
use crate::output::{Suggester, command_for_key, format_duration_option};
use crate::records::Job;
use crate::system::moment::StoreTime;

/// How long after its due time cron may start a job.
const TIME_TO_QUEUE: Duration = Duration::from_secs(60);

/// Prints a line about the runs that the block delays but does not prevent. `keys` must be sorted.
/// This is only a hint, so errors are ignored.
pub(super) fn report_delayed_runs(session: &mut Session, keys: &[Key], duration: Option<Duration>) {
    let Some(duration) = duration else { return };
    let only_key = if let [key] = keys { Some(key) } else { None };
    let mut schedules = session
        .ask(|store| store.schedules(only_key))
        .unwrap_or_default();
    schedules.retain(|state| keys.binary_search(&state.key).is_ok());

    let may_be_running: Vec<Key> = schedules
        .iter()
        .filter(|job| job.may_serve_due_time(job.first_open_due_time(), job.now))
        .map(|job| job.key.clone())
        .collect();
    let rows = session.rows_by_key(&may_be_running).unwrap_or_default();

    let waiters = session
        .ask_if_permitted(|store| store.waiters(only_key))
        .unwrap_or_default();
    let awaited = HashSet::<&Key>::from_iter(waiters.iter().map(|waiter| &waiter.key));

    let mut put_off = Vec::new();
    for state in schedules {
        let is_running = rows
            .get(&state.key)
            .is_some_and(|rows| rows.iter().any(Holder::is_running));
        let Some(due) = state.due_time_delayed_by_block(state.now + duration, is_running) else {
            continue;
        };
        // If cron has not started the job by now, nobody will when the block ends.
        if state.now.since(due) < TIME_TO_QUEUE || awaited.contains(&state.key) {
            put_off.push((due, state));
        }
    }
    put_off.sort_by_key(|(due, state)| (*due, state.key.clone()));

    let line = match &put_off[..] {
        [] => return,
        [(due, state)] if only_key.is_some() => format!(
            "the run due at {} is only postponed: a waiting host will start it when the block \
             ends. To skip that run, either extend the block with --for {}, or run '{} --reason \
             TEXT' once the job is due",
            format_time_with_zone(*due, state.now),
            format_duration_option(block_duration_to_drop_run(*due, state)),
            command_for_key("resolve", &state.key)
        ),
        runs => {
            let names: Vec<_> = runs
                .iter()
                .map(|(due, state)| name_of_run(*due, state))
                .collect();
            format!(
                "these runs are only postponed, and waiting hosts will start them when the block \
                 ends: {}. To skip one of these runs, wait until it is due and then run '{}'",
                list_first_names(&names),
                Suggester::current().command("resolve KEY --reason TEXT")
            )
        }
    };
    session.console.notice(&line);
}

fn name_of_run(due: StoreTime, state: &Job) -> String {
    let time = format_time_with_zone(due, state.now);
    format!("{} (due {time})", state.key)
}

/// Returns a round value for `--for` that drops the run for `due`: the block ends after the hosts
/// have given up waiting, and before the next due time.
fn block_duration_to_drop_run(due: StoreTime, state: &Job) -> Duration {
    let end_of_wait = state.end_of_wait(due);
    let margin = end_of_wait.since(due).as_secs() / 4;
    let unit = [3600, 60]
        .into_iter()
        .find(|unit| *unit <= margin)
        .unwrap_or(1);

    let shortest = end_of_wait.since(state.now).as_secs();
    Duration::from_secs((shortest.div_ceil(unit) + 1) * unit)
}
