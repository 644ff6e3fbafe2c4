//! Fuzzing of etcd's answers.

use std::io::Write as _;
use std::net::Shutdown;
use std::os::unix::net::UnixStream;

use super::http;
use super::json::{KeyValue, encode_base64};
use super::keys;
use super::moment::ServerClock;
use crate::fuzz;
use crate::store::kv::Snapshot;
use crate::system::clock;

#[test]
#[ignore = "not quick: see tests/levels"]
fn answers() {
    let (key, value) = (encode_base64("dblock/k\0slot:0"), encode_base64("1 2 3 {}"));
    let body = format!(r#"{{"key":"{key}","value":"{value}","mod_revision":"4","lease":"5"}}"#);
    let (head, size) = (
        "HTTP/1.1 200 OK\r\nDate: Thu, 24 Dec 2026 02:00:00 GMT\r\n",
        body.len(),
    );
    let samples = [
        format!("{head}\r\n{body}"),
        format!("{head}Content-Length: {size}\r\n\r\n{body}"),
        format!("{head}Transfer-Encoding: chunked\r\n\r\n{size:x}\r\n{body}\r\n0\r\nA: b\r\n\r\n"),
    ];
    let words =
        "HTTP/1.1 100 Continue\r\n\r\n|Connection: close\r\n|101|204|302|;|:|ffffffffffffffff";
    fuzz::bytes(2000, &samples, words, |input| read(input).is_some());
}

fn read(input: &[u8]) -> Option<Snapshot> {
    let (mut client, mut server) = UnixStream::pair().expect("sockets");
    server.write_all(input).expect("room for the answer");
    server.shutdown(Shutdown::Write).expect("a socket");
    let answer = http::post(&mut client, "http://a/", &[], "{}").ok()?;
    ServerClock::from_date_header(answer.date.as_deref().unwrap_or_default(), clock::now());
    let pair: KeyValue = serde_json::from_slice(&answer.read_body(&mut client).ok()?.0).ok()?;
    keys::parse_snapshots(&[pair], 0).pop()
}
