//! Requests, whose status need not show an HTTP error.

use super::super::cause::Cause;
use super::super::http_error::{ignores_http_errors, is_only_work};
use super::Script;
use crate::crontab::judge::roles::{Role, reports, role_of_step, writes_file};
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::Command;

impl Script<'_, '_> {
    /// Gives `--fail` to a request that does work, and not to one that may be a ping or a check.
    /// `readers` are the commands after it in its pipe.
    pub(super) fn request(&mut self, command: &[ShellToken], readers: &[Command<'_>]) {
        let [request] = &steps(command)[..] else {
            return;
        };
        if !ignores_http_errors(request) {
            return;
        }
        let script = steps(&shell::tokens(self.text).unwrap_or_default());
        let is_job = |reader: &Command<'_>| !steps(reader.tokens).iter().all(reports);
        let does_work = role_of_step(request, writes_file(command)) > Role::Ping
            || readers.iter().any(is_job)
            || is_only_work(request, &script);
        if !does_work {
            return;
        }
        self.context.minor_cause.get_or_insert(Cause::HttpError);
        // `-q` has an effect only as the first option.
        if !request.words[1].text.starts_with("-q") {
            self.edits.insert(request.words[0].span.end, " --fail");
            self.context.assumptions.http_error_is_failure = true;
        }
    }
}
