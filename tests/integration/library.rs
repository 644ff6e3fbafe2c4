//! The public items of the library. A change that needs an edit here, other than an addition,
//! breaks somebody's program, and so does a new field or variant.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use dblock::client::*;
use dblock::lock::*;
use dblock::store::*;

/// Asserts that structs have exactly these fields, as a literal would.
macro_rules! fields {
    ($($name:ident { $($field:ident: $type:ty),* })*) => {
        $(const _: fn($($type),*) -> $name = |$($field),*| $name { $($field),* };)*
    };
}

/// Asserts that enums have exactly these variants, as a match would.
macro_rules! variants {
    ($($name:ident { $($variant:ident),* })*) => {
        $(const _: fn($name) = |value| match value { $($name::$variant { .. } => {})* };)*
    };
}

/// Asserts that types have at least these functions and constants.
macro_rules! members {
    ($($type:ty { $($member:ident),* })*) => {
        const _: fn() = || { $($(let _member = <$type>::$member;)*)* };
    };
}

fields! {
    Grant { key: Key, slot: u16, owner: Owner, token: Token }
    Holder { grant: Grant, state: State, kind: Kind, slots: u16, claimant: Claimant,
        acquired_at: Option<i64>, held: Duration, remaining: Duration, ttl: Duration,
        renewals: u64, revocation: Option<Revocation> }
    Revocation { by: String, reason: Option<String> }
    Waiter { id: Owner, key: Key, host: String, pid: u32, user: String, waiting: Duration }
    Claimant { host: String, pid: u32, user: String, command: String, note: Option<String> }
}

variants! {
    End { Finished, Dropped }
    Renewed { Extended, Revoked, Lost }
    Released { Released, NotHeld }
    State { Held, Revoked, Expired, Closing, Done, Blocked }
    KeyError { Empty, TooLong, Control, Blank }
    Kind { Run, Acquire, Block }
    Standing { Held, Lost, Released }
    Ended { Released, Lost }
    Initialized { Created, Upgraded, Unchanged, Repaired }
    StoreError { Transient, Unreachable, Unavailable, ReadOnly, Denied, Schema }
    ConfigError { Usage, Config }
}

members! {
    Owner { generate, as_str }
    State { as_str, is_live }
    Key { as_str }
    Kind { as_str }
    Holder { is_shared }
    Client { open, configured, connect_timeout, history, renew, release, store }
    Lock { ttl, stop_within, wait_for, wait_forever, slots, shared, at_least, once_per, lock_delay,
        cancel_by, acquire, acquire_by_hand }
    ByHand { grant, time_left, renew, release }
    Lease { grant, token, owner, slot, is_held, check, time_left, watch, release }
    Watch { standing, is_held, time_left, wait }
    StoreError { outcome_unknown, may_pass }
    dyn Store { init, holders, waiters, block, unblock, release }
    CancelHandle { new, cancel, is_cancelled }
}

const _: fn() = || {
    let _losses = [Loss::Died, Loss::Late(None), Loss::Taken(Vec::new())];
    let _token = Token(1);
};

/// Each public module, its file, and all that it exports.
const PUBLIC_PATHS: [(&str, &str); 4] = [
    // `Exit`, `internal` and `run` are hidden.
    ("lib.rs", "Exit client internal lock run store"),
    (
        "client/mod.rs",
        "Attempt ByHand CancelHandle Client ConfigError Ended Error Lease Lock Loss Standing Watch",
    ),
    (
        "lock/mod.rs",
        "Claimant Entry Grant Holder Key KeyError Kind Owner OwnerError Revocation State Token \
         TtlError Waiter",
    ),
    (
        "store/mod.rs",
        "End Initialized Problem Released Renewed Store StoreError UrlError",
    ),
];

/// Returns the names that a file declares or re-exports with a plain `pub`, outside of any block.
fn exported_names(source: &str) -> BTreeSet<&str> {
    let is_separator = |c: char| !(c.is_alphanumeric() || "_:*".contains(c));
    let mut names = BTreeSet::new();

    for item in source.split("\npub ").skip(1) {
        if let Some(rest) = item.strip_prefix("use ") {
            let tree = rest.split(';').next().unwrap_or_default();
            let paths = tree.split(is_separator);
            names.extend(paths.filter_map(|path| path.rsplit("::").next()));
        } else {
            names.extend(item.split(is_separator).nth(1));
        }
    }

    names.remove("");
    names
}

#[test]
fn the_library_exports_only_the_listed_paths() {
    for (file, expected) in PUBLIC_PATHS {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(file);
        let source = fs::read_to_string(path).expect("the source");
        assert_eq!(
            exported_names(&source),
            expected.split(' ').collect(),
            "{file}"
        );
    }
}
