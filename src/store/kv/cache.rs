//! The server's last answer about a key, and what may be decided from it.
//!
//! A write is conditional only on the cells that it changes. That is enough for a lease, so its rules
//! may start from an answer of any age. But a rule about a job's records also depends on cells that it
//! leaves alone: the end of a run must see a block that was set during the run. So such a rule gets its
//! snapshot from [`Cache::for_records`].
//!
//! Nothing here reads a clock or asks the server.

use std::time::Duration;

use super::contract::{Freshness, Snapshot};
use crate::lock::{Key, to_millis};
use crate::system::clock::Tick;

/// How long an answer may stand in for the read of the next operation. A distant server's answer is as old.
const JUST_ANSWERED: Duration = Duration::from_millis(50);

/// The snapshot of the last key that was read or changed. Backends keep no copy.
#[derive(Debug, Default)]
pub(super) struct Cache(Option<Answer>);

#[derive(Debug)]
struct Answer {
    snapshot: Snapshot,
    arrived_at: Tick,
    source: Option<Source>,
    /// How many operations have begun since it arrived.
    later_operations: u8,
}

/// An operation whose last answer can save the next one a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// It has read the key, so an attempt that follows at once knows who is waiting.
    Read,
    /// It has granted a lease. Its answer has all that earlier holders have recorded, which decides
    /// whether the job runs.
    Grant,
}

impl Cache {
    /// Keeps a snapshot that has just arrived.
    pub(super) fn keep(&mut self, snapshot: Snapshot, now: Tick) {
        self.0 = Some(Answer {
            snapshot,
            arrived_at: now,
            source: None,
            later_operations: 0,
        });
    }

    /// Notes what the current operation was, once it has its last answer.
    pub(super) fn note_source(&mut self, source: Source) {
        if let Some(answer) = &mut self.0 {
            answer.source = Some(source);
        }
    }

    pub(super) fn clear(&mut self) {
        self.0 = None;
    }

    pub(super) fn begin_operation(&mut self) {
        // This operation may need the cells that the last one has left out.
        self.0
            .take_if(|answer| !answer.snapshot.only_slots.is_empty());

        if let Some(answer) = &mut self.0 {
            answer.later_operations = answer.later_operations.saturating_add(1);
            answer.snapshot.freshness = answer.snapshot.freshness.min(Freshness::Remembered);
        }
    }

    /// Makes the snapshot a [guess](Freshness::Guess).
    pub(super) fn distrust(&mut self) {
        if let Some(answer) = &mut self.0 {
            answer.snapshot.freshness = Freshness::Guess;
        }
    }

    /// Notes that no waiter ahead of this client wants the slot: see [`Freshness::Reserved`].
    pub(super) fn reserve(&mut self) {
        if let Some(answer) = &mut self.0
            && answer.snapshot.freshness == Freshness::Remembered
        {
            answer.snapshot.freshness = Freshness::Reserved;
        }
    }

    /// Lets further reads of the key leave out the waiters behind the one with this mark.
    pub(super) fn ignore_waiters_behind(&mut self, mark: Option<u64>) {
        if let Some(answer) = &mut self.0 {
            answer.snapshot.only_waiters_up_to = mark;
        }
    }

    /// Returns the snapshot of a key however old it is, or an empty one.
    pub(super) fn for_leases(&self, key: &Key, now: Tick) -> Snapshot {
        match self.answer_about(key) {
            Some(answer) => answer.snapshot_at(now),
            None => Snapshot::unused(key),
        }
    }

    /// Returns the snapshot of a key if a rule about its records may see it. It must have arrived within
    /// this operation, or a moment ago as the answer to a grant.
    pub(super) fn for_records(&self, key: &Key, now: Tick) -> Option<Snapshot> {
        let answer = self.answer_about(key)?;
        let is_usable = match (answer.later_operations, answer.source) {
            (0, _) => true,
            (1, Some(Source::Grant)) => answer.has_just_arrived(now),
            _ => false,
        };
        if !is_usable || answer.snapshot.freshness == Freshness::Guess {
            return None;
        }
        Some(answer.snapshot_at(now))
    }

    /// Returns whether the last operation has read the key with all its cells a moment ago. Ask before
    /// the next one begins.
    pub(super) fn has_just_read(&self, key: &Key, now: Tick) -> bool {
        self.answer_about(key).is_some_and(|answer| {
            answer.source == Some(Source::Read)
                && answer.later_operations == 0
                && answer.snapshot.only_slots.is_empty()
                && answer.snapshot.only_waiters_up_to.is_none()
                && answer.has_just_arrived(now)
        })
    }

    fn answer_about(&self, key: &Key) -> Option<&Answer> {
        self.0.as_ref().filter(|answer| answer.snapshot.key == *key)
    }
}

impl Answer {
    fn has_just_arrived(&self, now: Tick) -> bool {
        now - self.arrived_at < JUST_ANSWERED
    }

    /// Returns the snapshot with its time advanced by its age, which is never ahead of the server's clock.
    fn snapshot_at(&self, now: Tick) -> Snapshot {
        let mut snapshot = self.snapshot.clone();
        if snapshot.freshness != Freshness::Current {
            let age = to_millis(now - self.arrived_at);
            snapshot.now = snapshot.now.saturating_add_unsigned(age);
        }
        snapshot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVER_TIME: i64 = 7000;

    fn key() -> Key {
        Key::from_store("k".into())
    }

    fn at(millis: u64) -> Tick {
        Tick::from_boot(Duration::from_millis(millis))
    }

    fn snapshot() -> Snapshot {
        Snapshot::new(key(), SERVER_TIME, Vec::new())
    }

    /// Returns a cache whose answer has arrived at the time 0.
    fn answered(source: Option<Source>) -> Cache {
        let mut cache = Cache::default();
        cache.keep(snapshot(), at(0));
        if let Some(source) = source {
            cache.note_source(source);
        }
        cache
    }

    fn serves_records(cache: &Cache, millis: u64) -> bool {
        cache.for_records(&key(), at(millis)).is_some()
    }

    #[test]
    fn records_see_a_read_only_within_its_operation() {
        for source in [None, Some(Source::Read)] {
            let mut cache = answered(source);
            assert_eq!(cache.for_records(&key(), at(9000)), Some(snapshot()));

            cache.begin_operation();
            assert!(!serves_records(&cache, 0), "{source:?}");
        }
    }

    #[test]
    fn records_see_a_grant_for_less_than_50_ms_and_only_in_the_next_operation() {
        let mut cache = answered(Some(Source::Grant));
        cache.begin_operation();
        assert!(serves_records(&cache, 49));
        assert!(!serves_records(&cache, 50));

        cache.begin_operation();
        assert!(!serves_records(&cache, 0));
    }

    #[test]
    fn a_later_answer_is_not_taken_for_that_of_the_grant() {
        let mut cache = answered(Some(Source::Grant));
        cache.begin_operation();
        cache.keep(snapshot(), at(1));

        cache.begin_operation();
        assert!(!serves_records(&cache, 2));
    }

    #[test]
    fn records_see_neither_a_guess_nor_another_key() {
        let mut cache = answered(Some(Source::Grant));
        let other = Key::from_store("other".into());
        assert_eq!(cache.for_records(&other, at(0)), None);

        cache.distrust();
        cache.reserve();
        assert!(!serves_records(&cache, 0));
    }

    #[test]
    fn leases_see_an_old_answer_with_its_time_advanced() {
        let mut cache = answered(None);
        cache.begin_operation();
        let seen = cache.for_leases(&key(), at(60_000));
        assert_eq!(seen.now, SERVER_TIME + 60_000);
        assert_eq!(seen.freshness, Freshness::Remembered);

        cache.clear();
        assert_eq!(cache.for_leases(&key(), at(0)), Snapshot::unused(&key()));
    }

    #[test]
    fn a_read_of_some_slots_serves_no_other_operation() {
        let mut cache = Cache::default();
        let partial = Snapshot {
            only_slots: vec![1000],
            ..snapshot()
        };
        cache.keep(partial, at(0));
        cache.note_source(Source::Read);
        assert!(!cache.has_just_read(&key(), at(0)));

        cache.begin_operation();
        assert_eq!(cache.for_leases(&key(), at(0)), Snapshot::unused(&key()));
    }

    #[test]
    fn only_a_fresh_read_of_all_waiters_spares_an_attempt_its_own() {
        assert!(answered(Some(Source::Read)).has_just_read(&key(), at(49)));
        assert!(!answered(Some(Source::Read)).has_just_read(&key(), at(50)));
        assert!(!answered(Some(Source::Grant)).has_just_read(&key(), at(0)));

        let mut cache = answered(Some(Source::Read));
        cache.ignore_waiters_behind(Some(1));
        assert!(!cache.has_just_read(&key(), at(0)));

        let mut cache = answered(Some(Source::Read));
        cache.begin_operation();
        assert!(!cache.has_just_read(&key(), at(0)));
    }
}
