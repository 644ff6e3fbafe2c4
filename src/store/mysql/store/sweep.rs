//! One batch of `dblock gc`.

use std::time::Duration;

use super::{BEGIN, COMMIT, History, MysqlStore};
use crate::lock::{Ending, Entry, State};
use crate::store::mysql::sql::read;
use crate::store::mysql::{history, locks, queue};
use crate::store::{SWEEP, StoreError, Swept};

impl MysqlStore {
    pub(super) fn sweep_once(&mut self, keep: Duration) -> Result<Swept, StoreError> {
        let found = self.link.ask(locks::over(SWEEP))?;
        let grants = read(&found, |row| row.grant())?;
        // One commit for all, because each one delays renewals. The lock table comes
        // last, so that nobody waits for its rows as long as this takes.
        let mut packet = vec![
            queue::delete_waiters(SWEEP),
            history::delete_history(keep, SWEEP),
            history::delete_skips(&[], keep, SWEEP),
        ];
        packet.extend(grants.iter().map(locks::delete_over));
        let affected = self.transact(packet)?;
        let (others, deleted) = affected.split_at(3);
        let mut swept = Swept {
            waiters: others[0],
            entries: others[1] + others[2],
            more: grants.len() == SWEEP as usize || others.contains(&u64::from(SWEEP)),
            ..Swept::default()
        };
        for ((row, now), deleted) in read(&found, locks::read_row)?.into_iter().zip(deleted) {
            match row.holder(now) {
                _ if *deleted == 0 => {}
                Some(expired) if expired.state == State::Expired => swept.expired.push(expired),
                _ => swept.closed += 1,
            }
        }
        if self.history != History::Off && !swept.expired.is_empty() {
            let told = |row| self.record_of(&Entry::reported_by_others(row, Ending::Expired, None));
            let told = swept.expired.iter().map(told).collect();
            self.transact(told)?;
        }
        Ok(swept)
    }

    /// Executes statements in one transaction, and returns the number of rows that
    /// each has changed.
    fn transact(&mut self, statements: Vec<String>) -> Result<Vec<u64>, StoreError> {
        let mut packet = vec![BEGIN.to_owned()];
        packet.extend(statements);
        packet.push(COMMIT.to_owned());
        let answers = self.link.exchange_all(&packet).inspect_err(|_| {
            // Do not leave a transaction open.
            self.link.part();
        })?;
        let answers = &answers[1..answers.len() - 1];
        Ok(answers.iter().map(|answer| answer.affected).collect())
    }
}
