//! `dblock retire`: stops expecting runs of a job, and ends its trouble.

use anyhow::Error;

use super::listing::{RowFilter, did_you_mean, survey};
use super::session::{Session, required_key};
use crate::cli::RetireArgs;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{End, Entry, Key, State};
use crate::output;
use crate::store;

pub(super) fn retire(mut session: Session, args: &RetireArgs) -> Result<Exit, Error> {
    let key = required_key(&args.key)?;
    let console = session.console;
    let has_marks = !session.optional(|store| store.marks(key))?.is_empty();
    // An earlier attempt whose outcome is unknown may have removed the schedule.
    let was_known = session.ask_again(|store, doubtful| Ok(store.retire(key)? || doubtful))?;
    let connected = session.store()?.take_connected();
    if let Some(advice) = connected.and_then(|connected| connected.advice) {
        console.warn(&format_args!("warning: {advice}"));
    }
    let was_in_trouble = close_trouble(&mut session, key, was_known)?;
    if !was_known && !was_in_trouble {
        let hint = did_you_mean(&mut session, key);
        console.warn(&format_args!(
            "\"{key}\" has no schedule, and nothing else to retire{hint}"
        ));
        return Ok(Status::NotHeld.into());
    }
    let effect = if has_marks {
        ", and --once and --order start afresh"
    } else {
        ""
    };
    let text = format_args!(
        "\"{key}\" is retired and will no longer be reported{effect}; this does not stop or repair its job"
    );
    if output::is_attended() {
        console.notice(&text);
    } else {
        console.info(&text);
    }
    advise_of_run_in_progress(&mut session, key);
    Ok(Exit::SUCCESS)
}

/// Ends the trouble that does not come from the schedule. Returns whether there was any.
///
/// Hosts of earlier versions have to see that too, or their alerts would bring the trouble back. So
/// an expired lease moves to the history, as with `gc`, and a further entry follows the failures.
fn close_trouble(session: &mut Session, key: &Key, was_known: bool) -> Result<bool, Error> {
    let mut expired = session.rows(key)?;
    expired.retain(|row| row.state == State::Expired);
    for row in &expired {
        session.give_back(&row.grant, End::Dropped, Entry::given_back(row).as_ref())?;
    }

    let overview = survey(session, &RowFilter::of_keys(vec![key.clone()]))?;
    let past = overview.facts(key).past;
    // One failure is trouble only for a job that has a schedule.
    let was_in_trouble = was_known || !expired.is_empty() || overview.diagnoses.contains_key(key);
    let is_failing = past.failures > 0 && was_in_trouble;
    let Some(last_run) = past.last.as_ref().filter(|_| is_failing) else {
        return Ok(!expired.is_empty());
    };
    let who = config::claimant(&["dblock".into(), "retire".into()], None);
    let mut retirement = Entry::retirement(&last_run.grant, who);
    // It has to come last, even within the same millisecond.
    let times = session.ask(|store| store::amend(store, key, |_, now| now.store_time()))?;
    let now = times.last().map(|now| now.unix_millis());
    retirement.ended_at = now.max(last_run.ended_at.map(|end| end.saturating_add(1)));
    session.optional(|store| store.record(&retirement))?;
    Ok(true)
}

fn advise_of_run_in_progress(session: &mut Session, key: &Key) {
    let rows = session.rows(key).unwrap_or_default();
    if let Some(run) = rows.iter().find(|row| row.is_running()) {
        session.console.advise(&format_args!(
            "{} is still running the job, and will record how it ends; retire the key again after \
             that",
            run.claimant.host
        ));
    }
}
