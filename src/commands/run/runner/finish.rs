//! What follows the job: its output, its last records, the mail, the report and the hooks.

use super::Runner;
use crate::commands::local::short_outages::ShortOutageFile;
use crate::commands::rerun;
use crate::commands::run::epilogue::Hook;
use crate::commands::run::finished_run::FinishedRun;
use crate::commands::run::mail::RunMail;
use crate::exit::Exit;
use crate::job::outcome::Outcome;
use crate::output;
use crate::system::processes::Ended;
use anyhow::Error;

impl Runner {
    /// Runs the job and releases the lock. Then handles its output, the report and the hook.
    pub(in crate::commands::run) fn run_job(
        mut self,
        mail: Option<RunMail>,
        short_outages: &ShortOutageFile,
    ) -> Result<Exit, Error> {
        let console = self.setup.console;
        let report = self.run.spec.epilogue.report.as_ref();
        let acquired_at = report.map(|_| output::now_in_rfc3339());
        self.observer = self.choose_observer()?;
        let (outcome, job_result) = self.supervise()?;

        let grant = &self.record.grant;
        let (spec, start) = (&self.run.spec, self.run.start.as_ref());
        let finished = FinishedRun::new(&self.run, console, acquired_at);

        let events = &mut self.setup.events;
        let mut delivery = self.delivery;
        delivery.await_output_briefly(job_result.succeeded, events);
        let result = job_result.with_output_loss(delivery.describe_loss());

        if let Some(call) = self.run.context_call(&result) {
            events.send_call(call);
        }
        let mut sighting = self.run.host_call(&outcome, rerun::finds_own_entry);
        if spec.keep_output && !result.succeeded {
            delivery.store_last_lines(grant, console, events, &mut sighting);
        }
        events.close_store_after(sighting);
        self.setup.guard.dismiss();
        if let Some(service) = self.service {
            service.finish(&outcome, mail.as_ref().map(|mail| &mail.daemon));
        }

        short_outages.add(&self.run.short_outages);

        let role = mail.and_then(|mail| mail.role_for_outcome(&outcome, start));
        job_result.print(&outcome, role, console);
        if start.is_none() {
            if !self.is_history_full {
                self.setup.full_history.reset();
            } else if !result.succeeded {
                self.setup.full_history.print(&grant.key, console);
            }
        }

        finished.write_report(&result);
        if !result.succeeded {
            finished.run_failure_hook(&outcome, &result, events);
        }

        // If the job was stopped, dblock exits at once and the capture process delivers the output.
        if let Outcome::Ended(Ended::Exited(_)) = outcome {
            delivery.await_reader(events);
        }
        delivery.print_faults(console);

        // Behind a slow reader, output can be lost after the report was written.
        let final_result = job_result.with_output_loss(delivery.describe_loss());
        if final_result.exit.status() != result.exit.status() {
            finished.write_report(&final_result);
        }

        // This hook comes last, because only now is it certain that the run has not failed.
        // A job that was told to stop may exit with 0, and have done only half of its work.
        if final_result.succeeded && !final_result.was_interrupted() {
            let reason = format!("the job under \"{}\" succeeded", grant.key);
            finished.run_hook(Hook::Success, &final_result, Some(&reason), events);
        }
        Ok(final_result.exit)
    }
}
