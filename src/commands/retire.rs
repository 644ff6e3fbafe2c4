//! `dblock retire`: no longer expects runs of a job.

use std::io::{self, IsTerminal};

use anyhow::Error;

use super::block::key;
use super::session::Session;
use crate::cli::RetireArgs;
use crate::exit::{Exit, Status};
use crate::output;

pub(super) fn retire(mut session: Session, args: &RetireArgs) -> Result<Exit, Error> {
    let key = key(&args.key)?;
    // A question that nobody sees would look like a hang.
    let is_attended = output::can_ask() && io::stderr().is_terminal();
    if is_attended && !args.yes && !session.ask(|store| store.logbooks(Some(key)))?.is_empty() {
        let answer = output::ask(&format!(
            "This switches off the alarm for \"{key}\". It does not stop or repair the job.\n\
             Is the job gone for good? Type yes to confirm: "
        ))?;
        if !["y", "yes"].contains(&answer.to_lowercase().as_str()) {
            session
                .console
                .say(&"nothing was retired: the answer was not yes");
            return Ok(Status::Usage.into());
        }
    }
    // After an attempt of unknown outcome it may be gone by that.
    let was_there =
        session.ask_again(|store, doubtful| store.retire(key).map(|gone| gone || doubtful))?;
    if !was_there {
        let text = format_args!("\"{key}\" has no schedule");
        session.console.say(&text);
        return Ok(Status::NotHeld.into());
    }
    let text = format_args!("no alarm will come for \"{key}\" any more");
    match is_attended {
        true => session.console.busy(&text),
        false => session.console.tell(&text),
    }
    Ok(Exit::SUCCESS)
}
