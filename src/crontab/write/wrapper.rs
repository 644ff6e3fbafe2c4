//! Writes the `dblock run … --` that goes before a job's command.

use super::keys::{JobKey, KEY_PLACEHOLDER, Keys};
use crate::cli::CrontabFormat as Format;
use crate::crontab::host::{
    CronHost, StoreSetting, always_finds_program, shell_requirement, withheld_password,
};
use crate::crontab::note::LineNote;
use crate::crontab::read::command::{self, random_delay};
use crate::crontab::read::dated_job::DatedJob;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::launch::Launch;
use crate::crontab::read::naming;
use crate::crontab::read::passwords::without_piped_password;
use crate::crontab::read::times::{self, Times};
use crate::script::shell::{self, ShellToken, quoted};
use crate::system::shell::quote;

#[derive(Clone, Copy)]
pub(crate) struct ConvertOptions<'a> {
    /// The beginning of all generated keys.
    pub prefix: &'a str,
    /// The path of dblock, used if the crontab's `PATH` does not have it.
    pub program: &'a str,
    /// The options that select the store, each after a space.
    pub store: &'a str,
    /// Returns whether a URL has a password, which must not stand in a command line. Keys depend
    /// on the answer, so it has to be the same in all versions.
    pub has_password: fn(&str) -> bool,
    pub mode: Mode,
    /// Whether the user has said which cron runs the crontab. An image that has BusyBox may use another.
    pub is_scheduler_known: bool,
    /// The lines whose jobs get `--keep-output`.
    pub keep_output_lines: &'a [usize],
    /// The lines that stay as they are, until the user has written a comment above them. Sorted.
    pub postponed_lines: &'a [usize],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Nobody has been asked about the lines.
    Filter,
    /// The user has decided about each line.
    Install,
}

/// A job that is about to be put under the lock.
pub(in crate::crontab) struct Wrapper<'a> {
    pub job: &'a JobLine<'a>,
    pub options: &'a ConvertOptions<'a>,
    pub host: &'a dyn CronHost,
    /// What runs under the lock: the command without a random delay at its beginning.
    pub tokens: &'a [ShellToken],
    times: &'a Times,
}

impl<'a> Wrapper<'a> {
    pub(in crate::crontab) fn new(
        job: &'a JobLine<'a>,
        times: &'a Times,
        options: &'a ConvertOptions<'a>,
        host: &'a dyn CronHost,
    ) -> Self {
        let delay_tokens = match random_delay(&job.tokens) {
            Some(delay) if delay.longest <= times.period / 2 => delay.token_count,
            _ => 0,
        };
        Self {
            job,
            options,
            host,
            tokens: &job.tokens[delay_tokens..],
            times,
        }
    }

    pub(in crate::crontab) fn key(&self, keys: &mut Keys) -> Result<JobKey, LineNote> {
        keys.key_for(
            self.job,
            self.tokens,
            &self.locked_part(),
            self.options.prefix,
            self.options.has_password,
        )
    }

    /// Returns the job's new command.
    pub(in crate::crontab) fn command(&self, key: &str) -> String {
        let delay = &self.job.command[..self.tokens[0].span.start];
        format!(
            "{delay}{} -- {}",
            self.dblock_prefix(key),
            self.locked_part()
        )
    }

    /// Returns the key of [`Self::line_with_fixed_key`].
    pub(in crate::crontab) fn fixed_key(&self) -> String {
        let (name, _) = naming::current_and_legacy_name(self.tokens, self.options.has_password);
        if naming::reveals_secret(&name, self.job.command, self.tokens) {
            return KEY_PLACEHOLDER.to_owned();
        }
        naming::fixed_key(&format!("{}{name}", self.options.prefix), self.job.command)
    }

    /// Returns the line that a person would write for the job: with a fixed key and more options.
    pub(super) fn line_with_fixed_key(&self, more_options: &str) -> String {
        let job = self.job;
        let command = self.command_with_key(&self.fixed_key(), more_options);

        let line = [job.head.trim_start(), &command, job.tail.trim_end()].concat();
        without_piped_password(&line, job.command, &job.tokens)
    }

    fn command_with_key(&self, key: &str, more_options: &str) -> String {
        let job = self.job;
        if let Some(dated) = DatedJob::parse(job.command)
            && let Some(times) = self.times.on_tested_days(job, dated.days)
            && let Some(rest) = job.with_command(&dated.job)
        {
            let wrapper = Wrapper::new(&rest, &times, self.options, self.host);
            let command = wrapper.command_with_key(key, more_options);
            return format!("{} && {command}", dated.test);
        }

        // A random delay goes under the lock here, so that the line needs no --grace.
        let command = if self.tokens.len() < job.tokens.len() {
            command::wrap_in_shell(job, &job.tokens)
        } else {
            self.locked_part()
        };
        format!("{}{more_options} -- {command}", self.dblock_prefix(key))
    }

    /// Returns what follows the `--`.
    fn locked_part(&self) -> String {
        locked_part(self.job, self.tokens, self.options.mode, self.host)
    }

    /// Returns dblock and its options.
    fn dblock_prefix(&self, key: &str) -> String {
        let job = self.job;
        let program = if always_finds_program(job, "dblock", self.host) {
            quote("dblock")
        } else {
            quote(self.options.program)
        };
        let every = quoted(&times::every_value(job, [self.times]));
        let store = self.store_options();
        let mut start = format!("{program} run --every {every} --key {}{store}", quote(key));

        if self.options.keep_output_lines.contains(&job.line) {
            start += " --keep-output";
        }
        if let Some(launch) = self.planned_launch(&store)
            && withheld_password(&launch, self.host).is_some()
        {
            start += " --pass-credentials";
        }

        job.escape_percent(&start)
    }

    /// Returns the options that select the store. BusyBox's crond does not pass `DBLOCK_URL` and
    /// `DBLOCK_CONFIG` on, so they become options if the line would otherwise find no store.
    fn store_options(&self) -> String {
        let given = self.options.store.to_owned();
        if self.job.format != Format::Busybox
            || self.store_setting(&given) != Some(StoreSetting::Missing)
        {
            return given;
        }

        let mut options = given.clone();
        for (name, option) in [("DBLOCK_URL", "url"), ("DBLOCK_CONFIG", "config")] {
            let Some(value) = self.job.variable(name) else {
                continue;
            };
            // BusyBox ends a line at any `#`.
            let is_safe = !value.contains('#') && !(self.options.has_password)(value);
            if is_safe {
                options += &format!(" --{option}={}", quote(value));
            }
        }

        match self.store_setting(&options) {
            None | Some(StoreSetting::Refused(_)) => given,
            Some(_) => options,
        }
    }

    fn store_setting(&self, store_options: &str) -> Option<StoreSetting> {
        let launch = self.planned_launch(store_options)?;
        Some(self.host.store_setting(&launch))
    }

    fn planned_launch(&self, store_options: &str) -> Option<Launch<'a>> {
        Launch::from_store_options(self.job, &shell::tokenize(store_options)?)
    }
}

/// Returns the words after the `--` that run a job's command, from the first of `tokens` on.
pub(super) fn locked_part(
    job: &JobLine<'_>,
    tokens: &[ShellToken],
    mode: Mode,
    host: &dyn CronHost,
) -> String {
    if command::can_run_without_shell(job, tokens) && !needs_shell(job, &tokens[0], mode, host) {
        job.command[tokens[0].span.start..].to_owned()
    } else {
        command::wrap_in_shell(job, tokens)
    }
}

fn needs_shell(job: &JobLine<'_>, program: &ShellToken, mode: Mode, host: &dyn CronHost) -> bool {
    let need = shell_requirement(job, &program.text, host);
    // Hosts with different commands for one key report a mismatch, so the filter changes its
    // output only for a job that is known to go wrong.
    need.is_some_and(|need| need.is_certain || mode != Mode::Filter)
}
