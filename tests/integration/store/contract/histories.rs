//! For any sequence of operations on a key, a store agrees with the locking rules.

use std::time::Duration;

use dblock::internal::lock::rules::{self, Rows};
use dblock::internal::lock::{
    BLOCK_SLOT, Claimant, Grant, Holder, Now, Owner, Request, Revocation, Terms, Token, Ttl,
};
use dblock::internal::store::{Acquired, Backend, End, Renewed, Revive};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, TestRunner};

use super::fixtures::StoreFixture;
use super::helpers::{key, request};
use super::rules::{SHARED, SHARED_SLOT};
use crate::support::sample;

/// All durations are multiples of this one, so that the test's own running time changes no result.
const UNIT: Duration = Duration::from_secs(1000);

/// An operation on a key. An [`Index`] selects one of the grants so far.
#[derive(Clone, Debug)]
enum Deed {
    Acquire {
        slot: u16,
        ttl: u32,
        terms: Terms,
        earlier_attempt: Option<Index>,
    },
    Renew(Index, u32, Revive),
    Release(Index, End),
    Revoke(Index),
    Forget(Index),
    Block(Option<u32>),
    Unblock,
    /// Time passes.
    Pass(u32),
}

fn terms() -> impl Strategy<Value = Terms> {
    let few = || select(vec![0, 0, 1, 3]);
    let once_per = proptest::option::of(0..4u32);
    (select(vec![1, 1, 2, 2, SHARED]), few(), once_per, few()).prop_map(
        |(slots, at_least, once_per, lock_delay)| Terms {
            slots,
            at_least: at_least * UNIT,
            once_per: once_per.map(|length| length * UNIT),
            lock_delay: lock_delay * UNIT,
        },
    )
}

fn deed() -> impl Strategy<Value = Deed> {
    let grant = any::<Index>;
    let revive = select(vec![Revive::Allowed, Revive::Refused]);
    let end = select(vec![
        End::Dropped,
        End::Finished { succeeded: false },
        End::Finished { succeeded: true },
    ]);
    let earlier = proptest::option::weighted(0.1, grant());
    let acquire = (0..2u16, 1..4u32, terms(), earlier);
    prop_oneof![
        6 => acquire.prop_map(|(slot, ttl, terms, earlier_attempt)| Deed::Acquire {
            slot,
            ttl,
            terms,
            earlier_attempt,
        }),
        3 => (grant(), 1..4u32, revive).prop_map(|(grant, ttl, revive)| Deed::Renew(grant, ttl, revive)),
        4 => (grant(), end).prop_map(|(grant, end)| Deed::Release(grant, end)),
        2 => grant().prop_map(Deed::Revoke),
        1 => grant().prop_map(Deed::Forget),
        1 => proptest::option::of(1..3u32).prop_map(Deed::Block),
        1 => Just(Deed::Unblock),
        5 => (1..4u32).prop_map(Deed::Pass),
    ]
}

/// A key in a store, and its model under the rules.
struct Twins<'a> {
    fixture: &'a dyn StoreFixture,
    store: Box<dyn Backend>,
    key: String,
    rows: Rows,
    now: Now,
    grants: Vec<Grant>,
}

/// The parts of a row that do not depend on when the test runs.
fn timeless(rows: &[Holder]) -> Vec<String> {
    let row = |row: &Holder| {
        let left = row.remaining.min(1000 * UNIT).as_secs_f64() / UNIT.as_secs_f64();
        let (state, revocation) = (row.state, &row.revocation);
        let whose = (row.grant.slot != BLOCK_SLOT).then_some(&row.grant);
        let numbers = (left.ceil(), row.ttl, row.renewals, row.slots);
        format!("{state:?} {numbers:?} {revocation:?} {whose:?}")
    };
    rows.iter().map(row).collect()
}

fn acquired(answer: &Acquired) -> (&str, Option<&Grant>, Vec<String>) {
    match answer {
        Acquired::Granted(grant) => ("granted", Some(grant), Vec::new()),
        Acquired::Contested(grant, rows) => ("contested", Some(grant), timeless(rows)),
        Acquired::Busy(rows) => ("busy", None, timeless(rows)),
        Acquired::Queued(rows) => ("queued", None, timeless(rows)),
    }
}

fn renewed(answer: Renewed) -> (&'static str, Option<Revocation>, Vec<String>) {
    match answer {
        Renewed::Extended => ("extended", None, Vec::new()),
        Renewed::Revoked(by) => ("revoked", Some(by), Vec::new()),
        Renewed::Lost(rows) => ("lost", None, timeless(&rows)),
    }
}

impl Twins<'_> {
    fn acquire(&mut self, request: &Request) {
        let answer = self.store.acquire(request).expect("an answer");
        let grant = acquired(&answer).1.cloned();
        let token = grant.as_ref().map_or(Token(0), |grant| grant.token);
        let ruled = rules::acquire(&mut self.rows, request, token, self.now).0;
        assert_eq!(acquired(&answer), acquired(&ruled));
        self.grants.extend(grant);
    }

    /// Applies an operation to both, and compares the results.
    fn carry_out(&mut self, deed: &Deed) {
        let (rows, store, now) = (&mut self.rows, &mut self.store, self.now);
        let name = key(&self.key);
        let ttl = |units: u32| Ttl::new(units * UNIT).expect("a TTL");
        // Before the first grant nobody has one.
        let grants = &self.grants;
        let chosen = |index: &Index| (!grants.is_empty()).then(|| index.get(grants).clone());
        match deed {
            Deed::Acquire {
                slot,
                ttl: units,
                terms,
                earlier_attempt,
            } => {
                let earlier = earlier_attempt.as_ref().and_then(chosen);
                let request = Request {
                    slot: match terms.slots {
                        SHARED => SHARED_SLOT + slot,
                        slots => (*slot).min(slots - 1),
                    },
                    terms: *terms,
                    former: earlier.map(|grant| grant.owner).into_iter().collect(),
                    ..request(&self.key, ttl(*units))
                };
                self.acquire(&request);
            }
            Deed::Renew(index, units, revive) => {
                if let Some(grant) = chosen(index) {
                    let answer = store
                        .renew(&grant, ttl(*units), *revive)
                        .expect("an answer");
                    let ruled = rules::renew(rows, &grant, ttl(*units), *revive, now);
                    assert_eq!(renewed(answer), renewed(ruled));
                }
            }
            Deed::Release(index, end) => {
                if let Some(grant) = chosen(index) {
                    let answer = store.release(&grant, *end, None).expect("an answer");
                    assert_eq!(answer, rules::release(rows, &grant, *end, now));
                }
            }
            Deed::Revoke(index) => {
                if let Some(grant) = chosen(index) {
                    let by = Revocation {
                        by: "an operator".into(),
                        reason: None,
                    };
                    let answer = store.revoke(&grant, &by).expect("an answer");
                    assert_eq!(answer, rules::revoke(rows, &grant, &by, now));
                }
            }
            Deed::Forget(index) => {
                if let Some(grant) = chosen(index) {
                    let owners: [Owner; 1] = [grant.owner];
                    store.forget(&name, &owners).expect("an answer");
                    rules::forget(rows, &owners);
                }
            }
            Deed::Block(units) => {
                let (length, by) = (units.map(|units| units * UNIT), Claimant::default());
                store.block(&name, length, &by).expect("an answer");
                rules::block(rows, &name, length, &by, Token(0), now);
            }
            Deed::Unblock => {
                let answer = store.unblock(&name).expect("an answer");
                assert_eq!(answer, rules::unblock(rows, now));
            }
            Deed::Pass(units) => {
                let length = i64::from(*units) * UNIT.as_millis() as i64;
                self.fixture.pass(&self.key, *units * UNIT);
                self.now = Now {
                    clock: now.clock + length,
                    day: now.day + length,
                };
            }
        }
        let shown = self.store.holders(Some(&name)).expect("an answer");
        assert_eq!(
            timeless(&shown),
            timeless(&rules::holders(&self.rows, self.now))
        );
    }
}

pub(super) fn sampled_random_call_sequences_follow_the_rules(fixture: &dyn StoreFixture) {
    let cases = sample(0..64).count();
    let config = Config {
        cases: u32::try_from(cases).expect("a small number"),
        failure_persistence: None,
        ..Config::default()
    };
    let histories = proptest::collection::vec(deed(), 1..30);
    let tested = TestRunner::new(config).run(&histories, |deeds| {
        let mut twins = Twins {
            fixture,
            store: fixture.open(),
            key: Owner::generate().to_string(),
            rows: Rows::new(),
            now: Now {
                clock: 1 << 40,
                day: 1 << 40,
            },
            grants: Vec::new(),
        };
        for deed in &deeds {
            twins.carry_out(deed);
        }
        Ok(())
    });
    tested.unwrap_or_else(|failure| panic!("{failure}"));
}
