//! Warns of a `--match` that fits no key: a misspelt pattern would watch nothing, in silence.
//!
//! The warning goes to standard error and not to the recipient, so it pages nobody.

use std::time::Duration;

use anyhow::Error;

use crate::cli::PatternArgs;
use crate::commands::listing::{
    KeyPatterns, PatternSet, RowFilter, for_each_batch_of_keys, for_each_row,
};
use crate::commands::local::daily_mail::{self, DailyMail};
use crate::commands::session::Session;
use crate::lock::Key;
use crate::records::Ledger;
use crate::system::clock;

pub(super) struct UnmatchedPatterns {
    /// The values of `--match` that have fitted no key so far.
    patterns: PatternSet,
    has_seen_a_job: bool,
    has_read_store: bool,
    mail: Option<DailyMail>,
}

impl UnmatchedPatterns {
    pub(super) fn new(args: &PatternArgs, session: &Session) -> Self {
        let subject = KeyPatterns::new(args).identity();
        Self {
            patterns: PatternSet::new(&args.r#match),
            has_seen_a_job: false,
            has_read_store: false,
            mail: DailyMail::for_unscheduled_command("dblock-settings-match", &subject, session),
        }
    }

    /// Notes keys that the store has. Those that the round has read usually settle the question.
    pub(super) fn note_keys<'a>(&mut self, keys: impl IntoIterator<Item = &'a Key>) {
        self.has_read_store = true;
        for key in keys {
            if !Ledger::is_key(key) && !key.is_for_trial() {
                self.has_seen_a_job = true;
                self.patterns.remove_fitting(key);
            }
        }
    }

    /// Looks for the remaining patterns in the whole store, and warns of those that fit nothing. A
    /// history may have a key for each build, so cron's runs search it only once a day.
    pub(super) fn search_and_warn(&mut self, session: &mut Session) {
        let now = clock::host_time();
        let was_searched_today = |mail: &DailyMail| mail.was_sent_today(now, Duration::ZERO);
        if self.patterns.is_empty()
            || !self.has_read_store
            || self.mail.as_ref().is_some_and(was_searched_today)
        {
            return;
        }

        // If the store fails now, the next round reports that.
        if self.note_all_keys(session).is_err() || !self.has_seen_a_job {
            return;
        }

        if !self.patterns.is_empty() {
            daily_mail::warn_once_a_day(self.mail.as_ref(), session.console, &self.warning());
        } else if let Some(mail) = &self.mail {
            mail.claim_mail_role(now, Duration::ZERO);
        }
    }

    fn note_all_keys(&mut self, session: &mut Session) -> Result<(), Error> {
        for_each_row(session, &RowFilter::default(), |row| {
            self.note_keys([&row.grant.key])
        })?;
        self.note_keys(session.ask(|store| store.declarations(None))?.keys());
        if self.patterns.is_empty() {
            return Ok(());
        }

        for_each_batch_of_keys(session, |keys| {
            self.note_keys(&keys);
            Ok(())
        })
    }

    fn warning(&self) -> String {
        let has_comma = self.patterns.texts().iter().any(|text| text.contains(','));
        let advice = if has_comma {
            "a comma is part of a pattern, so give each pattern its own --match"
        } else {
            "'dblock status --all' lists the keys"
        };
        format!(
            "warning: no known key fits --match {}; {advice}",
            self.patterns
        )
    }
}
