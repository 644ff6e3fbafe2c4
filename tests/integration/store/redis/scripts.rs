//! What the Lua scripts do to the server's data. The tests call the scripts themselves, because
//! dblock sends many of these changes only after a race or a loss of data.

use std::collections::BTreeMap;

use redis::{RedisResult, cmd};

use super::{follow, replica_of};
use crate::support::redis::Redis;
use crate::support::turns::{dblock, run};
use crate::support::wait;

const CHANGE: &str = include_str!("../../../../src/store/redis/change.lua");
const CONFIRM: &str = include_str!("../../../../src/store/redis/confirm.lua");
const LIST: &str = include_str!("../../../../src/store/redis/list.lua");

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;

/// A mark that is far ahead of the clock, and still exact as a number of Lua.
const FUTURE_MARK: i64 = 8_000_000_000_000_000;

/// One change of the key `k`.
#[derive(Clone, Copy)]
struct Change {
    name: &'static str,
    expected: Option<i64>,
    becomes: &'static str,
    /// In milliseconds. `None` means forever.
    keep: Option<i64>,
}

impl Change {
    /// Returns a change that expects no such cell, and keeps it for an hour.
    fn of(name: &'static str, becomes: &'static str) -> Self {
        Self {
            name,
            expected: None,
            becomes,
            keep: Some(HOUR),
        }
    }

    fn expecting(self, cell: Cell) -> Self {
        Self {
            expected: Some(cell.version),
            ..self
        }
    }

    fn keeping(self, keep: Option<i64>) -> Self {
        Self { keep, ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Cell {
    mark: i64,
    version: i64,
    made: i64,
    renewed: i64,
}

struct Answer {
    is_done: bool,
    now: i64,
    closed: i64,
}

fn call(server: &Redis, settle: i64, changes: &[Change]) -> RedisResult<Answer> {
    let or_empty = |number: Option<i64>| number.map(|it| it.to_string()).unwrap_or_default();
    let mut script = cmd("EVAL");
    script.arg((CHANGE, 3, "dblock:cells:k", "dblock:keys", "dblock:server"));
    script.arg(("k", settle, 0, 0, "", MINUTE));
    for change in changes {
        script.arg((change.name, or_empty(change.expected), change.becomes));
        script.arg(("text", or_empty(change.keep), FUTURE_MARK, 1));
    }

    let (is_done, now, closed, _): (_, _, _, BTreeMap<String, String>) =
        script.query(&mut server.database(0))?;
    Ok(Answer {
        is_done,
        now,
        closed,
    })
}

/// Returns whether a server without a settle time makes the changes.
#[track_caller]
fn accepts(server: &Redis, changes: &[Change]) -> bool {
    call(server, 0, changes).expect("an answer").is_done
}

/// Makes a change, and returns the cell as it is stored.
#[track_caller]
fn write(server: &Redis, change: Change) -> Cell {
    assert!(accepts(server, &[change]));
    stored(server, change.name)
}

#[track_caller]
fn stored(server: &Redis, name: &str) -> Cell {
    let text: String = server.ask(&format!("HGET dblock:cells:k {name}"));
    let mut numbers = text.split(' ').map(str::parse);
    let [mark, version, made, renewed] =
        [(); 4].map(|()| numbers.next().expect(&text).expect(&text));
    Cell {
        mark,
        version,
        made,
        renewed,
    }
}

/// Stores a cell that was made and last renewed at the beginning of 1970.
fn plant_old(server: &Redis, name: &str) -> Cell {
    let mut set = cmd("HSET");
    set.arg(("dblock:cells:k", name, "1 2 3 4 text"));
    set.exec(&mut server.database(0)).expect("a write");
    stored(server, name)
}

/// Returns the key's time to live, rounded up to minutes. `None` means forever.
fn minutes_left(server: &Redis) -> Option<u64> {
    let left: i64 = server.ask("PTTL dblock:cells:k");
    assert_ne!(left, -2, "the key is gone");
    u64::try_from(left).ok().map(|left| left.div_ceil(60_000))
}

fn time(server: &Redis) -> i64 {
    let (seconds, micros): (i64, i64) = server.ask("TIME");
    seconds * 1000 + micros / 1000
}

/// Returns for how long a server with a settle time of an hour grants nothing.
fn closed_for(server: &Redis) -> i64 {
    call(server, HOUR, &[]).expect("an answer").closed
}

#[test]
fn a_waiter_that_gives_up_does_not_shorten_the_life_of_a_lease() {
    let server = Redis::start(&[]);
    let url = server.url(0);
    let acquire = dblock(&url).args(["acquire", "--key", "k", "--ttl", "1h"]);
    acquire.run().code(0);

    run(&url, &["--wait", "1s"]).job("true").run().code(75);
    assert!(minutes_left(&server).is_none_or(|left| left >= 60));
}

#[test]
fn a_key_lives_as_long_as_its_longest_cell_needs() {
    let server = Redis::start(&[]);
    for (first, second, minutes) in [
        (Some(HOUR), Some(MINUTE), Some(60)),
        (Some(MINUTE), Some(HOUR), Some(60)),
        (None, Some(MINUTE), None),
        (Some(MINUTE), None, None),
    ] {
        let changes = [
            Change::of("slot:0", "granted").keeping(first),
            Change::of("slot:1", "new").keeping(second),
        ];
        for per_call in [1, 2] {
            let () = server.ask("FLUSHALL");
            for part in changes.chunks(per_call) {
                assert!(accepts(&server, part));
            }
            assert_eq!(minutes_left(&server), minutes, "{first:?}, {second:?}");
        }
    }
}

#[test]
fn nothing_changes_unless_each_cell_is_as_expected() {
    let server = Redis::start(&[]);
    let outdated = write(&server, Change::of("slot:0", "granted"));
    let current = write(&server, Change::of("slot:0", "renewed").expecting(outdated));

    let fitting = Change::of("slot:1", "granted");
    for unfitting in [
        Change::of("slot:0", "granted"),
        Change::of("slot:0", "removed").expecting(outdated),
        Change::of("slot:2", "granted").expecting(current),
    ] {
        assert!(!accepts(&server, &[fitting, unfitting]));
        assert!(!accepts(&server, &[unfitting, fitting]));
    }
    assert_eq!(server.ask::<u32>("HLEN dblock:cells:k"), 1);
    assert_eq!(stored(&server, "slot:0"), current);
}

#[test]
fn only_a_renewal_prolongs_a_lease_and_it_keeps_the_token() {
    let server = Redis::start(&[]);
    let old = plant_old(&server, "slot:0");
    let rewritten = write(&server, Change::of("slot:0", "rewritten").expecting(old));
    assert_eq!(
        (rewritten.mark, rewritten.made, rewritten.renewed),
        (1, 3, 4)
    );

    let before = time(&server);
    let renewed = write(
        &server,
        Change::of("slot:0", "renewed").expecting(rewritten),
    );
    assert_eq!((renewed.mark, renewed.made), (1, 3));
    assert!((before..=time(&server)).contains(&renewed.renewed));
}

#[test]
fn tokens_rise_after_a_loss_of_data_and_beyond_those_of_a_faster_clock() {
    let server = Redis::start(&[]);
    let lost = write(&server, Change::of("slot:0", "granted"));
    let () = server.ask("FLUSHALL");
    assert!(write(&server, Change::of("slot:0", "granted")).mark > lost.mark);

    let restored = write(&server, Change::of("slot:1", "restored").keeping(None));
    assert_eq!((restored.mark, restored.made), (FUTURE_MARK, 1));

    let grants = ["slot:2", "slot:3"].map(|name| Change::of(name, "granted"));
    assert!(accepts(&server, &grants));
    let [second, third] = grants.map(|grant| stored(&server, grant.name).mark);
    let fourth = write(&server, Change::of("slot:4", "granted")).mark;
    assert!([FUTURE_MARK, second, third, fourth].is_sorted_by(|a, b| a < b));
}

#[test]
fn a_lost_lease_is_restored_only_while_nobody_can_be_granted_it() {
    let server = Redis::start(&[]);
    let (grant, restore) = (
        Change::of("slot:0", "granted"),
        Change::of("slot:0", "restored"),
    );
    assert!(!accepts(&server, &[restore]));

    for (change, is_done) in [(grant, false), (restore, true)] {
        let answer = call(&server, HOUR, &[change]).expect("an answer");
        assert_eq!(answer.is_done, is_done, "{}", change.becomes);
    }
}

#[test]
fn a_new_server_is_closed_for_the_whole_settle_time() {
    let started = jiff::Timestamp::now().as_millisecond();
    let server = Redis::start(&[]);
    // From now on, the uptime is rounded in the dangerous direction.
    wait::until("an uptime of a second", || {
        let info: redis::InfoDict = server.ask("INFO server");
        let uptime = info.get::<u32>("uptime_in_seconds");
        wait::check(uptime > Some(0), format!("{uptime:?}"))
    });

    let answer = call(&server, HOUR, &[]).expect("an answer");
    assert!(answer.now + answer.closed >= started + HOUR);
}

/// Each of these may have taken dblock's record of the server with it.
#[test]
fn a_loss_before_the_first_record_begins_the_settle_time_anew() {
    let losses = [
        "UNLINK dblock:cells:k",
        "SWAPDB 0 1",
        "REPLICAOF 127.0.0.1 1,REPLICAOF NO ONE",
    ];
    let servers = losses.map(|_| Redis::start(&[]));
    // Until then, the start of the server would give the same answer.
    for server in &servers {
        wait::until("an uptime of two seconds", || {
            let info: redis::InfoDict = server.ask("INFO server");
            let uptime = info.get::<u32>("uptime_in_seconds");
            wait::check(uptime > Some(1), format!("{uptime:?}"))
        });
    }

    for (server, loss) in servers.iter().zip(losses) {
        write(server, Change::of("slot:0", "granted"));
        for command in loss.split(',') {
            let () = server.ask(command);
        }
        assert_eq!(closed_for(server), HOUR, "{loss}");
    }
}

#[test]
fn the_first_living_waiter_is_woken_by_a_release_but_not_by_a_renewal() {
    let server = Redis::start(&[]);
    plant_old(&server, "waiter:forgotten");
    for name in ["waiter:first", "waiter:second"] {
        write(&server, Change::of(name, "new"));
    }
    write(&server, Change::of("slot:0", "granted"));

    for (becomes, rings) in [("renewed", false), ("rewritten", true), ("removed", true)] {
        let change = Change::of("slot:0", becomes).expecting(stored(&server, "slot:0"));
        assert!(accepts(&server, &[change]));

        let bells: Vec<String> = server.ask("KEYS dblock:bell:*");
        let expected: &[&str] = if rings { &["dblock:bell:first"] } else { &[] };
        assert_eq!(bells, expected, "{becomes}");
        assert_ne!(
            server.ask::<i64>("PTTL dblock:bell:first"),
            -1,
            "a bell expires"
        );
        let () = server.ask("DEL dblock:bell:first");
    }
}

#[test]
fn keys_are_listed_in_pages_until_their_cells_are_gone() {
    let server = Redis::start(&[]);
    let names = || server.ask::<Vec<String>>("ZRANGE dblock:keys 0 -1");
    let cell = write(&server, Change::of("slot:0", "granted"));
    let () = server.ask("ZADD dblock:keys 0 expired 0 other");

    for (from, expected) in [("(expired", "k"), ("-", "expired")] {
        let mut list = cmd("EVAL");
        list.arg((LIST, 1, "dblock:keys", from, 1));
        let (_, page): (i64, BTreeMap<String, Vec<String>>) =
            list.query(&mut server.database(0)).expect("a page");
        assert_eq!(Vec::from_iter(page.keys()), [expected]);
    }
    assert_eq!(names(), ["k", "other"]);

    assert!(accepts(
        &server,
        &[Change::of("slot:0", "removed").expecting(cell)]
    ));
    assert_eq!(names(), ["other"]);
}

#[test]
fn a_writable_replica_answers_but_neither_changes_nor_confirms() {
    let (primary, server) = (
        Redis::start(&[]),
        Redis::start(&["--replica-read-only", "no"]),
    );
    follow(&server, &primary);
    assert!(accepts(&server, &[]));

    let change = call(&server, 0, &[Change::of("slot:0", "granted")]).map(drop);
    for outcome in [change, confirm(&server)] {
        assert_eq!(outcome.expect_err("a refusal").code(), Some("READONLY"));
    }
}

/// `WAIT` only waits for the writes of its own connection.
#[test]
fn a_confirmation_sends_a_write_to_the_replicas() {
    let server = Redis::start(&[]);
    let replica = replica_of(&server);
    let () = server.ask("HSET dblock:server last 7");
    confirm(&server).expect("an answer");

    wait::until("the replica to get both writes", || {
        let statistics: String = replica.ask("INFO commandstats");
        wait::check(statistics.contains("cmdstat_hset:calls=2,"), statistics)
    });
}

fn confirm(server: &Redis) -> RedisResult<()> {
    let mut script = cmd("EVAL");
    script.arg((CONFIRM, 1, "dblock:server"));
    script.exec(&mut server.database(0))
}
