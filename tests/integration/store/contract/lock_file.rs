//! What only the embedded store has to cope with: the host's clock, and a file that others change.

use std::fs;

use dblock::internal::store::{Revive, StoreError};

use super::fixtures::sqlite::InFile;
use super::fixtures::{Setup as _, open};
use super::helpers::{acquire, busy, extend, long, lost, request};
use crate::support::{cleanup, wait};

#[test]
fn a_jump_of_the_time_of_day_alone_does_not_count_as_a_reboot() {
    InFile::ready(|fixture| {
        // As after `dblock acquire`, no holder keeps the file open.
        acquire(fixture.open().as_mut(), &request("k", long()));

        fixture.query("UPDATE dblock_lock SET acquired_at = acquired_at - 3600000");
        busy(fixture.open().as_mut(), &request("k", long()));
    });
}

#[test]
fn a_file_of_a_newer_version_is_refused() {
    InFile::ready(|fixture| {
        acquire(fixture.open().as_mut(), &request("before", long()));

        fixture.query("PRAGMA user_version = 2");
        let answer = fixture.open().acquire(&request("after", long()));
        assert!(matches!(answer, Err(StoreError::Schema(_))), "{answer:?}");
    });
}

/// Only the client that was granted the lease can restore it.
#[test]
fn another_client_cannot_renew_a_lease_in_a_deleted_file() {
    let folder = cleanup::directory();
    let path = folder.path().join("locks.db");
    let client = || open(&format!("sqlite:{}", path.display()), wait::LIMIT);
    let grant = acquire(client().as_mut(), &request("k", long()));
    extend(client().as_mut(), &grant, long(), Revive::Allowed);

    fs::remove_file(&path).expect("the file is there");
    lost(client().as_mut(), &grant, Revive::Allowed);
}
