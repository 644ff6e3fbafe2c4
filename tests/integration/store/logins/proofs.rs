//! A server must prove that it owns its certificate: with the key and, under `verify-password`,
//! also with the password.

use std::io;
use std::net::{TcpListener, TcpStream};
use std::thread;

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, digest};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ServerConnection, StreamOwned};

use crate::support::certificates::server_config;
use crate::support::dblock::Dblock;
use crate::support::wire::{self, Packet, ServerError};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

/// Imitates MariaDB 11.4 with one response to the login, and counts the packets that arrive over
/// TLS.
fn serve(
    mut client: TcpStream,
    key: CertifiedKey,
    answer: &[u8],
    received: &mut u8,
) -> io::Result<()> {
    client.set_read_timeout(Some(wait::LIMIT))?;
    let plugin: &[u8] = if answer[0] == 1 {
        b"caching_sha2_password\0"
    } else {
        b"mysql_native_password\0"
    };
    let mut greeting = wire::greeting_for(1, wire::OFFERED | wire::SSL, plugin);
    greeting.payload.splice(1..6, *b"11.4.2-MariaDB");
    greeting.write(&mut client)?;
    Packet::read(&mut client)?;
    let config = server_config(key);
    let mut client = StreamOwned::new(ServerConnection::new(config.into()).expect("TLS"), client);
    let (number, payload) = (Packet::read(&mut client)?.number + 1, answer.to_vec());
    *received += 1;
    Packet { number, payload }.write(&mut client)?;
    Packet::read(&mut client)?;
    *received += 1;
    let missing = ServerError {
        code: 1146,
        state: "42S02",
        message: "no such table",
    };
    Packet::error(1, &missing, true).write(&mut client)
}

#[test]
fn nothing_follows_the_login_before_the_proof() {
    let folder = super::certificates::make();
    let der = |name: &str| CertificateDer::from_pem_file(folder.path().join(name)).expect("PEM");
    let ok = Packet::ok(0).payload;
    let proof = |password: &str, name| {
        let stored = digest(&SHA1, digest(&SHA1, password.as_bytes()).as_ref());
        let all = [
            stored.as_ref(),
            &[b'x'; 20],
            digest(&SHA256, &der(name)).as_ref(),
        ]
        .concat();
        let digits: String = digest(&SHA256, &all)
            .as_ref()
            .iter()
            .map(|byte| format!("{byte:02X}"))
            .collect();
        [&ok[..], &[65, 1], digits.as_bytes()].concat()
    };
    let (right, trial) = (proof(PASSWORD, "self-v1"), "verify-password");
    let own = "self-v1.key";
    for (mode, key, answer, packets, words) in [
        (trial, own, &right, 2, "no such table"),
        (trial, own, &ok, 1, "did not prove"),
        (trial, own, &proof("other", "self-v1"), 1, "did not prove"),
        (trial, own, &proof(PASSWORD, "self"), 1, "did not prove"),
        (trial, own, &vec![1, 4], 1, "did not prove"),
        (trial, "ca.key", &right, 0, "cannot use TLS"),
        (
            "verify-ca&ssl-ca=self-v1",
            "ca.key",
            &ok,
            0,
            "cannot use TLS",
        ),
        ("verify-identity", own, &right, 0, "unknown authority"),
        (
            "verify-password&ssl-ca=ca",
            own,
            &right,
            0,
            "unknown authority",
        ),
    ] {
        let key = PrivateKeyDer::from_pem_file(folder.path().join(key)).expect("PEM");
        let key = CertifiedKey::new(
            vec![der("self-v1")],
            any_supported_type(&key).expect("a key"),
        );
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!(
            "mysql://u@{}/d?ssl-mode={mode}",
            listener.local_addr().expect("an address")
        );
        let answer = answer.clone();
        let serving = thread::spawn(move || {
            let mut received = 0;
            serve(
                listener.accept().expect("a client").0,
                key,
                &answer,
                &mut received,
            )
            .ok();
            received
        });
        let call = Dblock::unconfigured()
            .cwd(folder.path())
            .env(PASSWORD_VARIABLE, PASSWORD);
        let call = call.args(["run", "--key=k", "--connect-timeout=30s", "--url", &url]);
        call.job("true").run().code(78).one_line(&[words]);
        assert_eq!(serving.join().ok(), Some(packets), "{mode}: {words}");
    }
}
