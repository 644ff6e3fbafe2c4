//! The numbers of the exit statuses. `exit_codes.rs` tests when each is used.

use dblock::internal::exit::TABLE;

use super::snapshot::assert_unchanged;

#[test]
fn numbers() {
    let facts = TABLE
        .iter()
        .map(|row| format!("{:?}: {}", row.status, row.code));
    assert_unchanged("statuses", &facts.collect::<Vec<_>>());
}
