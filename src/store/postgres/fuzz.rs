//! Fuzzing of all that a server sends: login, results, errors and notifications.

use std::io::Write as _;
use std::net::Shutdown;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use super::database::Database;
use super::framing::{self, Progress};
use super::login::log_in;
use super::protocol::Connection;
use crate::fuzz;
use crate::store::Address;
use crate::store::net::{Dial, Peer, Stream};
use crate::store::sql::{Exchange, Packet};
use crate::system::clock;

// In a script, each message is its tag and its body, and `|` ends it. The lengths are added
// after the mutation, or few inputs would get past them. The rest is sent as it is.
const WELCOME: &str = "R\0\0\0\0|Sserver_encoding\0UTF8\0|K\0\0\0\x07abcd|ZI|";
const SETTINGS: &str = "CSET\0|T\0\x01pid\0\0\0\0\0\0\0\0\0\0\x17\0\x04\0\0\0\0\0\0|\
                        D\0\x01\0\0\0\x017|CSELECT 1\0|";
const COMMITTED: &str = "CUPDATE 1\0|CBEGIN\0|CCOMMIT\0|A\0\0\0\x01c\0free\0|ZI|";

/// Returns a function that plays a script to a client with a packet of one statement.
fn player() -> impl Fn(&[u8]) -> Exchange {
    let folder = tempfile::tempdir().expect("a folder");
    let listener = UnixListener::bind(folder.path().join(".s.PGSQL.1")).expect("a socket");
    let address = Address::read("postgres://me:pass@a.example/d", "").expect("a URL");
    let database = Database::new(&address.fields).expect("a server");
    move |script| {
        let peer = Peer::Socket(folder.path().join(".s.PGSQL.1").display().to_string());
        let (server, call) = (&database.server, Duration::from_secs(3600));
        let deadline = clock::now() + call;
        let stream = Stream::connect(&peer, deadline, call).expect("a connection");
        let (mut other, _) = listener.accept().expect("a connection");
        let frame = |part: &[u8]| match part {
            [tag, body @ .., b'|'] => {
                [&[*tag][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
            }
            rest => rest.to_vec(),
        };
        let sent = Vec::from_iter(script.split_inclusive(|byte| *byte == b'|').flat_map(frame));
        other.write_all(&sent).expect("room for the script");
        other.shutdown(Shutdown::Write).expect("a socket");

        let dial = Dial {
            server,
            peer,
            host: 0,
            deadline,
            call,
        };
        let mut open = Connection::new(stream, &dial);
        if let Err(fault) = log_in(&mut open, &database, &dial, false) {
            let error = fault.login_failure(server).error;
            assert!(!error.outcome_unknown(), "{error}");
            return Exchange::failed(error);
        }
        let (mut packet, mut results) = (Packet::default(), Vec::new());
        packet.push("UPDATE");
        let fault = open
            .query(&framing::frame_packet(&packet, call), &mut results)
            .err();
        open.await_notification().ok();
        let (mut exchange, progress) = framing::keep_committed_results(&packet, results);
        exchange.error =
            fault.map(|fault| fault.exchange_error(server, progress == Progress::BeforeCommit));
        exchange
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn sessions() {
    let samples = [
        ["", WELCOME, SETTINGS, COMMITTED].concat(),
        ["R\0\0\0\x03|", WELCOME, SETTINGS, COMMITTED].concat(),
        [
            "R\0\0\0\x05salt|",
            WELCOME,
            SETTINGS,
            "NVWARNING\0\0|",
            COMMITTED,
        ]
        .concat(),
        [WELCOME, SETTINGS, "ESERROR\0C42501\0Mdenied\0\0|ZI|"].concat(),
        "R\0\0\0\x0aSCRAM-SHA-256\0\0|R\0\0\0\x0br=a,s=YQ==,i=1|".to_owned(),
    ];
    let play = player();
    fuzz::bytes(
        2000,
        &samples,
        "VFATAL\0|-PLUS|08P01|COMMIT",
        move |script| {
            play(script).error.is_none_or(|error| {
                assert!(!error.to_string().contains(char::is_control), "{error}");
                !error.is_retryable()
            })
        },
    );
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn only_an_error_before_the_commit_proves_a_rollback() {
    let play = player();
    for (end, is_unknown) in [
        ("EVERROR\0C55P03\0\0|ZI|", false),
        ("EVERROR\0C40P01\0\0|", false),
        ("EVFATAL\0C53200\0\0|", true),
        ("ESERROR\0C08P01\0\0|", true),
        ("CUPDATE 1\0|", true),
        ("CUPDATE 1\0|CBEGIN\0|EVERROR\0C57014\0\0|ZI|", true),
        (
            "CUPDATE 1\0|CBEGIN\0|NSWARNUNG\0VWARNING\0\0|CCOMMIT\0|ZI|",
            true,
        ),
    ] {
        let exchange = play([WELCOME, SETTINGS, end].concat().as_bytes());
        assert!(exchange.results.is_empty(), "{end:?}");
        assert_eq!(
            exchange.error.expect(end).outcome_unknown(),
            is_unknown,
            "{end:?}"
        );
    }
}
