//! Broken servers whose answers never end, or would take far more memory than they have bytes.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use dblock::internal::store::Limits;

use crate::support::wait;
use crate::support::wire::{self, OFFERED, Packet};

const ELEMENTS: &str = "more than 1000000 elements";
const VALUES: &str = "more than 10000000 values";

/// Checks that a call fails, and names the server and the limit.
#[track_caller]
fn assert_refused(
    url: &str,
    limit: &str,
    server: impl Fn(&mut TcpStream) -> io::Result<()> + Send + 'static,
) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let host = listener.local_addr().expect("an address").to_string();
    let serving = thread::spawn(move || {
        let (mut client, _) = listener.accept().expect("a client");
        client
            .set_read_timeout(Some(wait::LIMIT))
            .expect("a timeout");
        // An endless answer ends with an error, when dblock hangs up.
        server(&mut client).ok();
        io::copy(&mut client, &mut io::sink()).ok();
    });

    // A command would try again until its time is up.
    let endpoint =
        dblock::internal::store::endpoint(&url.replace("HOST", &host), None).expect("a URL");
    let answer = endpoint
        .open(Limits::for_command(Duration::from_secs(300)))
        .holders(None);

    let error = answer.expect_err("it is too large").to_string();
    assert!(error.contains(&host) && error.contains(limit), "{error}");
    serving.join().expect("a thread");
}

fn repeat_forever(client: &mut TcpStream, element: &[u8]) -> io::Result<()> {
    let chunk = element.repeat(256);
    loop {
        client.write_all(&chunk)?;
    }
}

fn await_request(client: &mut TcpStream) -> io::Result<()> {
    client.read(&mut [0; 4096]).map(drop)
}

#[test]
fn from_redis() {
    for (start, element, limit) in [
        ("*2000000000\r\n", ":1\r\n", ELEMENTS),
        ("*600000\r\n", "*2\r\n:1\r\n:1\r\n", ELEMENTS),
        ("$2000000000\r\n", "x", "more than 8 MiB"),
        ("+", "x", "more than 8 MiB"),
    ] {
        assert_refused("redis://HOST", limit, move |client| {
            await_request(client)?;
            client.write_all(start.as_bytes())?;
            repeat_forever(client, element.as_bytes())
        });
    }
}

#[test]
fn from_etcd() {
    for (start, element, limit) in [
        ("HTTP/1.0 200 OK\r\n\r\n{\"responses\":[", "{},", ELEMENTS),
        ("HTTP/1.0 200 OK\r\nX: ", "x", "more than 1 MiB"),
    ] {
        assert_refused("etcd://HOST", limit, move |client| {
            await_request(client)?;
            client.write_all(start.as_bytes())?;
            repeat_forever(client, element.as_bytes())
        });
    }
}

#[test]
fn from_zookeeper() {
    assert_refused("zookeeper://HOST", "more than 64 MiB", |client| {
        await_request(client)?;
        // The length, the version, a timeout, the session's id in two halves, an empty password.
        let welcome = [20, 0, 30_000, 0, 1, 0].map(i32::to_be_bytes);
        client.write_all(&welcome.concat())?;
        await_request(client)?;
        client.write_all(&i32::MAX.to_be_bytes())?;
        repeat_forever(client, b"\0")
    });
}

/// Logs in a client of MySQL, and answers its first query with `start` and then `element` forever.
fn mysql(start: Vec<Vec<u8>>, element: Vec<u8>) -> impl Fn(&mut TcpStream) -> io::Result<()> {
    move |client| {
        wire::greeting_for(1, OFFERED, b"mysql_native_password\0").write(client)?;
        Packet::read(client)?;
        Packet::ok(2).write(client)?;
        Packet::read(client)?;

        let mut numbers = (0..=u8::MAX).cycle().skip(1);
        let mut frame = |payload: &Vec<u8>| {
            let (number, payload) = (numbers.next().expect("a number"), payload.clone());
            Packet { number, payload }.bytes()
        };
        client.write_all(&start.iter().flat_map(&mut frame).collect::<Vec<_>>())?;
        let all_numbers: Vec<_> = (0..256).flat_map(|_| frame(&element)).collect();
        repeat_forever(client, &all_numbers)
    }
}

#[test]
fn slow_from_mysql() {
    let column = b"\x03def\0\0\0\x01c\0\x0c\x2d\0\x01\0\0\0\xfd\0\0\0\0\0".to_vec();
    let head = |count: u8| {
        let end_of_columns = b"\xfe\0\0\x02\0".to_vec();
        [
            vec![vec![count]],
            vec![column.clone(); count.into()],
            vec![end_of_columns],
        ]
        .concat()
    };
    let two_billion_columns = b"\xfe\0\x94\x35\x77\0\0\0\0".to_vec();
    let more_results_follow = b"\0\0\0\x0a\0\0\0".to_vec();
    let null = 0xfb;

    for (start, element, limit) in [
        (vec![two_billion_columns], column.clone(), ELEMENTS),
        (vec![], more_results_follow, ELEMENTS),
        (head(1), vec![null], ELEMENTS),
        (head(200), vec![null; 200], VALUES),
    ] {
        assert_refused("mysql://jobs@HOST/ops", limit, mysql(start, element));
    }
}

fn postgres_message(tag: u8, body: &[u8]) -> Vec<u8> {
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

#[test]
fn slow_from_postgres() {
    let with_count = |tag, count: u16, each: &[u8]| {
        postgres_message(
            tag,
            &[&count.to_be_bytes()[..], &each.repeat(count.into())].concat(),
        )
    };
    let columns = |count| with_count(b'T', count, &[&b"c\0"[..], &[0; 18]].concat());
    let nulls = |count| with_count(b'D', count, &[0xff; 4]);

    for (start, element, limit) in [
        (vec![], postgres_message(b'C', b"SET\0"), ELEMENTS),
        (columns(1), nulls(1), ELEMENTS),
        (columns(200), nulls(200), VALUES),
    ] {
        let url = "postgres://jobs@HOST/ops?sslmode=disable";
        assert_refused(url, limit, move |client| {
            await_request(client)?;
            let welcome = [
                postgres_message(b'R', &[0; 4]),
                postgres_message(b'Z', b"I"),
            ];
            client.write_all(&welcome.concat())?;
            await_request(client)?;
            client.write_all(&start)?;
            repeat_forever(client, &element)
        });
    }
}
