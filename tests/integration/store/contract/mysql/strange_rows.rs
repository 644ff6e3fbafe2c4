//! Rows that come from a backup, from another program or from a person.

use std::time::Duration;

use dblock::internal::lock::{Holder, State};
use dblock::internal::store::{Backend, Revive};

use crate::store::contract::fixtures::StoreFixture;
use crate::store::contract::fixtures::mysql::OnServer;
use crate::store::contract::helpers::{acquire, busy, extend, long, only, release, request, rows};
use crate::support::assert_promise;
use crate::support::database::Database;
use crate::support::server::Server;

const COLUMNS: &str = "lock_key, owner_id, token, expire_at, acquired_at, ttl_ms, kind, \
                           host, pid, user_name, command";

/// Inserts a row with strict mode off, so that the server also accepts invalid values.
fn insert(database: &Database<'_>, name: &str, expire_at: &str, changes: &[(&str, &str)]) {
    let defaults = [
        ("lock_key", format!("'{name}'")),
        ("owner_id", "UUID()".into()),
        ("token", "5".into()),
        ("expire_at", expire_at.into()),
        ("acquired_at", "'2024-02-03 04:05:06.789'".into()),
        ("ttl_ms", "30000".into()),
        ("kind", "'run'".into()),
        ("host", "'h'".into()),
        ("pid", "1".into()),
        ("user_name", "'u'".into()),
        ("command", "'c'".into()),
    ];
    let values = defaults.map(|(column, value)| {
        let change = changes.iter().find(|(changed, _)| *changed == column);
        change.map_or(value, |(_, changed)| (*changed).to_owned())
    });
    let values = values.join(", ");
    database.query_leniently(&format!(
        "INSERT INTO dblock_lock ({COLUMNS}) VALUES ({values})"
    ));
}

const LONG_AGO: &str = "1700000000000";
const IN_2099: &str = "4070908800000";

/// Asserts that a row can be seen, alone and among others.
fn seen(store: &mut dyn Backend, name: &str) -> Holder {
    let row = only(rows(store, name));
    let all = store.holders(None).expect("an answer");
    let among = all.into_iter().filter(|r| r.grant == row.grant).collect();
    // A row with an invalid date does not show how time passes, so the times are left out.
    let timeless = Holder {
        held: row.held,
        remaining: row.remaining,
        ..only(among)
    };
    assert_eq!(row, timeless);
    row
}

#[test]
fn that_have_expired_are_taken_over_at_once() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    let ends = [
        LONG_AGO,
        "0",
        "-1",
        "-9223372036854775808",
        "UNIX_TIMESTAMP()",
    ];
    for (number, end) in ends.into_iter().enumerate() {
        insert(&fixture.database, &format!("past-{number}"), end, &[]);
    }
    for number in 0..ends.len() {
        let name = format!("past-{number}");
        let row = seen(store.as_mut(), &name);
        assert_eq!(row.state, State::Expired);
        assert_eq!(row.remaining, Duration::ZERO);
        let grant = acquire(store.as_mut(), &request(&name, long()));
        assert_promise!(grant.token > row.grant.token, "a token does not rise");
        assert_eq!(seen(store.as_mut(), &name).grant, grant);
    }
}

#[test]
fn that_expire_far_ahead_are_busy_and_can_be_removed() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    for (name, end) in [("2099", IN_2099), ("for ever", "9223372036854775807")] {
        insert(&fixture.database, name, end, &[]);
        let row = seen(store.as_mut(), name);
        assert_eq!(row.state, State::Held);
        assert!(row.remaining > Duration::from_secs(365 * 24 * 3600));
        let printed = busy(store.as_mut(), &request(name, long()));
        assert_eq!(only(printed).grant, row.grant);
        release(store.as_mut(), &row.grant);
        acquire(store.as_mut(), &request(name, long()));
    }
}

#[test]
fn with_invalid_values_do_no_harm() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    for (name, change) in [
        ("no uuid", ("owner_id", "'me'")),
        ("no owner", ("owner_id", "''")),
        ("no date", ("acquired_at", "0")),
        ("no such date", ("acquired_at", "'2024-02-31 12:00:00'")),
        ("a late date", ("acquired_at", "'9999-12-31 23:59:59.999'")),
        ("an early date", ("acquired_at", "'0001-01-01'")),
        ("no ttl", ("ttl_ms", "0")),
        ("all ttl", ("ttl_ms", "18446744073709551615")),
        ("no kind", ("kind", "''")),
        ("another kind", ("kind", "'ghost'")),
        ("a loud host", ("host", "'\u{1b}[2J\n'")),
        ("all token", ("token", "9007199254740993")),
    ] {
        insert(&fixture.database, name, IN_2099, &[change]);
        let row = seen(store.as_mut(), name);
        assert_eq!(row.state, State::Held, "{name}");
        let printed = busy(store.as_mut(), &request(name, long()));
        assert_eq!(only(printed).grant, row.grant);
        extend(store.as_mut(), &row.grant, long(), Revive::Refused);
        release(store.as_mut(), &row.grant);
        acquire(store.as_mut(), &request(name, long()));
    }
}

/// Keys that dblock rejects, so nobody can request them.
#[test]
fn with_invalid_keys_can_be_removed() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    for name in ["a ", " a", "a\nb", "\u{85}"] {
        insert(&fixture.database, name, IN_2099, &[]);
        let row = only(store.holders(None).expect("an answer"));
        assert_eq!(row.grant.key.as_str(), name);
        release(store.as_mut(), &row.grant);
    }
}
