//! Logins at a scripted Redis, etcd or ZooKeeper. These stores send the password in their first
//! message, so only TLS protects it.

use super::credentials::{Credentials, PasswordStatus, RefusedLogins};
use super::server_address::Peer;
use crate::store::fixtures::certificates::{ClientFiles, Subject, TlsServer};
use crate::store::fixtures::server::{Client, LIMIT, Received, ScriptedServer};
use crate::store::fixtures::{PASSWORD, assert_outcome};
use crate::store::{Address, Limits, Passwords, Secret};

const SCHEMES: [&str; 3] = ["redis", "etcd", "zookeeper"];
const NONSENSE: &[u8] = b"this is no protocol\r\n\r\n";

/// Returns a server that gives one answer. It also takes plain text if it has TLS, so that it would
/// get the password from a client that falls back.
fn answering(answer: &[u8], tls: Option<TlsServer>) -> ScriptedServer {
    let answer = answer.to_vec();
    ScriptedServer::on_port(move |client: &mut Client| {
        if let Some(tls) = &tls
            && client.begins_handshake()?
        {
            client.start_tls(tls);
        }
        client.receive(1)?;
        client.send(&answer)
    })
}

/// Makes a store's first call. No server here gets far enough for it to succeed.
fn first_call(
    files: &ClientFiles,
    scheme: &str,
    parameters: &str,
    server: ScriptedServer,
) -> (Result<(), String>, Received) {
    let url = format!(
        "{scheme}://jobs:{PASSWORD}@{}?{parameters}",
        server.address()
    );
    let endpoint = files.address(&url).endpoint().expect("settings");

    let outcome = endpoint
        .open(Limits::for_command(LIMIT))
        .holders(None)
        .map(drop)
        .map_err(|error| error.to_string());
    (outcome, server.finish())
}

#[track_caller]
fn assert_no_fall_back_to_plain_text(scheme: &str) {
    let files = ClientFiles::trusting(&Subject::authority("root"));
    let (_, received) = first_call(&files, scheme, "", answering(NONSENSE, None));
    assert!(received.plain.contains(PASSWORD), "{received:?}");

    for parameters in ["ssl-mode=required", "ssl-ca=$DIR/ca.pem", "ssl-fp=00"] {
        let (outcome, received) = first_call(&files, scheme, parameters, answering(NONSENSE, None));
        assert_outcome(outcome, Err("its response is not TLS"), parameters);
        assert!(!received.contains(PASSWORD), "{parameters}");
    }
}

#[test]
fn redis_does_not_fall_back_to_plain_text() {
    assert_no_fall_back_to_plain_text("redis");
}

#[test]
fn etcd_does_not_fall_back_to_plain_text() {
    assert_no_fall_back_to_plain_text("etcd");
}

#[test]
fn zookeeper_does_not_fall_back_to_plain_text() {
    assert_no_fall_back_to_plain_text("zookeeper");
}

#[test]
fn only_a_verified_server_gets_the_password() {
    let root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);
    let for_other_host = Subject::named("other", &["127.0.0.2"]);

    for scheme in SCHEMES.into_iter().chain(["rediss", "etcds"]) {
        let call = |tls| {
            first_call(
                &files,
                scheme,
                "ssl-ca=$DIR/ca.pem",
                answering(NONSENSE, Some(tls)),
            )
        };
        let (_, received) = call(Subject::server().certified_by(&root));
        assert!(received.encrypted.contains(PASSWORD), "{received:?}");

        for (tls, reason) in [
            (TlsServer::self_signed(), "comes from an unknown authority"),
            (for_other_host.certified_by(&root), "not for 127.0.0.1"),
        ] {
            let (outcome, received) = call(tls);
            assert_outcome(outcome, Err(reason), scheme);
            assert!(!received.contains(PASSWORD), "{scheme}");
        }
    }
}

#[test]
fn a_scheme_that_asks_for_tls_is_obeyed_or_refused() {
    for scheme in ["rediss", "valkeys", "etcds"] {
        let server = answering(NONSENSE, Some(TlsServer::self_signed()));
        let (outcome, _) = first_call(&ClientFiles::empty(), scheme, "", server);
        assert_outcome(outcome, Err("comes from an unknown authority"), scheme);
    }
    assert!(Address::read("redis+ssl://db.a.test", "the URL").is_err());
}

#[test]
fn a_refused_login_ends_the_call_and_its_message_has_no_password() {
    // This Redis answers INFO all the same, as it does if its default user needs no password.
    let of_redis = format!("-ERR '{PASSWORD}' is wrong\r\n$11\r\nrole:master\r\n");

    let body = format!(r#"{{"code": 3, "message": "authentication failed: {PASSWORD}"}}"#);
    let of_etcd = format!(
        "HTTP/1.1 400 Bad Request\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );

    // Length, version, timeout, the session's id in two halves, and an empty password.
    let session = [20, 0, 10_000, 0, 1, 0];
    // Length, the number of a login, the transaction's id in two halves, and AUTHFAILED.
    let refusal = [16, -4, 0, 0, -115];
    let of_zookeeper = Vec::from_iter(
        session
            .into_iter()
            .chain(refusal)
            .flat_map(i32::to_be_bytes),
    );

    for (scheme, answer) in [
        ("redis", of_redis.as_bytes()),
        ("etcd", of_etcd.as_bytes()),
        ("zookeeper", &of_zookeeper),
    ] {
        let (outcome, _) = first_call(&ClientFiles::empty(), scheme, "", answering(answer, None));
        assert_outcome(outcome, Err("cannot log in to"), scheme);
    }
}

/// Servers lock an account after a few failures, and a command may print a new token each time.
#[test]
fn after_three_refusals_even_a_new_password_has_to_wait() {
    let refusals = RefusedLogins::default();
    let peer = Peer::Socket("socket".into());
    let with = |password: &str| Credentials {
        user: None,
        password: Some(Secret::new(password.into())),
        per_host: Passwords::default(),
    };

    for password in ["first", "second", "third"] {
        assert_eq!(
            refusals.password_status(&with(password), &peer),
            PasswordStatus::Untried
        );
        refusals.note_refusal(&with(password), &peer, &"wrong".into());
    }
    assert_eq!(
        refusals.password_status(&with("fourth"), &peer),
        PasswordStatus::Resting("wrong".into())
    );
}
