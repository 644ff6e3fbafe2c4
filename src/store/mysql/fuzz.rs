//! Fuzzing of all that a server sends: greeting, login, results and its public key.

use std::io::Write as _;
use std::net::Shutdown;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use super::database::Database;
use super::protocol::{Connection, PacketStream};
use super::{error, public_key};
use crate::fuzz;
use crate::store::Address;
use crate::store::net::{Dial, Peer, Stream};
use crate::system::clock;

// In a script, each packet is its sequence number and its payload, and `|` ends it. The lengths
// are added after the mutation, or few inputs would get past them. The rest is sent as it is.
const GREETING: &[u8] = b"\0\x0a8.4.0\0\x07\0\0\0abcdefgh\0\xff\xf7\x2d\x02\0\xff\0\x15\
                          \0\0\0\0\0\0\0\0\0\0ijklmnopqrst\0caching_sha2_password\0|";
const RESULTS: &[u8] = b"\x01\0\x01\0\x0a\0\0\0|\x02\x01|\
                         \x03\x03def\x01d\x01t\x01t\x01c\x01c\x0c\x2d\0\x09\0\0\0\xfd\0\0\0\0\0|\
                         \x04\xfe\0\0\x02\0|\x05\x0242|\x06\xfb|\x07\xfe\0\0\x02\0|";

/// Returns a function that plays a script, and returns whether the client has read rows.
fn player(mode: &str) -> impl Fn(&[u8]) -> bool + use<> {
    let folder = tempfile::tempdir().expect("a folder");
    let listener = UnixListener::bind(folder.path().join("s")).expect("a socket");
    let url = format!("mysql://me:pass@a.example/d?ssl-mode={mode}");
    let address = Address::read(&url, "").expect("a URL");
    let database = Database::new(&address.fields).expect("a server");
    move |script| {
        let peer = Peer::Socket(folder.path().join("s").display().to_string());
        let limit = Duration::from_secs(3600);
        let deadline = clock::now() + limit;
        let stream = Stream::connect(&peer, deadline, limit).expect("a connection");
        let (mut other, _) = listener.accept().expect("a connection");
        let frame = |part: &[u8]| match part {
            [number, payload @ .., b'|'] => {
                [&payload.len().to_le_bytes()[..3], &[*number], payload].concat()
            }
            rest => rest.to_vec(),
        };
        let sent: Vec<u8> = script
            .split_inclusive(|byte| *byte == b'|')
            .flat_map(frame)
            .collect();
        other.write_all(&sent).expect("room for the script");
        other.shutdown(Shutdown::Write).expect("a socket");
        let server = &database.server;
        let dial = Dial {
            server,
            peer,
            host: 0,
            deadline,
            call: limit,
        };
        let read = PacketStream::read_greeting(stream, &dial).and_then(|(packets, greeting)| {
            let mut conn = Connection::log_in(packets, &greeting, &database, &dial)?;
            conn.send("SELECT 1", deadline)?;
            let mut rows = 0;
            while let Some(result) = conn.next_result()? {
                rows += result.rows.len();
            }
            Ok(rows)
        });
        matches!(
            read.map_err(|error| error::login_failure(&error, server, false)),
            Ok(1..)
        )
    }
}

/// Returns the script of a session. The login ends with the sequence number of its success.
fn session(login: &[u8]) -> Vec<u8> {
    [GREETING, login, b"\0\0\0\x02\0\0\0|", RESULTS].concat()
}

fn parsec(cost: char) -> Vec<u8> {
    session(
        &[
            b"\x02\xfe",
            format!("parsec\0abc|\x04\x01P{cost}abcdefghijklmnopqr|\x06").as_bytes(),
        ]
        .concat(),
    )
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn sessions() {
    let samples = [
        session(b"\x02"),
        session(b"\x02\x01\x03|\x03"),
        session(b"\x02\x01\x04|\x04"),
        session(b"\x02\xfemysql_native_password\0abcdefghijklmnopqrst\0|\x04"),
        session(b"\x02\xfeclient_ed25519\0abc|\x04"),
        parsec('\0'),
    ];
    fuzz::bytes(
        2000,
        &samples,
        "#HY000|mysql_clear_password\0|5.5.5-11.4.2-MariaDB",
        player("disabled"),
    );
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_login_that_would_take_minutes_is_refused() {
    assert!(!player("disabled")(&parsec('\x0c')));
    for key in [key(4000, 3), key(256, 256)] {
        assert!(public_key::parse(&pem(&key)).is_none());
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_challenge_of_128_bytes_is_refused() {
    let mut script = session(b"\x02");
    assert_eq!(std::mem::replace(&mut script[28], 128), 21);
    assert!(!player("disabled")(&script));
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_version_may_have_any_digits() {
    let greeting = ["\0\x0a1٣.4.2-MariaDB".as_bytes(), &GREETING[7..]].concat();
    assert!(!player("verify-password")(&greeting));
}

/// Returns a key in DER whose numbers have these lengths in bytes.
fn key(modulus: usize, exponent: usize) -> Vec<u8> {
    let element = |tag, content: &[u8]| {
        let length = match (content.len() as u16).to_be_bytes() {
            [0, low @ ..0x80] => vec![low],
            [0, low] => vec![0x81, low],
            [high, low] => vec![0x82, high, low],
        };
        [&[tag], &length[..], content].concat()
    };
    let rsa = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\0";
    let numbers = [modulus, exponent].map(|length| element(2, &vec![0x55; length]));
    let bits = [vec![0], element(0x30, &numbers.concat())].concat();
    element(0x30, &[element(0x30, rsa), element(3, &bits)].concat())
}

fn pem(der: &[u8]) -> Vec<u8> {
    // The `base64` package comes only with the feature `etcd`.
    let digits = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let text = der.chunks(3).flat_map(|chunk| {
        let bits = chunk
            .iter()
            .zip([16, 8, 0])
            .map(|(byte, shift)| usize::from(*byte) << shift);
        let bits: usize = bits.sum();
        [18, 12, 6, 0].map(|shift| char::from(digits[(bits >> shift) & 63]))
    });
    let text: String = text.collect();
    format!("-----BEGIN PUBLIC KEY-----\n{text}\n-----END PUBLIC KEY-----\n").into()
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn public_keys() {
    fuzz::bytes(1000, &[key(47, 1), key(128, 3)], "0|\x02|\x03", |der| {
        let key = public_key::parse(&pem(der));
        key.is_some_and(|key| public_key::encrypt("pass", &[7; 20], &key).is_some())
    });
}
