//! Fuzzing of certificates.

use std::time::Duration;

use rustls::pki_types::UnixTime;

use super::Certificate;
use crate::fuzz;

fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&[tag, 0x81, content.len() as u8], &content[..]].concat()
}

#[test]
fn certificates() {
    // By hand, because the random key of a generated one would defeat replays.
    let name = b"\x30\x0d\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x0c\x02db";
    let dates = b"\x30\x20\x17\x0d700101000000Z\x18\x0f20500101000000Z";
    let authority = b"\xa3\x10\x30\x0e\x30\x0c\x06\x03\x55\x1d\x13\x04\x05\x30\x03\x01\x01\xff";
    let fields = [&b"\x02\x01\x01\x30\0"[..], name, dates, name, b"\x30\0"].concat();
    let bodies = [
        element(0x30, &[&fields]),
        element(0x30, &[b"\xa0\x03\x02\x01\x02", &fields, authority]),
    ];
    let samples = bodies.map(|body| element(0x30, &[&body, b"\x30\0\x03\x02\0\x01"]));
    fuzz::bytes(5000, &samples, "Z|+|99991231235959Z", |der| {
        let now = UnixTime::since_unix_epoch(Duration::from_secs(1));
        Certificate::new(der).is_some_and(|read| {
            read.is_authority() & read.common_name().is_some() & read.check_dates(now).is_ok()
        })
    });
}
