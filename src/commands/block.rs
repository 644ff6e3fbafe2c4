//! Maintenance of a key: `dblock block` and `unblock` stop and resume its grants, and
//! `retire` drops its schedule.

use anyhow::Error;

use super::listing::{did_you_mean, is_unknown, similar};
use super::session::Session;
use crate::cli::{BlockArgs, KeyArgs, KeyOnlyArgs, RetireArgs};
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::lock::{Key, Kind};
use crate::output::{self, on_key};

pub(super) fn block(mut session: Session, args: &BlockArgs) -> Result<Exit, Error> {
    let key = key(&args.key)?;
    let console = session.console;
    let claimant = config::claimant(&[], args.reason.clone());
    session.ask(|store| store.block(key, args.length, &claimant))?;
    // Like the rest of the message, this must not fail a block that stands.
    let doubt = unknown_key_hint(&mut session, key).unwrap_or_default();
    let unblock = format!("'{}'", on_key("unblock", key));
    let until = args.length.map_or(unblock, output::after);
    let others = holders_and_waiters(&mut session, key);
    console.notice(&format_args!(
        "\"{key}\" is blocked until {until}{others}{doubt}"
    ));
    Ok(Exit::SUCCESS)
}

pub(super) fn unblock(mut session: Session, args: &KeyOnlyArgs) -> Result<Exit, Error> {
    let key = key(&args.key)?;
    let console = session.console;
    // An earlier attempt whose outcome is unknown may have removed the block.
    let was_blocked = session.ask_again(|store, doubtful| Ok(store.unblock(key)? || doubtful))?;
    if !was_blocked {
        let hint = did_you_mean(&mut session, key);
        console.warn(&format_args!("\"{key}\" was not blocked{hint}"));
        return Ok(Status::NotHeld.into());
    }
    let others = holders_and_waiters(&mut session, key);
    console.notice(&format_args!("\"{key}\" is no longer blocked{others}"));
    Ok(Exit::SUCCESS)
}

pub(super) fn retire(mut session: Session, args: &RetireArgs) -> Result<Exit, Error> {
    let key = key(&args.key)?;
    let console = session.console;
    // An earlier attempt whose outcome is unknown may have removed the schedule.
    let was_known = session.ask_again(|store, doubtful| Ok(store.retire(key)? || doubtful))?;
    let connected = session.store()?.take_connected();
    if let Some(advice) = connected.and_then(|connected| connected.advice) {
        console.warn(&format_args!("warning: {advice}"));
    }
    if !was_known {
        let hint = did_you_mean(&mut session, key);
        console.warn(&format_args!(
            "\"{key}\" has no schedule, and no run with --once or --order{hint}"
        ));
        return Ok(Status::NotHeld.into());
    }
    let text = format_args!(
        "\"{key}\" is retired and will no longer be reported as overdue, and --once and --order \
         start afresh; this does not stop or repair its job"
    );
    if output::is_attended() {
        console.notice(&text);
    } else {
        console.info(&text);
    }
    Ok(Exit::SUCCESS)
}

/// Points out a key that no job is known to use, which may be misspelled.
fn unknown_key_hint(session: &mut Session, key: &Key) -> Result<String, Error> {
    if !is_unknown(session, key)? {
        return Ok(String::new());
    }
    let mut text = "; but this key is unknown".to_owned();
    if key.as_str().contains(['*', '?']) {
        text += ", and block takes no pattern";
    }
    text.extend(similar(session, key)?.map(|other| format!("; did you mean {other}?")));
    Ok(text)
}

/// Describes a key's holders, which a block does not stop, and its waiters. Read errors are
/// ignored, because the command itself has succeeded.
fn holders_and_waiters(session: &mut Session, key: &Key) -> String {
    let mut holders = session.rows(key).unwrap_or_default();
    holders.retain(|row| row.state.is_live());
    let waiters = session.optional(|store| store.waiters(Some(key)));
    let text = match &holders[..] {
        [] => String::new(),
        [row] if row.kind == Kind::Run => {
            format!("; {} keeps it until its job ends", row.claimant.host)
        }
        [row] => format!("; {} keeps it until it is released", row.claimant.host),
        _ => format!("; {} holders keep it until they finish", holders.len()),
    };
    match waiters.map_or(0, |waiters| waiters.len()) {
        0 => text,
        count => format!("{text}; {count} waiting"),
    }
}

fn key(args: &KeyArgs) -> Result<&Key, Error> {
    let missing = || ConfigError::Usage("a key is required".to_owned());
    Ok(args.get().ok_or_else(missing)?)
}
