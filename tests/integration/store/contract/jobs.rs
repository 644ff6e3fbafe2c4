//! Every store gives back the job that it was given. Otherwise a rule could work on one store, and
//! fail on another.

use dblock::internal::schedule::{describe_expected_job, save_generated_job};

use super::fixtures::StoreFixture;
use super::helpers::key;

/// Each job replaces the one before it, because a store may keep less of an update than of a new row.
pub(super) fn a_job_is_read_back_as_it_was_saved(fixture: &dyn StoreFixture) {
    let (mut writer, mut reader) = (fixture.open(), fixture.open());
    let key = key("k");

    for seed in 0..20 {
        let answers = writer.amend(&key, |rows, now| save_generated_job(rows, &key, now, seed));
        let saved = answers.expect("an answer").remove(0);
        let read = reader.schedules(Some(&key)).expect("an answer").remove(0);

        let expected = describe_expected_job(saved, &read);
        let found = format!("{read:#?}");
        let difference = expected.lines().zip(found.lines()).find(|(a, b)| a != b);
        assert_eq!(difference, None, "seed {seed}:\n{expected}\n{found}");
    }
}
