//! `dblock rerun` without its shell and its change of user, for the fleet simulation. This only connects the parts
//! that `mod.rs` connects too, and must have no rule of its own.

use anyhow::Error;

use super::forecast::Forecast;
use super::report::{self, LineEnd, ReportFile};
use super::search::{self, Found};
use super::{added_options, stop_before_line};
use crate::cli::RerunArgs;
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::output::Console;
use crate::system::processes::Ended;

/// A rerun that waits for the end of its line.
pub(crate) struct WaitingRerun {
    args: RerunArgs,
    found: Found,
    report: ReportFile,
    console: Console,
}

impl WaitingRerun {
    /// Returns the exit status instead, if the line is not to start.
    pub(in crate::commands) fn new(
        mut session: Session,
        args: &RerunArgs,
    ) -> Result<Result<Self, Exit>, Error> {
        let console = session.console;
        let key = args.key.get().expect("a key");
        let found = match search::find(key) {
            Ok(found) => found,
            Err(missing) => return Err(missing.into_error(key, session)),
        };

        let ask_store = || Forecast::read(&mut session, key, &found.entry, args.options());
        if let Some(exit) = stop_before_line(&found, key, args, console, ask_store)? {
            return Ok(Err(exit));
        }
        Ok(Ok(Self {
            args: args.clone(),
            found,
            report: ReportFile::create()?,
            console,
        }))
    }

    /// Returns what the shell gets.
    pub(crate) fn script(&self) -> String {
        let person = config::person(&[], None).user;
        let options = added_options(&self.found, &self.args, &person, Some(&self.report));
        self.found
            .entry
            .script_and_input(self.found.cron, &options)
            .0
    }

    pub(crate) fn finish(self, line: Exit) -> Exit {
        let end = LineEnd {
            shell: match line.signal() {
                Some(number) => Ended::Signaled(number),
                None => Ended::Exited(line.status().expect("a status")),
            },
            signal: None,
            last_output: String::new(),
        };
        let key = self.args.key.get().expect("a key");
        let result = report::judge(key, &self.args, &self.found.entry, &end, Some(&self.report));
        self.console.warn(&result.message);
        result.exit
    }
}
