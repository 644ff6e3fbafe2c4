//! Records the rows, decisions and messages of each seed, to show that a refactoring changes none.
//!
//! With `DBLOCK_TEST_RECORDING=DIR`, each simulation appends a digest of each seed to a file there. With
//! `DBLOCK_TEST_RECORDING_IN_FULL=1`, it appends the texts too.

#![expect(clippy::disallowed_methods, reason = "settings of the test")]

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::io::Write as _;
use std::sync::LazyLock;

use crate::alert::KeyUpdate;
use crate::health::Overview;
use crate::lock::Owner;
use crate::views::alert::Message;

static DIRECTORY: LazyLock<Option<String>> =
    LazyLock::new(|| std::env::var("DBLOCK_TEST_RECORDING").ok());
static IN_FULL: LazyLock<bool> =
    LazyLock::new(|| std::env::var("DBLOCK_TEST_RECORDING_IN_FULL").is_ok());

thread_local! {
    static DIGEST: RefCell<(DefaultHasher, String)> = RefCell::default();
    static COUNT: Cell<u32> = const { Cell::new(0) };
}

pub(crate) fn record(what: &(impl Hash + Debug + ?Sized)) {
    if DIRECTORY.is_some() {
        DIGEST.with_borrow_mut(|(digest, text)| {
            what.hash(digest);
            if *IN_FULL {
                *text += &format!("{what:?}\n");
            }
        });
    }
}

/// Records the rows without the owner ids of records and blocks, which are random.
pub(crate) fn record_rows(rows: &crate::lock::rules::Rows) {
    for (slot, row) in rows.iter().filter(|_| DIRECTORY.is_some()) {
        let mut row = row.clone();
        if *slot >= 1000 {
            row.grant.owner = Owner::from_store(String::new());
        }
        record(&row);
    }
}

pub(super) fn record_diagnoses(overview: &Overview) {
    for it in overview.diagnoses.values().filter(|_| DIRECTORY.is_some()) {
        record(&format!(
            "{} {} {} {:?}",
            it.kind, it.headline, it.step, it.effect
        ));
        for next in &it.follow_ups {
            record(&format!("{} {} {:?}", next.label, next.step, next.effect));
        }
    }
}

pub(super) fn record_message(updates: &[KeyUpdate]) {
    if DIRECTORY.is_some()
        && let Some(message) = Message::of(
            "web-1",
            &crate::alert::Report::Changes(None, updates),
            crate::system::clock::host_time(),
        )
    {
        record(&serde_json::to_string(&message).expect("JSON"));
    }
}

/// Returns a new number that depends only on what has happened in this seed.
pub(super) fn next_number() -> u32 {
    COUNT.replace(COUNT.get() + 1) + 1
}

pub(super) fn next_owner() -> Owner {
    Owner::from_random(u128::from(next_number()).to_le_bytes())
}

/// Ends the recording of one seed.
pub(super) fn finish(seed: u64) {
    COUNT.set(0);
    let Some(directory) = &*DIRECTORY else { return };
    let (digest, text) = DIGEST.take();
    let path = format!(
        "{directory}/{}",
        std::thread::current().name().unwrap_or("main")
    );
    let mut file = std::fs::File::options()
        .append(true)
        .create(true)
        .open(path)
        .expect("a file");
    writeln!(file, "{text}{seed} {:016x}", digest.finish()).expect("a line");
}
