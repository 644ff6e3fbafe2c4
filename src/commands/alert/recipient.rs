//! Whom an alert line notifies, and how.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::time::Duration;

use anyhow::Error;
use nix::sys::memfd::{MFdFlags, memfd_create};

use crate::alert::KeyUpdate;
use crate::cli::AlertArgs;
use crate::commands::listing::KeyPatterns;
use crate::commands::local::daily_mail::{self, DailyMail};
use crate::commands::local::destination::stdout_screen;
use crate::commands::local::programs::can_send_mail;
use crate::commands::session::Session;
use crate::config;
use crate::job::hook::{HookError, RunningHook};
use crate::lock::Key;
use crate::output::{self, Console};
use crate::records::Ledger;
use crate::system::clock;
use crate::system::processes::Ended;
use crate::views::alert::{Message, split_into_batches};

/// How long `--command` may take.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// A command that fails only after this time has probably waited for a service that does not answer.
const QUICK_FAILURE: Duration = Duration::from_secs(8);

/// The statuses with which curl(1) and timeout(1) report a timeout, however short.
const TIMEOUT_STATUSES: [u8; 2] = [28, 124];

/// The message has not arrived, so it is not recorded as sent.
#[derive(Debug, thiserror::Error)]
#[error("the --command {why}, so the next run will try again to send this message: {subject}")]
pub(super) struct Undelivered {
    why: HookError,
    subject: String,
    took: Duration,
    /// What the command has printed, if that was held back.
    printed: String,
}

impl Undelivered {
    /// Returns whether the command has failed as it would for a message that is too long. After a
    /// timeout, the message may well have arrived, and each further try would take as long.
    pub(super) fn is_refusal(error: &Error) -> bool {
        let Some(Self { why, took, .. }) = error.downcast_ref() else {
            return false;
        };
        let HookError::Failed(Ended::Exited(status)) = why else {
            return false;
        };
        *took < QUICK_FAILURE && !TIMEOUT_STATUSES.contains(status)
    }
}

pub(super) struct Recipient {
    /// The key of the recipient's ledger.
    pub key: Key,
    pub host: String,
    command: Option<OsString>,
    /// The variables that the command must not see.
    hidden: &'static [&'static str],
    /// Limits the mail about a command that keeps failing.
    mail: Option<DailyMail>,
    has_delivered: bool,
}

impl Recipient {
    pub(super) fn new(
        args: &AlertArgs,
        hidden: &'static [&'static str],
        session: &Session,
    ) -> Result<Self, Error> {
        let who = config::claimant(&[], None);

        // This is a stored format: with a different checksum, the recipient would look new and get
        // its alerts again.
        let (kind, name): (&str, OsString) = match (&args.name, &args.command) {
            (Some(name), _) => ("name", name.into()),
            (None, Some(command)) => ("command", command.clone()),
            // A terminal is a separate recipient, so that a manual test does not consume cron's alerts.
            (None, None) if stdout_screen().is_some() => ("terminal", who.user.into()),
            (None, None) => ("mail", config::mail_to().unwrap_or(who.user.into())),
        };
        // Without a mail program, cron discards or logs what the entry prints. Such hosts share a
        // ledger of their own, so that they cannot use up the messages of a host that can mail.
        let is_unmailed = args.command.is_none() && stdout_screen().is_none() && !can_send_mail();
        let kind = if is_unmailed {
            &format!("unmailed {kind}")
        } else {
            kind
        };
        let patterns = KeyPatterns::new(&args.patterns).identity();
        let identity = [kind.as_bytes(), name.as_bytes(), patterns.as_bytes()].join(&0);
        let checksum = crc32fast::hash(&identity);

        let mail = args.command.as_ref().and_then(|command| {
            let subject = format!("{} {patterns} {}", name.display(), command.display());
            DailyMail::for_unscheduled_command("dblock-undelivered", &subject, session)
        });

        Ok(Self {
            mail,
            has_delivered: false,
            key: Key::new(format!("{}{checksum:08x}", Ledger::KEY_PREFIX))?,
            host: who.host,
            command: args.command.clone(),
            hidden,
        })
    }

    /// Splits the updates into one batch per message. `reserved` is the number of other items in the
    /// first message.
    pub(super) fn batches<'a>(
        &self,
        updates: &'a [KeyUpdate],
        reserved: usize,
    ) -> Vec<&'a [KeyUpdate]> {
        match self.command {
            Some(_) => split_into_batches(updates, reserved, clock::host_time()),
            // Cron makes one mail of all that is printed.
            None => vec![updates],
        }
    }

    /// Returns whether this is a person who has typed the command.
    pub(super) fn is_terminal(&self) -> bool {
        self.command.is_none() && stdout_screen().is_some()
    }

    /// Delivers a message. Calls `meanwhile` periodically while `--command` runs.
    pub(super) fn deliver(
        &mut self,
        message: &Message,
        meanwhile: impl FnMut(),
    ) -> Result<(), Error> {
        let Some(command) = &self.command else {
            return Ok(output::print_or_fail(message.text_for(stdout_screen()))?);
        };

        // Under cron, hold back the command's output. A refusal is worth a mail only if no shorter
        // message arrives either, and only once a day.
        let held_output = match self.mail {
            Some(_) => memory_file_with("", MFdFlags::MFD_CLOEXEC).ok(),
            None => None,
        };
        let started = clock::now();
        let result = self.run_command(command, message, held_output.as_ref(), meanwhile);
        let printed = held_output.map(read_from_start).unwrap_or_default();

        result.map_err(|why| Undelivered {
            why,
            subject: message.subject.trim_start_matches("dblock: ").to_owned(),
            took: clock::now() - started,
            printed: printed.clone(),
        })?;
        if !printed.is_empty() {
            output::print_to_stderr(&printed);
        }
        self.has_delivered = true;
        Ok(())
    }

    /// Like [`Self::deliver`], but after a refusal it says the same more briefly, until a headline is refused.
    pub(super) fn deliver_or_shorten(
        &mut self,
        message: &Message,
        meanwhile: &mut impl FnMut(),
    ) -> Result<(), Error> {
        let refusal = match self.deliver(message, &mut *meanwhile) {
            Err(error) if Undelivered::is_refusal(&error) => error,
            result => return result,
        };

        let shorter = message.shorter_messages();
        if shorter.is_empty() {
            return Err(refusal);
        }
        shorter
            .iter()
            .try_for_each(|message| self.deliver_or_shorten(message, meanwhile))
    }

    /// Reports a failed delivery, unless cron has already mailed that today.
    pub(super) fn report_failure(&self, why: &Undelivered, console: Console) {
        let was_mailed = self
            .mail
            .as_ref()
            .is_some_and(|mail| mail.was_sent_today(clock::host_time(), Duration::ZERO));
        if !was_mailed && !why.printed.is_empty() {
            output::print_to_stderr(&why.printed);
        }
        daily_mail::warn_once_a_day(self.mail.as_ref(), console, why);
    }

    /// Resets the daily mail limit after a successful round. A round with no delivery does not count,
    /// because it does not show that `--command` works.
    pub(super) fn reset_daily_mail_after_delivery(&self) {
        if self.has_delivered
            && let Some(mail) = &self.mail
        {
            mail.reset();
        }
    }

    fn run_command(
        &self,
        command: &OsStr,
        message: &Message,
        held_output: Option<&File>,
        meanwhile: impl FnMut(),
    ) -> Result<(), HookError> {
        #[cfg(test)]
        crate::system::simulated::answer!(|host| {
            let failure = HookError::Failed(Ended::Exited(1));
            let delivered = host.delivered.as_mut().ok_or(failure)?;
            delivered.push(output::pretty_json(message).map_err(io::Error::from)?);
            Ok(())
        });

        // Use files, because environment variables have a size limit and a pipe needs a reader.
        let text = memory_file_with(&message.text, MFdFlags::MFD_CLOEXEC)?;
        let json = output::pretty_json(message).map_err(io::Error::from)?;
        let json = memory_file_with(&json, MFdFlags::empty())?;
        let variables = [
            ("DBLOCK_SUBJECT", message.subject.clone()),
            ("DBLOCK_JSON_FILE", format!("/dev/fd/{}", json.as_raw_fd())),
        ];

        let hook = RunningHook::start_with_streams(
            text.into(),
            held_output,
            COMMAND_TIMEOUT,
            command,
            self.hidden,
            &variables,
        )?;
        hook.wait(meanwhile)
    }
}

fn read_from_start(mut file: File) -> String {
    let mut bytes = Vec::new();
    file.rewind()
        .and_then(|()| file.read_to_end(&mut bytes))
        .ok();
    String::from_utf8_lossy(&bytes).into_owned()
}

fn memory_file_with(text: &str, flags: MFdFlags) -> io::Result<File> {
    let mut file = File::from(memfd_create(c"dblock-alert", flags)?);
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}
