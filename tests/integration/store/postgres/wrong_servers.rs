//! Something other than a proper PostgreSQL answers on the port.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::support::certificates::{Authority, server_config};
use crate::support::dblock::{Dblock, Output};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

/// Runs a job against a server that accepts one connection, and returns what the server received.
fn answered_by(query: &str, serve: impl FnOnce(TcpStream) -> Vec<u8> + Send) -> (Output, String) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address");
    thread::scope(|scope| {
        let serving = scope.spawn(|| {
            let (client, _) = listener.accept().expect("a client");
            client.set_read_timeout(Some(wait::LIMIT)).expect("a limit");
            serve(client)
        });
        let output = Dblock::unconfigured()
            .env(
                "DBLOCK_URL",
                format!("postgres://jobs@{address}/ops?{query}"),
            )
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(["run", "--key", "k", "--", "true"])
            .run();
        // Ends the thread if dblock has not connected.
        drop(TcpStream::connect(address));
        let received = serving.join().expect("a thread");
        (output, String::from_utf8_lossy(&received).into_owned())
    })
}

fn printed_after(query: &str, script: &[u8]) -> Output {
    let (output, received) = answered_by(query, |mut client| {
        let mut received = Vec::new();
        client
            .write_all(script)
            .and_then(|()| client.read_to_end(&mut received))
            .ok();
        received
    });
    assert!(
        !received.contains(PASSWORD) && !received.contains("SELECT"),
        "{received}"
    );
    output
}

/// Frames messages, each given as its tag and its body.
fn messages(all: &[&str]) -> Vec<u8> {
    let frame = |text: &&str| {
        let (tag, body) = text.as_bytes().split_at(1);
        [tag, &(body.len() as u32 + 4).to_be_bytes(), body].concat()
    };
    all.iter().flat_map(frame).collect()
}

const OK: &str = "R\0\0\0\0";

#[test]
fn another_protocol_is_named() {
    for greeting in [
        "J\0\0\0\n8.4.0\0abcdefgh",
        "HTTP/1.1 400 Bad Request\r\n",
        "-ERR unknown\r\n",
    ] {
        for query in ["", "sslmode=disable"] {
            printed_after(query, greeting.as_bytes())
                .code(69)
                .one_line(&["PostgreSQL protocol", "5432"]);
        }
    }
    printed_after("connect_timeout=1", b"")
        .code(69)
        .one_line(&["timed out with no answer", "check the port"]);
}

#[test]
fn plain_password_stays_on_this_host() {
    // Linux delivers this address to the loopback interface, but dblock does not trust it.
    printed_after("host=0.0.0.0&sslmode=disable", &messages(&["R\0\0\0\x03"]))
        .code(78)
        .one_line(&["plain text"]);
}

#[test]
fn an_unfit_server_gets_neither_password_nor_statement() {
    for (script, words) in [
        (&["R\0\0\0\x07"][..], "GSSAPI"),
        (&["R\0\0\0\nOAUTHBEARER\0\0"], "OAuth"),
        (&["R\0\0\0\nSCRAM-SHA-256\0\0", OK, "ZI"], "did not prove"),
        (
            &[OK, "Sserver_version\x0012.3\0", "ZI"],
            "is too old; dblock needs 13",
        ),
        (
            &[OK, "Sserver_version\x009.6.24\0", "ZI"],
            "is too old; dblock needs 13",
        ),
        (&[OK, "Scrdb_version\0v25\0", "ZI"], "CockroachDB"),
        (
            &[OK, "Sserver_version\x0015.2-YB-2025\0", "ZI"],
            "YugabyteDB",
        ),
    ] {
        printed_after("sslmode=disable", &messages(script))
            .code(78)
            .one_line(&[words]);
    }
    let welcome = |tls: &[u8]| [tls, &messages(&[OK, "ZI"])].concat();
    printed_after("channel_binding=require", &welcome(b"N"))
        .code(78)
        .one_line(&["channel binding"]);
    printed_after("sslmode=require", &welcome(b"S"))
        .code(78)
        .one_line(&["not TLS"]);
}

/// Channel binding would accept a copy of the real server's certificate.
#[test]
fn a_certificate_without_its_key_is_refused_even_if_any_would_do() {
    let [shown, own] = ["a", "b"].map(|name| Authority::new(name).issue(name, &[]));
    let chain = CertificateDer::from_pem_slice(shown.chain.as_bytes()).expect("a certificate");
    let key = PrivateKeyDer::from_pem_slice(own.key.as_bytes()).expect("a key");
    let key = rustls::crypto::ring::sign::any_supported_type(&key).expect("a key");
    let config = Arc::new(server_config(CertifiedKey::new(vec![chain], key)));
    let (output, received) =
        answered_by("sslmode=require&channel_binding=require", |mut client| {
            client.read_exact(&mut [0; 8]).expect("a request for TLS");
            client.write_all(b"S").expect("a client");
            let (tls, mut received) = (rustls::ServerConnection::new(config), Vec::new());
            rustls::StreamOwned::new(tls.expect("TLS"), client)
                .read_to_end(&mut received)
                .ok();
            received
        });
    assert_eq!(received, "");
    output.code(78).one_line(&["its certificate"]);
}

/// A proxy that speaks only TLS answers the request for TLS with an alert.
#[test]
fn a_failed_login_names_direct_tls_if_the_url_asks_for_it() {
    const ALERT: &[u8] = b"\x15\x03\x01\x00\x02\x02\x46";
    let direct = printed_after("sslmode=require&sslnegotiation=direct", ALERT);
    direct
        .code(69)
        .one_line(&["does not support sslnegotiation=direct"]);
    let usual = printed_after("sslmode=require&sslnegotiation=postgres", ALERT);
    usual.code(69).one_line(&["which is usually 5432"]);
}
