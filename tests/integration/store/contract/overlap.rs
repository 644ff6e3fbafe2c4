//! With `--every` and `--shared`, every start gets a lease, so only the records keep a due time from
//! running twice.

use std::sync::Barrier;
use std::thread;

use dblock::internal::lock::{Request, Terms};
use dblock::internal::schedule::begin_overlapping_run;
use jiff::Timestamp;

use super::fixtures::StoreFixture;
use super::helpers::{acquire, long, request, with_retries};

const HOSTS: u16 = 6;
const FIRST_SHARED_SLOT: u16 = 60_000;
const SHARED_SLOT_COUNT: u16 = 1001;

pub(super) fn one_of_many_simultaneous_starts_begins_an_overlapping_run(
    fixture: &dyn StoreFixture,
) {
    let half_a_day_ago = (Timestamp::now().as_second() / 3600 + 12) % 24;
    let fields = format!("CRON_TZ=UTC 0 {half_a_day_ago} * * *");
    let mut stores = Vec::from_iter((0..HOSTS).map(|_| fixture.open()));

    for round in 0..5 {
        let barrier = Barrier::new(HOSTS.into());
        let runs = thread::scope(|scope| {
            let mut starts = Vec::new();
            for (slot, store) in (FIRST_SHARED_SLOT..).zip(&mut stores) {
                let shared = Request {
                    slot,
                    terms: Terms {
                        slots: SHARED_SLOT_COUNT,
                        ..Terms::default()
                    },
                    ..request(&format!("overlap-{round}"), long())
                };
                let grant = acquire(store.as_mut(), &shared);
                starts.push((store, grant));
            }

            let (barrier, fields) = (&barrier, &fields);
            let threads = Vec::from_iter(starts.into_iter().map(|(store, grant)| {
                scope.spawn(move || {
                    barrier.wait();
                    with_retries(|| begin_overlapping_run(store.as_mut(), &grant, fields))
                })
            }));
            let answers = threads.into_iter().map(|it| it.join().expect("no panic"));
            answers.filter(|may_run| *may_run).count()
        });
        assert_eq!(runs, 1, "in round {round}");
    }
}
