//! Logins at a scripted server: which servers are refused, and what they have learned by then.

use std::io;
use std::os::unix::fs::{lchown, symlink};

use mysql::consts::CapabilityFlags;
use nix::unistd::geteuid;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, digest};

use super::connect::connect;
use super::database::{Database, LocalPort};
use super::error::login_failure;
use super::protocol::{Connection, PacketStream};
use crate::store::Limits;
use crate::store::fixtures::certificates::{ClientFiles, Subject, TlsServer, hex};
use crate::store::fixtures::server::{Client, LIMIT, Received, Script, ScriptedServer};
use crate::store::fixtures::{Expected, PASSWORD, assert_outcome};
use crate::store::net::Dialer;
use crate::system::skip::skipped;

const CHALLENGE: &[u8] = b"abcdefghijklmnopqrst";

// The server's packets.
const OK: &[u8] = b"\0\0\0\x02\0\0\0";
const ACCESS_DENIED: &[u8] = b"\xff\x15\x04#28000Access denied";
const SHUTTING_DOWN: &[u8] = b"\xff\x1d\x04#08S01Server shutdown in progress";
const SWITCH_TO_CLEAR_TEXT: &[u8] = b"\xfemysql_clear_password\0";
const SWITCH_TO_SHA2: &[u8] = b"\xfecaching_sha2_password\0abcdefghijklmnopqrst\0";
/// With this, `caching_sha2_password` asks for the password itself.
const FULL_AUTHENTICATION: &[u8] = &[1, 4];
const COLUMN: &[u8] = b"\x03def\0\0\0\x01c\0\x0c\x2d\0\x09\0\0\0\xfd\0\0\0\0\0";
const EOF: &[u8] = b"\xfe\0\0\x02\0";

const UNKNOWN_AUTHORITY: Expected = Err("comes from an unknown authority");
const UNPROVEN: Expected = Err("did not prove that it knows the password");

const PUBLIC_KEY: &str = "-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAwyk+itBzyjGE7qxc4Two
8njiaBanPZz5SWD/tzynbNAO4uVIh3ZxBu6m6X70j7hDkhAZilx2wFvD7cuL9U2u
rvTYyvGuJ2BLibS8b7eN++ZDAg5t5d+K64qmp50Xc//8vZyMgZxbVC+bVP/AicaQ
zREPpnIp503mS7L9ynxvWCiYTG4BpQpLGCeuHM/r27hjgPBCXLXbG4rZClCwXlWF
7ta1tnr8L92LdnI7pk3g9Vlk9Iy8y6xVTrdUXYZqILMbJ8XB+VX15QSI5WFzCCGp
eTSylb0GbB8dRx3XWvdvR1ZTC6nOSYcSisAAy/0trA+oc/J064K2dksv8pXpL6V8
NwIDAQAB
-----END PUBLIC KEY-----";

#[derive(Clone)]
struct Mysql {
    version: &'static str,
    capabilities: CapabilityFlags,
    tls: Option<TlsServer>,
    /// One answer to each of the client's packets during the login.
    login: Vec<Vec<u8>>,
    /// The packets that answer the first statement.
    result: Vec<Vec<u8>>,
}

impl Mysql {
    fn new(tls: Option<&TlsServer>, login: &[&[u8]]) -> Self {
        let mut capabilities = CapabilityFlags::all();
        capabilities.set(CapabilityFlags::CLIENT_SSL, tls.is_some());
        Self {
            version: "11.4.0-MariaDB",
            capabilities,
            tls: tls.cloned(),
            login: login.iter().map(|packet| packet.to_vec()).collect(),
            result: Vec::new(),
        }
    }

    /// Returns a server that accepts any login, and has these rows of one column.
    fn with_rows(rows: &[&str]) -> Self {
        let mut result = vec![vec![1], COLUMN.to_vec(), EOF.to_vec()];
        for row in rows {
            result.push([&[row.len() as u8], row.as_bytes()].concat());
        }
        result.push(EOF.to_vec());
        Self {
            result,
            ..Self::new(None, &[OK])
        }
    }

    fn greeting(&self) -> Vec<u8> {
        let capabilities = self.capabilities.bits().to_le_bytes();
        let parts: [&[u8]; _] = [
            b"\x0a", // The protocol's version.
            self.version.as_bytes(),
            b"\0\x07\0\0\0", // The connection's id.
            &CHALLENGE[..8],
            b"\0",
            &capabilities[..2],
            b"\x2d\x02\0", // The collation and the status.
            &capabilities[2..],
            &[CHALLENGE.len() as u8 + 1],
            &[0; 10],
            &CHALLENGE[8..],
            b"\0mysql_native_password\0",
        ];
        parts.concat()
    }

    fn script(self) -> impl Script {
        move |client: &mut Client| self.play(client)
    }

    fn play(&self, client: &mut Client) -> io::Result<()> {
        write_packet(client, 0, &self.greeting())?;

        let (mut number, first) = read_packet(client)?;
        let bits = first.first_chunk().expect("the client's capabilities");
        let wanted = CapabilityFlags::from_bits_retain(u32::from_le_bytes(*bits));
        assert!(!wanted.contains(CapabilityFlags::CLIENT_LOCAL_FILES));
        if wanted.contains(CapabilityFlags::CLIENT_SSL) {
            client.start_tls(self.tls.as_ref().expect("TLS was offered"));
            (number, _) = read_packet(client)?;
        }

        for answer in &self.login {
            write_packet(client, number + 1, answer)?;
            (number, _) = read_packet(client)?;
        }
        for (number, packet) in (1..).zip(&self.result) {
            write_packet(client, number, packet)?;
        }
        Ok(())
    }
}

/// Returns a packet's sequence number and its payload.
fn read_packet(client: &mut Client) -> io::Result<(u8, Vec<u8>)> {
    let header = client.receive(4)?;
    let length = u32::from_le_bytes([header[0], header[1], header[2], 0]);
    Ok((header[3], client.receive(length as usize)?))
}

fn write_packet(client: &mut Client, number: u8, payload: &[u8]) -> io::Result<()> {
    client.send(&[&payload.len().to_le_bytes()[..3], &[number], payload].concat())
}

/// Returns the OK packet by which MariaDB vouches for its certificate.
fn ok_with_proof(password: &str, tls: &TlsServer) -> Vec<u8> {
    let stored = digest(&SHA1, digest(&SHA1, password.as_bytes()).as_ref());
    let proof = digest(
        &SHA256,
        &[stored.as_ref(), CHALLENGE, &tls.certificate_hash()].concat(),
    );
    let text = format!("\x01{}", hex(proof.as_ref()));
    [OK, &[text.len() as u8], text.as_bytes()].concat()
}

fn database(files: &ClientFiles, parameters: &str) -> Database {
    Database::new(&files.fields("mysql", parameters)).expect("settings")
}

fn database_at(url: &str) -> Database {
    Database::new(&ClientFiles::empty().address(url).fields).expect("settings")
}

/// Logs in as if the server were on another host.
fn try_login(database: &Database, mysql: Mysql) -> (Result<(), String>, Received) {
    let server = ScriptedServer::on_port(mysql.script());
    let (stream, dial) = server.connect_as_if_remote(&database.server);

    let outcome = PacketStream::read_greeting(stream, &dial)
        .and_then(|(packets, greeting)| Connection::log_in(packets, &greeting, database, &dial))
        .map(drop)
        .map_err(|error| {
            login_failure(&error, &database.server, false)
                .error
                .to_string()
        });
    (outcome, server.finish())
}

/// Connects to the address in the settings, as a store does.
fn try_connect(database: &Database) -> Result<Connection, String> {
    let mut dialer = Dialer::new(database.server.clone(), Limits::for_command(LIMIT));
    connect(database, &mut dialer).map_err(|error| error.to_string())
}

#[test]
fn a_server_without_tls_learns_nothing_if_tls_is_required() {
    let files = ClientFiles::trusting(&Subject::authority("root"));
    let refused = Err("offers no TLS, but ssl-mode requires it");

    for (parameters, expected) in [
        ("ssl-mode=preferred", Ok(())),
        ("ssl-mode=required", refused),
        ("ssl-mode=verify-password", refused),
        ("ssl-mode=verify-identity", refused),
        ("ssl-mode=verify-ca&ssl-ca=$DIR/ca.pem", refused),
        ("ssl-ca=$DIR/ca.pem", refused),
        ("ssl-fp=00", refused),
    ] {
        let server = ScriptedServer::on_port(Mysql::new(None, &[OK]).script());
        let address = files.address(&format!(
            "mysql://jobs@{}/ops?{parameters}",
            server.address()
        ));
        let database = Database::new(&address.fields).expect("settings");

        assert_outcome(try_connect(&database).map(drop), expected, parameters);
        assert_eq!(
            server.finish().plain.is_empty(),
            expected.is_err(),
            "{parameters}"
        );
    }
}

#[test]
fn a_socket_that_has_to_use_tls_must_match_the_fingerprint() {
    let tls = TlsServer::self_signed();
    for (pinned, expected) in [
        (&tls, Ok(())),
        (
            &TlsServer::self_signed(),
            Err("does not match the fingerprint"),
        ),
    ] {
        let files = ClientFiles::empty();
        let _server = ScriptedServer::on_socket(
            &files.path("socket"),
            Mysql::new(Some(&tls), &[OK]).script(),
        );
        let url = format!(
            "mysql://jobs@localhost/ops?socket={}&ssl-mode=required&ssl-fp={}",
            files.path("socket"),
            pinned.fingerprint()
        );

        assert_outcome(try_connect(&database_at(&url)).map(drop), expected, url);
    }
}

#[test]
fn only_a_verified_server_gets_the_password_in_clear_text() {
    let tls = TlsServer::self_signed();
    let files = ClientFiles::empty();
    files.write_certificates("ca.pem", &tls.certificates);
    let refused = Err("asks for the password in clear text");

    for (parameters, expected) in [
        ("ssl-ca=$DIR/ca.pem", Ok(())),
        (&format!("ssl-fp={}", tls.fingerprint()), Ok(())),
        (
            &format!("ssl-fp={}&ssl-mode=disabled", tls.fingerprint()),
            refused,
        ),
        ("ssl-mode=verify-password", refused),
        ("ssl-mode=required", refused),
        ("ssl-mode=preferred", refused),
    ] {
        let mysql = Mysql::new(Some(&tls), &[SWITCH_TO_CLEAR_TEXT, OK]);
        let (outcome, received) = try_login(&database(&files, parameters), mysql);

        assert_outcome(outcome, expected, parameters);
        assert_eq!(
            received.contains(PASSWORD),
            expected.is_ok(),
            "{parameters}"
        );
    }
}

#[test]
fn full_authentication_needs_tls_or_a_public_key_that_the_settings_trust() {
    let tls = TlsServer::self_signed();
    let files = ClientFiles::empty();
    files.write("key.pem", PUBLIC_KEY);

    let key = format!("\x01{PUBLIC_KEY}");
    let sending_key = &[SWITCH_TO_SHA2, FULL_AUTHENTICATION, key.as_bytes(), OK][..];
    let sending_no_key = &[SWITCH_TO_SHA2, FULL_AUTHENTICATION, OK][..];

    let refused = Err("asks for the password in plain text");
    for (parameters, tls, login, expected) in [
        ("", Some(&tls), sending_no_key, Ok(())),
        ("", None, sending_no_key, refused),
        (
            "server-public-key-path=$DIR/key.pem",
            None,
            sending_no_key,
            Ok(()),
        ),
        (
            "server-public-key-path=$DIR/key.pem&get-server-public-key=1",
            None,
            sending_no_key,
            Ok(()),
        ),
        ("get-server-public-key=1", None, sending_key, Ok(())),
        ("get-server-public-key=0", None, sending_key, refused),
        ("", None, sending_key, refused),
    ] {
        let (outcome, received) = try_login(&database(&files, parameters), Mysql::new(tls, login));
        assert_outcome(outcome, expected, parameters);
        assert!(!received.plain.contains(PASSWORD), "{parameters}");
    }
}

#[test]
fn a_self_signed_server_must_prove_that_it_knows_the_password() {
    let database = database(&ClientFiles::empty(), "ssl-mode=verify-password");
    let tls = TlsServer::self_signed();
    let genuine = ok_with_proof(PASSWORD, &tls);
    let guessed = ok_with_proof("guess", &tls);
    let relayed = ok_with_proof(PASSWORD, &TlsServer::self_signed());

    for (case, login, expected) in [
        ("genuine", &[&genuine[..]][..], Ok(())),
        ("another password", &[&guessed], UNPROVEN),
        ("another certificate", &[&relayed], UNPROVEN),
        ("no proof", &[OK], UNPROVEN),
        ("a plugin without a proof", &[SWITCH_TO_SHA2, OK], UNPROVEN),
        (
            "asks for the password",
            &[SWITCH_TO_SHA2, FULL_AUTHENTICATION, OK],
            UNPROVEN,
        ),
    ] {
        let (outcome, received) = try_login(&database, Mysql::new(Some(&tls), login));
        assert_outcome(outcome, expected, case);
        assert!(!received.contains(PASSWORD), "{case}");
    }
}

#[test]
fn a_proof_replaces_the_authority_only_with_verify_password_a_password_and_a_new_mariadb() {
    let files = ClientFiles::trusting(&Subject::authority("root"));
    let tls = TlsServer::self_signed();

    for (mode, password, version, expected) in [
        ("verify-password", PASSWORD, "11.4.0-MariaDB", Ok(())),
        (
            "verify-identity",
            PASSWORD,
            "11.4.0-MariaDB",
            UNKNOWN_AUTHORITY,
        ),
        (
            "verify-password&ssl-ca=$DIR/ca.pem",
            PASSWORD,
            "11.4.0-MariaDB",
            UNKNOWN_AUTHORITY,
        ),
        ("verify-password", "", "11.4.0-MariaDB", UNKNOWN_AUTHORITY),
        (
            "verify-password",
            PASSWORD,
            "11.3.0-MariaDB",
            UNKNOWN_AUTHORITY,
        ),
    ] {
        let url = format!("mysql://jobs:{password}@db.a.test/ops?ssl-mode={mode}");
        let database = Database::new(&files.address(&url).fields).expect("settings");
        let mut mysql = Mysql::new(Some(&tls), &[&ok_with_proof(password, &tls)]);
        mysql.version = version;

        let (outcome, _) = try_login(&database, mysql);
        assert_outcome(outcome, expected, (url, version));
    }
}

#[test]
fn the_weak_logins_from_before_mysql_4_1_are_refused() {
    let database = database(&ClientFiles::empty(), "");
    let mut of_old_protocol = Mysql::new(None, &[OK]);
    of_old_protocol
        .capabilities
        .remove(CapabilityFlags::CLIENT_PROTOCOL_41);

    let old_plugin = Err("'mysql_old_password', which dblock does not support");
    for (mysql, expected) in [
        (
            Mysql::new(None, &[b"\xfemysql_native_password\0", OK]),
            Ok(()),
        ),
        (
            Mysql::new(None, &[b"\xfemysql_old_password\0", OK]),
            old_plugin,
        ),
        (Mysql::new(None, &[b"\xfe", OK]), old_plugin),
        (
            of_old_protocol,
            Err("does not speak the classic MySQL protocol"),
        ),
    ] {
        let (outcome, received) = try_login(&database, mysql);
        assert_outcome(outcome, expected, received);
    }
}

#[test]
fn parsec_may_not_ask_for_a_million_rounds_of_hashing() {
    let database = database(&ClientFiles::empty(), "");
    for (doublings, expected) in [(0, Ok(())), (10, Err("sent an invalid response"))] {
        let parameters = [&[1, b'P', doublings][..], &[7; 18]].concat();
        let (outcome, _) = try_login(
            &database,
            Mysql::new(None, &[b"\xfeparsec\0", &parameters, OK]),
        );
        assert_outcome(outcome, expected, doublings);
    }
}

#[test]
fn a_server_that_asks_for_a_local_file_does_not_get_it() {
    let files = ClientFiles::empty();
    files.write("private", PASSWORD);
    let mut mysql = Mysql::new(None, &[OK]);
    mysql.result = vec![[&[0xfb], files.path("private").as_bytes()].concat()];
    let server = ScriptedServer::on_port(mysql.script());
    let database = database_at(&format!("mysql://jobs@{}/ops", server.address()));

    let error = try_connect(&database)
        .expect("a login")
        .query("SELECT 1")
        .err();

    assert!(
        matches!(
            error,
            Some(mysql::Error::DriverError(
                mysql::DriverError::UnexpectedPacket
            ))
        ),
        "{error:?}"
    );
    assert!(!server.finish().contains(PASSWORD));
}

#[test]
fn a_socket_replaces_a_port_only_after_a_refusal_by_the_same_server() {
    for (answer_on_port, rows_with_that_port, expected) in [
        (ACCESS_DENIED, &["1"][..], Ok(())),
        (ACCESS_DENIED, &[], Err("Access denied")),
        (SHUTTING_DOWN, &["1"], Err("shutdown in progress")),
    ] {
        let files = ClientFiles::empty();
        let socket = files.path("socket");
        let on_port = ScriptedServer::on_port(Mysql::new(None, &[answer_on_port]).script());
        let _on_socket =
            ScriptedServer::on_socket(&socket, Mysql::with_rows(rows_with_that_port).script());

        let mut database = database_at(&format!("mysql://jobs@{}/ops", on_port.address()));
        database.sockets = vec![socket];
        assert_outcome(
            try_connect(&database).map(drop),
            expected,
            rows_with_that_port,
        );
    }
}

#[test]
fn a_socket_or_a_link_of_another_user_does_not_replace_a_port() {
    let ordinary_user = geteuid().as_raw() + 1000;

    for name in ["socket", "link"] {
        let files = ClientFiles::empty();
        let socket = files.path("socket");
        let on_port = ScriptedServer::on_port(Mysql::new(None, &[ACCESS_DENIED]).script());
        let _on_socket = ScriptedServer::on_socket(&socket, Mysql::with_rows(&["1"]).script());
        symlink(&socket, files.path("link")).expect("a link");

        let mut database = database_at(&format!("mysql://jobs@{}/ops", on_port.address()));
        database.sockets = vec![files.path(name)];
        assert_outcome(try_connect(&database).map(drop), Ok(()), name);

        if lchown(files.path(name), Some(ordinary_user), None).is_ok() {
            assert_outcome(try_connect(&database).map(drop), Err("Access denied"), name);
        } else {
            skipped("only root can give a file away");
        }
    }
}

#[test]
fn a_port_replaces_a_socket_only_after_a_refusal_by_the_same_server() {
    for (answer_on_socket, reported_socket, expected) in [
        (ACCESS_DENIED, "socket", Ok(())),
        (ACCESS_DENIED, "other", Err("Access denied")),
        (SHUTTING_DOWN, "socket", Err("shutdown in progress")),
    ] {
        let files = ClientFiles::empty();
        let socket = files.path("socket");
        let _on_socket =
            ScriptedServer::on_socket(&socket, Mysql::new(None, &[answer_on_socket]).script());
        let on_port =
            ScriptedServer::on_port(Mysql::with_rows(&[&files.path(reported_socket)]).script());

        let mut database = database_at(&format!("mysql://jobs@localhost/ops?socket={socket}"));
        database.port = Some(LocalPort {
            number: on_port.address().port(),
            is_named: true,
        });
        assert_outcome(try_connect(&database).map(drop), expected, reported_socket);
    }
}

#[test]
fn a_port_replaces_a_missing_socket_only_if_the_settings_name_that_port() {
    let server = ScriptedServer::on_port(Mysql::new(None, &[OK]).script());
    let mut database = database_at("mysql://jobs@localhost/ops?socket=$DIR/missing");

    for (is_named, expected) in [(true, Ok(())), (false, Err("there is no such socket"))] {
        database.port = Some(LocalPort {
            number: server.address().port(),
            is_named,
        });
        assert_outcome(try_connect(&database).map(drop), expected, is_named);
    }
}
