//! `dblock block` and `unblock`: stop and resume the grants of a key, or of all that match a pattern.

mod changes;
mod known_keys;
pub(super) mod pause;
mod put_off;
mod wait;

use std::slice;
use std::time::Duration;

use anyhow::Error;

use self::changes::{PATTERN_COMMAND, operator, print_keys_in_state, record_change};
use self::known_keys::{read_known_keys, unknown_key_hint};
use super::listing::{
    KeyPatterns, RowFilter, did_you_mean, for_each_row, is_unknown, read_retirements,
};
use super::session::{Session, required_key};
use super::shared::batches::for_each_batch;
use crate::cli::{BlockOptions, KeyOnlyArgs, WithPattern};
use crate::crontab;
use crate::exit::{Exit, Status};
use crate::health::Overview;
use crate::lock::{Claimant, Ends, Holder, Key, Kind, Query, State};
use crate::output::sentences::{format_end_time, note_suffix, user_at_host};
use crate::output::{self, Console, Suggester, command_for_key};
use crate::records::Ledger;
use crate::system::moment::StoreTime;

pub(super) fn block(mut session: Session, args: &WithPattern<BlockOptions>) -> Result<Exit, Error> {
    if !args.rest.command.is_empty() {
        return pause::run_command(session, args);
    }
    if !args.patterns.is_empty() {
        return block_all(session, &KeyPatterns::new(&args.patterns), &args.rest);
    }

    let wait = args.rest.wait;
    let args = &args.rest.block;
    let key = required_key(&args.key)?;
    let console = session.console;
    let claimant = operator(&[], args.reason.clone());
    block_keys(&mut session, slice::from_ref(key), args.length, &claimant)?;

    // The block is already in place, so an error in building the message must not fail the command.
    let hint = unknown_key_hint(&mut session, key).unwrap_or_default();
    let unblock = format!("you run '{}'", command_for_key("unblock", key));
    let until = args.length.map_or(unblock, output::format_time_from_now);
    let others = describe_holders_and_waiters(&mut session, key);
    console.notice(&format_args!(
        "\"{key}\" is blocked until {until}{others}{hint}"
    ));
    put_off::report_delayed_runs(&mut session, slice::from_ref(key), args.length);

    let Some(limit) = wait else {
        return Ok(Exit::SUCCESS);
    };
    // `block report --wait` would exit with 0 while `report-93ae` still runs, and a deployment would
    // take that for the end of the job.
    if let Ok(Some(meant)) = running_job_key_for_short_name(&mut session, key) {
        let text = format!(
            "\"{meant}\" is running and has not been blocked; if you meant that job, use its full \
             key"
        );
        // Without a history, an idle job without a schedule looks just as unknown.
        if has_history(&mut session, key) {
            console.warn(&text);
            return Ok(Status::NotHeld.into());
        }
        console.notice(&text);
    }
    wait::wait_until_free(&mut session, &[key], limit)
}

/// Returns the key of a running scheduled job that an unknown `name` stands for, such as
/// `report-93ae` for `report`. `dblock crontab` makes such keys.
fn running_job_key_for_short_name(session: &mut Session, name: &Key) -> Result<Option<Key>, Error> {
    if !is_unknown(session, name)? {
        return Ok(None);
    }

    for job in session.ask(|store| store.schedules(None))? {
        let key = &job.key;
        if crontab::without_checksum(key.as_str()) == name.as_str()
            && session.rows(key)?.iter().any(|row| row.state.is_live())
        {
            return Ok(Some(key.clone()));
        }
    }
    Ok(None)
}

/// Returns whether the history is on, and this account can read it.
fn has_history(session: &mut Session, key: &Key) -> bool {
    let last = Query::last(key, Ends::All);
    session.settings().is_ok_and(|settings| settings.history)
        && session.ask(|store| store.history(&last)).is_ok()
}

pub(super) fn unblock(
    mut session: Session,
    args: &WithPattern<KeyOnlyArgs>,
) -> Result<Exit, Error> {
    if !args.patterns.is_empty() {
        return unblock_all(session, &KeyPatterns::new(&args.patterns));
    }

    let key = required_key(&args.rest.key)?;
    let console = session.console;
    let was_blocked = unblock_keys(&mut session, slice::from_ref(key))?;
    if !was_blocked {
        let hint = did_you_mean(&mut session, key);
        console.warn(&format_args!("\"{key}\" was not blocked{hint}"));
        return Ok(Status::NotHeld.into());
    }

    let others = describe_holders_and_waiters(&mut session, key);
    console.notice(&format_args!("\"{key}\" is no longer blocked{others}"));
    Ok(Exit::SUCCESS)
}

/// Blocks all known keys that match. An existing block that lasts longer is kept, because somebody
/// has stopped that job for another reason.
fn block_all(
    mut session: Session,
    patterns: &KeyPatterns,
    options: &BlockOptions,
) -> Result<Exit, Error> {
    let args = &options.block;
    let console = session.console;

    let overview = read_known_keys(&mut session, patterns)?;
    let mut keys = overview.keys();
    keys.retain(|key| !Ledger::is_key(key));
    if keys.is_empty() {
        console.warn(&format_args!(
            "no known key matches {patterns}, so nothing is blocked; see 'dblock status --all'"
        ));
        return Ok(Status::NotHeld.into());
    }

    let (kept, blocked): (Vec<Key>, Vec<Key>) = keys
        .iter()
        .map(|&key| key.clone())
        .partition(|key| has_longer_block(overview.rows_of(key), args.length));
    let claimant = operator(&PATTERN_COMMAND.map(Into::into), args.reason.clone());
    for_each_batch(&mut session, &blocked, "blocked", |session, keys| {
        block_keys(session, keys, args.length, &claimant)
    })?;

    let until = match args.length {
        Some(duration) => output::format_time_from_now(duration),
        None => "further notice".to_owned(),
    };
    let mut running = Vec::new();
    // A job may have started while the blocks were being placed.
    let listed = for_each_row(&mut session, &RowFilter::matching(patterns), |row| {
        if row.state.is_live() && keys.contains(&row.grant.key) {
            running.push(row.grant.key);
        }
    });
    running.dedup();

    let shown = without_retired_keys(&mut session, &overview, &blocked);
    print_keys_in_state(console, &format!("blocked until {until}"), &shown);
    print_keys_in_state(
        console,
        "already blocked for longer (left unchanged)",
        &kept,
    );
    print_keys_in_state(
        console,
        "still held (a block doesn't stop running jobs)",
        &running,
    );
    warn_of_replaced_pauses(console, &overview, &blocked);
    if let Err(error) = listed {
        console.warn(&format_args!(
            "cannot tell which of these keys are still held: {error}"
        ));
    }
    put_off::report_delayed_runs(&mut session, &blocked, args.length);

    match options.wait {
        Some(limit) => {
            wait::wait_until_free(&mut session, &keys.into_iter().collect::<Vec<_>>(), limit)
        }
        None => Ok(Exit::SUCCESS),
    }
}

/// Leaves out the keys that have not run since they were retired, unless there are no others. They are
/// blocked all the same, because a host may still have the entry.
fn without_retired_keys(session: &mut Session, overview: &Overview, keys: &[Key]) -> Vec<Key> {
    let is_only_in_history = |key: &Key| {
        let facts = overview.facts(key);
        facts.schedule.is_none() && facts.service.is_none() && !facts.is_held()
    };
    let former = Vec::from_iter(keys.iter().filter(|key| is_only_in_history(key)).cloned());
    let retirements = read_retirements(session, &former);

    let is_retired = |key: &Key| {
        let facts = overview.facts(key);
        let has_not_run_since = |at: &StoreTime| Some(*at) >= facts.last_end();
        is_only_in_history(key)
            && (facts.past.is_retired() || retirements.get(key).is_some_and(has_not_run_since))
    };
    let current = Vec::from_iter(keys.iter().filter(|key| !is_retired(key)).cloned());
    if current.is_empty() {
        keys.to_vec()
    } else {
        current
    }
}

/// Returns whether a key's rows include a block that has no end, or that outlasts `length`. The
/// pause of a command does not count, because it may end at any moment.
fn has_longer_block(rows: &[Holder], duration: Option<Duration>) -> bool {
    rows.iter()
        .filter(|row| row.kind == Kind::Block && !row.is_pause())
        .any(|block| block.has_no_end() || duration.is_some_and(|length| block.remaining > length))
}

/// Names each pause whose block has been replaced, because `unblock --match` will now end it.
fn warn_of_replaced_pauses(console: Console, before: &Overview, blocked: &[Key]) {
    let rows = blocked.iter().flat_map(|key| before.rows_of(key));
    for pause in rows.filter(|row| is_blocked_by_name(row) && !row.is_pause()) {
        console.warn(&format_args!(
            "\"{}\" was paused by {} until {}{}, and this block replaces that pause; to keep it, \
             block the key by name again before you run 'dblock unblock --match'",
            pause.grant.key,
            user_at_host(&pause.claimant),
            format_end_time(pause, before.now),
            note_suffix(&pause.claimant)
        ));
    }
}

/// Ends a maintenance. A job that somebody has paused by name stays blocked.
fn unblock_all(mut session: Session, patterns: &KeyPatterns) -> Result<Exit, Error> {
    let console = session.console;
    let mut blocked = Vec::new();
    let mut kept = Vec::new();
    for_each_row(&mut session, &RowFilter::matching(patterns), |row| {
        if is_blocked_by_pattern(&row) {
            blocked.push(row.grant.key);
        } else if is_blocked_by_name(&row) {
            kept.push(row.grant.key);
        }
    })?;
    if blocked.is_empty() && kept.is_empty() {
        console.warn(&format_args!("no blocked key matches {patterns}"));
        return Ok(Status::NotHeld.into());
    }

    for_each_batch(&mut session, &blocked, "unblocked", |session, keys| {
        unblock_keys(session, keys).map(drop)
    })?;

    print_keys_in_state(console, "no longer blocked", &blocked);
    if !kept.is_empty() {
        console.warn(&describe_kept_blocks(&kept));
    }
    Ok(if blocked.is_empty() {
        Status::NotHeld.into()
    } else {
        Exit::SUCCESS
    })
}

fn is_blocked_by_pattern(row: &Holder) -> bool {
    row.state == State::Blocked && row.claimant.command == PATTERN_COMMAND.join(" ")
}

fn is_blocked_by_name(row: &Holder) -> bool {
    row.state == State::Blocked && !row.is_settling() && !is_blocked_by_pattern(row)
}

fn describe_kept_blocks(keys: &[Key]) -> String {
    let why = "by name, or by a dblock older than 0.3.0";
    match keys {
        [key] => format!(
            "\"{key}\" stays blocked: it was blocked {why}; to unblock it, run '{}'",
            command_for_key("unblock", key)
        ),
        _ => format!(
            "{} keys stay blocked: {}. They were blocked {why}; to unblock one, run '{}'",
            keys.len(),
            Vec::from_iter(keys.iter().map(Key::as_str)).join(", "),
            Suggester::current().command("unblock KEY")
        ),
    }
}

fn block_keys(
    session: &mut Session,
    keys: &[Key],
    duration: Option<Duration>,
    claimant: &Claimant,
) -> Result<(), Error> {
    session.write_and_confirm(|store, _| store.block_all(keys, duration, claimant))?;

    let what = match duration {
        Some(duration) => format!("blocked for {}", output::format_duration(duration)),
        None => "blocked".to_owned(),
    };
    record_change(session, keys, claimant, &what);
    Ok(())
}

/// Returns whether any of the keys was blocked.
fn unblock_keys(session: &mut Session, keys: &[Key]) -> Result<bool, Error> {
    let unblocked = session.write_and_confirm(|store, doubtful| {
        let unblocked = store.unblock_all(keys)?;
        // An earlier attempt whose outcome is unknown may have removed the blocks.
        Ok(if doubtful { keys.to_vec() } else { unblocked })
    })?;
    if unblocked.is_empty() {
        return Ok(false);
    }

    let by = operator(&[], None);
    record_change(session, &unblocked, &by, "unblocked");
    Ok(true)
}

/// Describes a key's holders, which a block does not stop, and its waiters. Read errors are
/// ignored, because the command itself has succeeded.
fn describe_holders_and_waiters(session: &mut Session, key: &Key) -> String {
    let mut holders = session.rows(key).unwrap_or_default();
    holders.retain(|row| row.state.is_live());
    let waiters = session
        .ask_if_permitted(|store| store.waiters(Some(key)))
        .unwrap_or_default();

    let mut text = match &holders[..] {
        [] => String::new(),
        [row] if row.kind == Kind::Run => {
            format!("; {} keeps the lock until its job ends", row.claimant.host)
        }
        [row] => format!(
            "; {} keeps the lock until its lease is released or expires",
            row.claimant.host
        ),
        _ => format!(
            "; its {} current holders keep the lock until they finish",
            holders.len()
        ),
    };
    if !waiters.is_empty() {
        text += &format!("; processes waiting for the lock: {}", waiters.len());
    }
    text
}
