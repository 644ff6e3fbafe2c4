//! Logins at a scripted server: which servers are refused, and what they have learned by then.

use std::io;
use std::sync::mpsc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use nix::unistd::{User, geteuid};
use ring::hmac;

use super::database::Database;
use super::login::{connect, log_in};
use super::protocol::Connection;
use crate::store::Limits;
use crate::store::fixtures::certificates::{ClientFiles, Subject, TlsServer};
use crate::store::fixtures::server::{Client, LIMIT, Received, Script, ScriptedServer, spawn};
use crate::store::fixtures::{Expected, PASSWORD, assert_outcome};

const SSL_REQUEST: [u8; 4] = 80_877_103_u32.to_be_bytes();
/// The secret with which a client cancels a statement.
const CANCEL_KEY: &str = "abcd";

// The kinds of authentication messages.
const OK: u32 = 0;
const CLEARTEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;
const SASL_CONTINUE: u32 = 11;
const SASL_FINAL: u32 = 12;

const WITHOUT_BINDING: &str = "SCRAM-SHA-256\0\0";
const WITH_BINDING: &str = "SCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0";

const UNPROVEN: Expected = Err("did not prove that it knows the password");
const UNKNOWN_AUTHORITY: Expected = Err("comes from an unknown authority");

/// The server's part of a login, between the start-up message and the welcome.
type Method = fn(&mut Client) -> io::Result<()>;

fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = body.len() as u32 + 4;
    [&[tag][..], &length.to_be_bytes(), body].concat()
}

fn authentication(kind: u32, data: &str) -> Vec<u8> {
    message(b'R', &[&kind.to_be_bytes(), data.as_bytes()].concat())
}

/// Returns the messages that end a login, with the process id 7.
fn welcome() -> Vec<u8> {
    let key = format!("\0\0\0\x07{CANCEL_KEY}");
    [
        authentication(OK, ""),
        message(b'K', key.as_bytes()),
        message(b'Z', b"I"),
    ]
    .concat()
}

fn read_untagged(client: &mut Client) -> io::Result<Vec<u8>> {
    let length = client.receive(4)?.try_into().expect("four bytes");
    client.receive(u32::from_be_bytes(length) as usize - 4)
}

fn read_message(client: &mut Client) -> io::Result<String> {
    client.receive(1)?;
    Ok(String::from_utf8_lossy(&read_untagged(client)?).into_owned())
}

/// Reads the start-up message, and answers a request for TLS before it.
fn start_up(client: &mut Client, tls: Option<&TlsServer>) -> io::Result<()> {
    while read_untagged(client)? == SSL_REQUEST {
        match tls {
            Some(tls) => {
                client.send(b"S")?;
                client.start_tls(tls);
            }
            None => client.send(b"N")?,
        }
    }
    Ok(())
}

fn postgres(tls: Option<TlsServer>, method: impl Script) -> impl Script {
    move |client: &mut Client| {
        start_up(client, tls.as_ref())?;
        method(client)?;
        client.send(&welcome())
    }
}

fn trust(_: &mut Client) -> io::Result<()> {
    Ok(())
}

fn cleartext(client: &mut Client) -> io::Result<()> {
    client.send(&authentication(CLEARTEXT, ""))?;
    read_message(client).map(drop)
}

fn md5(client: &mut Client) -> io::Result<()> {
    client.send(&authentication(MD5, "salt"))?;
    read_message(client).map(drop)
}

fn scram(client: &mut Client) -> io::Result<()> {
    scram_with(client, WITHOUT_BINDING, PASSWORD)
}

fn scram_plus(client: &mut Client) -> io::Result<()> {
    scram_with(client, WITH_BINDING, PASSWORD)
}

/// Plays SCRAM (RFC 5802, 3) as a server that has this password, and accepts any proof.
fn scram_with(client: &mut Client, mechanisms: &str, password: &str) -> io::Result<()> {
    let transcript = scram_until_signature(client, mechanisms)?;

    // With one iteration, PBKDF2 is one HMAC.
    let salted = sign(password.as_bytes(), "salt\0\0\0\x01");
    let signature = sign(&sign(&salted, "Server Key"), &transcript);
    client.send(&authentication(
        SASL_FINAL,
        &format!("v={}", BASE64.encode(signature)),
    ))
}

/// Returns the text that the server has to sign.
fn scram_until_signature(client: &mut Client, mechanisms: &str) -> io::Result<String> {
    client.send(&authentication(SASL, mechanisms))?;
    let first = read_message(client)?;
    let (_, nonce) = first.split_once(",r=").ok_or(io::ErrorKind::InvalidData)?;

    let challenge = format!("r={nonce}server,s={},i=1", BASE64.encode("salt"));
    client.send(&authentication(SASL_CONTINUE, &challenge))?;
    let last = read_message(client)?;
    let (before_proof, _) = last.split_once(",p=").ok_or(io::ErrorKind::InvalidData)?;

    Ok(format!("n=,r={nonce},{challenge},{before_proof}"))
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
}

fn database(files: &ClientFiles, parameters: &str) -> Database {
    Database::new(&files.fields("postgres", parameters)).expect("settings")
}

fn try_login(parameters: &str, script: impl Script) -> (Result<(), String>, Received) {
    try_login_with(
        &ClientFiles::empty(),
        parameters,
        ScriptedServer::on_port(script),
    )
}

fn try_login_with(
    files: &ClientFiles,
    parameters: &str,
    server: ScriptedServer,
) -> (Result<(), String>, Received) {
    let database = database(files, parameters);
    let outcome = connect(&database, &server.dial(&database.server))
        .map(drop)
        .map_err(|failure| failure.error.to_string());
    (outcome, server.finish())
}

#[test]
fn a_server_without_tls_learns_nothing_if_tls_is_required() {
    let files = ClientFiles::trusting(&Subject::authority("root"));
    let refused = Err("offers no TLS, but sslmode requires it");

    for (parameters, expected) in [
        ("sslmode=prefer", Ok(())),
        ("sslmode=require", refused),
        ("sslmode=verify-full", refused),
        ("sslmode=verify-ca&sslrootcert=$DIR/ca.pem", refused),
        ("sslrootcert=$DIR/ca.pem", refused),
        ("ssl-fp=00", refused),
    ] {
        let server = ScriptedServer::on_port(postgres(None, cleartext));
        let (outcome, received) = try_login_with(&files, parameters, server);

        assert_outcome(outcome, expected, parameters);
        assert_eq!(received.contains("jobs"), expected.is_ok(), "{received:?}");
    }
}

#[test]
fn a_login_is_repeated_in_plain_text_only_if_tls_is_optional_and_may_be_the_obstacle() {
    const BY_HBA_CONF: &str = "28000";
    const WRONG_PASSWORD: &str = "28P01";

    for (parameters, code, expected, connections) in [
        ("sslmode=prefer", BY_HBA_CONF, Ok(()), 2),
        ("sslmode=prefer", WRONG_PASSWORD, Err("not you"), 1),
        ("sslmode=require", BY_HBA_CONF, Err("not you"), 1),
        (
            "sslmode=prefer&channel_binding=require",
            BY_HBA_CONF,
            Err("not you"),
            1,
        ),
    ] {
        let refuse_over_tls = move |client: &mut Client| {
            if client.is_encrypted() {
                client.send(&message(
                    b'E',
                    format!("VFATAL\0C{code}\0Mnot you\0\0").as_bytes(),
                ))?;
            }
            Ok(())
        };
        let (outcome, received) = try_login(
            parameters,
            postgres(Some(TlsServer::self_signed()), refuse_over_tls),
        );

        assert_outcome(outcome, expected, (parameters, code));
        assert_eq!(received.connections, connections, "{parameters}, {code}");
    }
}

#[test]
fn each_sslmode_verifies_what_it_promises() {
    let root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);
    let genuine = Subject::server().certified_by(&root);
    let for_other_host = Subject::named("other", &["other.a.test"]).certified_by(&root);

    let wrong_name = Err("not for db.a.test");
    for (parameters, if_self_signed, if_other_host) in [
        ("sslmode=require", Ok(()), Ok(())),
        (
            "sslrootcert=$DIR/ca.pem&sslmode=require",
            UNKNOWN_AUTHORITY,
            Ok(()),
        ),
        (
            "sslrootcert=$DIR/ca.pem&sslmode=verify-ca",
            UNKNOWN_AUTHORITY,
            Ok(()),
        ),
        (
            "sslrootcert=$DIR/ca.pem&sslmode=verify-full",
            UNKNOWN_AUTHORITY,
            wrong_name,
        ),
        (
            "sslrootcert=$DIR/ca.pem&ssl=true",
            UNKNOWN_AUTHORITY,
            wrong_name,
        ),
        ("sslrootcert=$DIR/ca.pem", UNKNOWN_AUTHORITY, wrong_name),
    ] {
        for (tls, expected) in [
            (genuine.clone(), Ok(())),
            // Channel binding relies on this in every mode.
            (genuine.with_another_key(), UNKNOWN_AUTHORITY),
            (TlsServer::self_signed(), if_self_signed),
            (for_other_host.clone(), if_other_host),
        ] {
            let server = ScriptedServer::on_port(postgres(Some(tls), cleartext));
            let (outcome, received) = try_login_with(&files, parameters, server);

            assert_outcome(outcome, expected, parameters);
            assert_eq!(
                received.contains(PASSWORD),
                expected.is_ok(),
                "{received:?}"
            );
        }
    }
}

#[test]
fn messages_in_plain_text_do_not_count_once_tls_is_agreed() {
    for (injected, expected) in [
        (Vec::new(), Ok(())),
        (welcome(), Err("its response is not TLS")),
    ] {
        let (outcome, _) = try_login("sslmode=require", move |client: &mut Client| {
            read_untagged(client)?;
            client.send(&[b"S", &injected[..]].concat())?;
            client.start_tls(&TlsServer::self_signed());
            read_untagged(client)?;
            client.send(&welcome())
        });
        assert_outcome(outcome, expected, "before the handshake");
    }
}

#[test]
fn another_host_gets_a_cleartext_password_only_if_tls_is_verified_or_required() {
    let refused = Err("asks for the password in plain text without TLS");
    let unverified = Err("its certificate has not been verified");
    for (parameters, tls, expected) in [
        ("", Some(TlsServer::self_signed()), unverified),
        ("sslmode=allow", Some(TlsServer::self_signed()), unverified),
        ("sslmode=prefer", Some(TlsServer::self_signed()), unverified),
        ("sslmode=require", Some(TlsServer::self_signed()), Ok(())),
        ("sslmode=prefer", None, refused),
        ("sslmode=disable", Some(TlsServer::self_signed()), refused),
    ] {
        let database = database(&ClientFiles::empty(), parameters);
        let server = ScriptedServer::on_port(postgres(tls, cleartext));
        let (stream, dial) = server.connect_as_if_remote(&database.server);
        let wants_tls = database.server.wants_tls(&dial.peer);

        let outcome = log_in(
            &mut Connection::new(stream, &dial),
            &database,
            &dial,
            wants_tls,
        )
        .map_err(|fault| fault.login_failure(&database.server).error.to_string());

        assert_outcome(outcome, expected, parameters);
        assert_eq!(
            server.finish().contains(PASSWORD),
            expected.is_ok(),
            "{parameters}"
        );
    }
}

#[test]
fn a_server_must_end_scram_with_the_signature_of_the_password() {
    let with_other_password: Method = |client| scram_with(client, WITHOUT_BINDING, "guess");
    let with_empty_signature: Method = |client| {
        scram_until_signature(client, WITHOUT_BINDING)?;
        client.send(&authentication(SASL_FINAL, "v="))
    };
    let without_signature: Method =
        |client| scram_until_signature(client, WITHOUT_BINDING).map(drop);
    let without_challenge: Method = |client| client.send(&authentication(SASL, WITHOUT_BINDING));

    for (case, method, expected) in [
        ("genuine", scram as Method, Ok(())),
        ("another password", with_other_password, UNPROVEN),
        ("empty signature", with_empty_signature, UNPROVEN),
        ("no signature", without_signature, UNPROVEN),
        ("no challenge", without_challenge, UNPROVEN),
    ] {
        let (outcome, received) = try_login("", postgres(None, method));
        assert_outcome(outcome, expected, case);
        assert!(!received.contains(PASSWORD), "{case}");
    }
}

/// Otherwise an impostor could repeat a signature that it has overheard.
#[test]
fn each_scram_login_has_another_nonce() {
    let (_, first) = try_login("", postgres(None, scram));
    let (_, second) = try_login("", postgres(None, scram));
    assert_ne!(first.plain, second.plain);
}

#[test]
fn an_unknown_mechanism_or_a_second_request_for_the_password_is_refused() {
    let unknown: Method = |client| scram_with(client, "OAUTHBEARER\0\0", PASSWORD);
    let asking_twice: Method = |client| {
        md5(client)?;
        client.send(&[authentication(CLEARTEXT, ""), message(b'Z', b"I")].concat())
    };

    for (method, reason) in [
        (unknown, "a login method that dblock does not support"),
        (asking_twice, "does not speak the PostgreSQL protocol"),
    ] {
        let (outcome, received) = try_login("", postgres(None, method));
        assert_outcome(outcome, Err(reason), &received);
        assert!(!received.contains(PASSWORD), "{received:?}");
    }
}

#[test]
fn the_proof_covers_the_certificate_or_says_that_the_server_did_not_offer_that() {
    let tls = TlsServer::self_signed();
    let bound = [b"p=tls-server-end-point,,", &tls.certificate_hash()[..]].concat();

    for (parameters, method, binding) in [
        ("", scram_plus as Method, &bound[..]),
        ("", scram, b"y,,"),
        ("channel_binding=disable", scram_plus, b"n,,"),
    ] {
        let (outcome, received) = try_login(parameters, postgres(Some(tls.clone()), method));
        assert_outcome(outcome, Ok(()), parameters);
        let attribute = format!("c={},", BASE64.encode(binding));
        assert!(received.encrypted.contains(&attribute), "{received:?}");
    }
}

#[test]
fn required_channel_binding_rules_out_every_other_login() {
    let tls = TlsServer::self_signed();
    let unbound = Err("does not offer channel binding");

    for (case, tls, method, expected) in [
        ("bound", Some(&tls), scram_plus as Method, Ok(())),
        ("no TLS", None, scram_plus, unbound),
        ("scram", Some(&tls), scram, unbound),
        ("md5", Some(&tls), md5, unbound),
        ("password", Some(&tls), cleartext, unbound),
        ("none", Some(&tls), trust, unbound),
    ] {
        let (outcome, received) =
            try_login("channel_binding=require", postgres(tls.cloned(), method));
        assert_outcome(outcome, expected, case);
        assert!(!received.contains(PASSWORD), "{case}");
    }
}

#[test]
fn require_auth_admits_or_forbids_the_methods_that_it_lists() {
    let methods = [
        ("scram-sha-256", scram as Method),
        ("md5", md5),
        ("password", cleartext),
        ("none", trust),
    ];
    let forbidden = Err("which require_auth forbids");

    for (name, method) in methods {
        for (list, expected) in [
            (format!("gss,{name}"), Ok(())),
            ("gss".to_owned(), forbidden),
            ("!gss".to_owned(), Ok(())),
            (format!("!gss,!{name}"), forbidden),
        ] {
            let (outcome, received) =
                try_login(&format!("require_auth={list}"), postgres(None, method));
            assert_outcome(outcome, expected, (name, list));
            assert!(expected.is_ok() || !received.contains(PASSWORD), "{name}");
        }
    }
}

#[test]
fn a_socket_must_belong_to_the_user_in_requirepeer() {
    let mut cases = vec![(
        "somebody-else".to_owned(),
        Err("the user named in requirepeer"),
    )];
    // In a container, the user may have no name.
    if let Ok(Some(own)) = User::from_uid(geteuid()) {
        cases.push((own.name, Ok(())));
    }

    for (user, expected) in cases {
        let files = ClientFiles::empty();
        let server = ScriptedServer::on_socket(&files.path("socket"), postgres(None, cleartext));
        let (outcome, received) = try_login_with(&files, &format!("requirepeer={user}"), server);

        assert_outcome(outcome, expected, user);
        assert_eq!(received.contains(PASSWORD), expected.is_ok());
    }
}

#[test]
fn a_server_that_cannot_keep_locks_is_refused() {
    for (name, value, expected) in [
        ("server_version", "13.0", Ok(())),
        ("server_version", "12.22", Err("too old")),
        ("server_version", "15.2-YB-2.25", Err("is YugabyteDB")),
        ("crdb_version", "24.1", Err("is CockroachDB")),
        ("server_encoding", "UTF8", Ok(())),
        ("server_encoding", "LATIN1", Err("every character")),
    ] {
        let (outcome, _) = try_login("", move |client: &mut Client| {
            start_up(client, None)?;
            client.send(&authentication(OK, ""))?;
            client.send(&message(b'S', format!("{name}\0{value}\0").as_bytes()))?;
            client.send(&message(b'Z', b"I"))
        });
        assert_outcome(outcome, expected, value);
    }
}

/// Answers `SELECT pg_backend_pid()` with the process id of [`welcome`].
fn report_process_id(client: &mut Client) -> io::Result<()> {
    client.send(&message(b'T', &[&b"\0\x01pid\0"[..], &[0; 18]].concat()))?;
    client.send(&message(b'D', b"\0\x01\0\0\0\x017"))?;
    client.send(&message(b'C', b"SELECT 1\0"))?;
    client.send(&message(b'Z', b"I"))
}

#[test]
fn the_cancel_key_of_an_encrypted_session_is_not_sent_in_plain_text() {
    // The connections before those with a cancel request.
    const SESSION: usize = 0;
    const CHECK_FOR_POOL: usize = 1;

    for tls_for_cancel in [Some(TlsServer::self_signed()), None] {
        let can_cancel = tls_for_cancel.is_some();
        let (report_statement, statements) = mpsc::channel();
        let server = ScriptedServer::on_port(move |client: &mut Client| {
            if client.number > CHECK_FOR_POOL {
                return start_up(client, tls_for_cancel.as_ref());
            }

            postgres(Some(TlsServer::self_signed()), trust)(client)?;
            read_message(client)?;
            if client.number == SESSION {
                // The statement runs until the test drops this sender.
                let (running, ended) = mpsc::channel::<()>();
                report_statement.send(running).ok();
                ended.recv_timeout(LIMIT).ok();
                return Ok(());
            }
            report_process_id(client)
        });

        let url = format!("postgres://jobs@{}/ops", server.address());
        let endpoint = crate::store::endpoint(&url, None).expect("a URL");
        let mut store = endpoint.open(Limits::for_command(LIMIT));
        let canceller = store.canceller().expect("a canceller");
        let call = spawn(move || drop(store.holders(None)));

        let statement = statements.recv_timeout(LIMIT).expect("a statement");
        canceller.cancel();
        drop(statement);
        call.join().expect("a thread");

        let received = server.finish();
        assert!(!received.plain.contains(CANCEL_KEY), "{received:?}");
        assert_eq!(received.encrypted.contains(CANCEL_KEY), can_cancel);
    }
}
