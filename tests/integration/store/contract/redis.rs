//! What only Redis's store has to cope with: lost data, and writes that replicas have to confirm.

use std::io::Write as _;
use std::net::{Shutdown, TcpListener};
use std::thread;

use dblock::internal::lock::{Claimant, Token};
use dblock::internal::store::{Acquired, Backend, Revive, StoreError};

use super::fixtures;
use super::helpers::{acquire, busy, extend, key, long, lost, release, request, rows};
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::{assert_promise, wait};

/// The ends of the URLs.
const SETTLING: &str = "0?settle=1h";
const CONFIRMED: &str = "0?settle=0s&replicas=1";

fn open(port: u16, rest: &str) -> Box<dyn Backend> {
    fixtures::open(&format!("redis://127.0.0.1:{port}/{rest}"), wait::LIMIT)
}

fn end_settle_time(server: &Redis, database: u32) {
    // The first call of a client notes when that time has begun.
    let mut store = open(server.port(), &format!("{database}?settle=1h"));
    rows(store.as_mut(), "k");

    redis::cmd("HSET")
        .arg(("dblock:server", "since", 0))
        .exec(&mut server.database(database))
        .expect("a change");
}

fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    (listener, port)
}

/// Makes a server the replica of a primary that never answers, so that it keeps its data.
fn demote(server: &Redis) -> TcpListener {
    let (primary, port) = listen();
    let () = server.ask(&format!("REPLICAOF 127.0.0.1 {port}"));
    primary
}

#[test]
fn a_lost_lease_is_restored_only_during_the_settle_time() {
    let server = Redis::start(&[]);
    end_settle_time(&server, 0);
    let mut holder = open(server.port(), SETTLING);
    let grant = acquire(holder.as_mut(), &request("k", long()));

    // After this read the holder believes that the server settles, so only the server can refuse.
    let lose_data = |holder: &mut dyn Backend| {
        let () = server.ask("FLUSHALL");
        assert_eq!(rows(holder, "k"), []);
    };

    lose_data(holder.as_mut());
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    lose_data(holder.as_mut());
    end_settle_time(&server, 0);
    lost(holder.as_mut(), &grant, Revive::Allowed);
}

#[test]
fn tokens_rise_after_the_clock_was_set_back_and_a_lease_was_restored() {
    const FUTURE_TOKEN: Token = Token(4_000_000_000_000_000);
    let server = Redis::start(&[]);
    end_settle_time(&server, 0);
    let mut store = open(server.port(), SETTLING);

    let () = server.ask(&format!("HSET dblock:server last {FUTURE_TOKEN}"));
    let first = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(first.token > FUTURE_TOKEN, "{first:?}");

    let () = server.ask("FLUSHALL");
    extend(store.as_mut(), &first, long(), Revive::Allowed);
    release(store.as_mut(), &first);
    end_settle_time(&server, 0);

    let second = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(second.token > first.token, "{second:?} after {first:?}");
}

#[test]
fn a_swap_with_another_database_of_locks_begins_the_settle_time() {
    let server = Redis::start(&[]);
    end_settle_time(&server, 0);
    end_settle_time(&server, 1);
    acquire(
        open(server.port(), SETTLING).as_mut(),
        &request("k", long()),
    );

    let () = server.ask("SWAPDB 0 1");
    busy(
        open(server.port(), SETTLING).as_mut(),
        &request("k", long()),
    );
}

/// Returns whether a server that seems to be up for a day grants its first lease after an event.
fn grants_at_once_after(event: impl FnOnce(&Redis)) -> bool {
    let server = Redis::start(&[]);
    event(&server);

    let proxy = Proxy::start(server.port());
    proxy.replace_in_requests("told('uptime_in_seconds')", "86400                    ");
    let answer = open(proxy.port(), SETTLING).acquire(&request("k", long()));
    matches!(answer.expect("an answer"), Acquired::Granted(_))
}

#[test]
fn a_long_uptime_does_not_count_after_a_promotion_or_an_eviction() {
    assert!(grants_at_once_after(|_| {}));

    assert!(!grants_at_once_after(|server| {
        let _primary = demote(server);
        let () = server.ask("REPLICAOF NO ONE");
    }));

    assert!(!grants_at_once_after(|server| {
        let () = server.ask("SET cached 1");
        let () = server.ask("CONFIG SET maxmemory-policy allkeys-lru");
        let () = server.ask("CONFIG SET maxmemory 1");
        let () = server.ask("CONFIG SET maxmemory 0");
    }));
}

#[test]
fn a_renewal_that_no_replica_confirms_does_not_count() {
    let server = Redis::start(&[]);
    let mut holder = open(server.port(), "0?settle=0s");
    let grant = acquire(holder.as_mut(), &request("k", long()));
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    let answer = open(server.port(), CONFIRMED).renew(&grant, long(), Revive::Allowed);
    assert!(
        matches!(answer, Err(StoreError::Unavailable(_))),
        "{answer:?}"
    );
}

#[test]
fn a_primary_that_has_become_a_writable_replica_confirms_nothing() {
    let server = Redis::start(&["--replica-read-only", "no"]);
    let mut store = open(server.port(), CONFIRMED);
    store
        .block(&key("k"), None, &Claimant::default())
        .expect("a block");

    let _primary = demote(&server);
    let answer = store.await_replicas();
    assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");
}

// A scripted server, for what has to happen between two commands.

const OK: &str = "+OK\r\n";
const ONE_REPLICA: &str = ":1\r\n";

fn bulk_string(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// Returns the answer of `change.lua` after a change, with the cell of slot 0.
fn changed(settle_ms: u32, record: &str) -> String {
    let name = bulk_string("slot:0");
    let cell = bulk_string(&format!("1 1 0 0 {record}"));
    format!("*4\r\n:1\r\n:0\r\n:{settle_ms}\r\n*2\r\n{name}{cell}")
}

/// Serves one connection during a call: accepts its login, gives these answers, and closes it.
fn serving<T>(
    listener: &TcpListener,
    run_id: &str,
    answers: &[&str],
    call: impl FnOnce() -> T,
) -> T {
    let info = bulk_string(&format!("run_id:{run_id}"));
    listener.set_nonblocking(true).expect("a mode");

    thread::scope(|scope| {
        scope.spawn(|| {
            let (mut client, _) = wait::until("a connection", || {
                listener.accept().map_err(|error| error.to_string())
            });
            client.set_read_timeout(Some(wait::LIMIT)).expect("a limit");

            let mut commands = redis::Parser::new();
            for answer in [OK, &info].iter().chain(answers) {
                commands.parse_value(&mut client).expect("a command");
                client.write_all(answer.as_bytes()).expect("an answer");
            }
            // A process that another test is starting may have a copy of the descriptor.
            client.shutdown(Shutdown::Both).ok();
        });
        call()
    })
}

/// A replica that joins during the wait may just have confirmed the lease of another primary.
#[test]
fn a_grant_does_not_count_if_the_settle_time_begins_while_replicas_confirm_it() {
    let attempt = |settle_ms| {
        let (listener, port) = listen();
        let asked = request("k", long());
        let lease = format!(r#"{{"owner":"{}"}}"#, asked.owner);
        let answers = [
            &changed(0, &lease),
            ONE_REPLICA,
            &changed(settle_ms, &lease),
        ];
        serving(&listener, "first", &answers, || {
            open(port, "0?replicas=1").acquire(&asked)
        })
    };

    let answer = attempt(0);
    assert!(matches!(answer, Ok(Acquired::Granted(_))), "{answer:?}");
    let answer = attempt(60_000);
    assert!(
        matches!(answer, Err(StoreError::Unavailable(_))),
        "{answer:?}"
    );
}

#[test]
fn only_the_server_that_took_a_write_can_confirm_it() {
    let confirm_on = |run_id| {
        let (listener, port) = listen();
        let mut store = open(port, CONFIRMED);
        serving(&listener, "first", &[&changed(0, "{}")], || {
            store
                .block(&key("k"), None, &Claimant::default())
                .expect("a block");
        });
        serving(&listener, run_id, &[OK, ONE_REPLICA], || {
            store.await_replicas()
        })
    };

    confirm_on("first").expect("a confirmation");
    confirm_on("second").expect_err("it may lack the block");
}
