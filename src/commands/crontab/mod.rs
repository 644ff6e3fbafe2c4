//! `dblock crontab`: converts a crontab, checks it, or undoes the conversion.
//!
//! | file | contents |
//! |---|---|
//! | `filter.rs`, `check.rs`, `install.rs` | the three forms of the command |
//! | `source.rs`, `input.rs`, `options.rs` | what they all work with |
//! | `machine.rs`, `busybox.rs` | what cron would find on this machine |
//! | `declare.rs` | the declaration of the jobs |
//! | `installer/`, `dialogue.rs` | the steps of `--install`, and its questions |
//! | `inspection.rs`, `store_trial.rs`, `as_cron.rs` | its use of the store, as cron will run the lines |
//! | `target.rs` | how it replaces a crontab |

pub(super) mod as_cron;
pub(super) mod busybox;
mod check;
mod declare;
mod dialogue;
mod filter;
pub(super) mod input;
mod inspection;
mod install;
mod installer;
mod leaders;
pub(super) mod machine;
mod options;
mod plain_jobs;
mod source;
mod store_trial;
pub(super) mod target;

use std::path::Path;

use anyhow::Error;

pub(crate) use self::filter::pass_crontab_through;
use self::input::Input;
use super::session::Session;
use crate::cli::CrontabArgs;
use crate::exit::Exit;

pub(super) fn crontab(session: Session, args: &CrontabArgs) -> Result<Exit, Error> {
    let file = args.file.as_deref().filter(|path| *path != Path::new("-"));
    if args.install {
        install::install(session.console, args, file)
    } else if args.check {
        let input = Input::read(file, source::open_input(file)?, &mut Vec::new())?;
        check::check(session.console, args, &input)
    } else {
        filter::run_filter(session, args, file)
    }
}
