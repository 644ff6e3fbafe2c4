//! Misbehaving servers: impostors, very old versions, and those that fall silent or never stop
//! sending.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use crate::support::dblock::{Dblock, Output};
use crate::support::wire::{self, OFFERED, Packet, ServerError};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

const SHA2: &[u8] = b"caching_sha2_password\0";

/// Calls dblock with the URL of a fake server, which answers once.
fn answered_by(impostor: impl FnOnce(TcpStream) -> io::Result<()> + Send + 'static) -> Output {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("it has an address").port();
    let answering = thread::spawn(move || {
        let (client, _) = listener.accept()?;
        client.set_read_timeout(Some(wait::LIMIT))?;
        impostor(client)
    });
    // Distrust it like a server on another host.
    let url = format!("mysql://jobs@127.0.0.1:{port}/ops?get-server-public-key=0");
    let output = Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
        .args(["run", "--key", "k", "--connect-timeout", "1s", "--", "true"])
        .run();
    let answered = answering.join().expect("a thread");
    answered.expect("dblock does as it should");
    output
}

/// Fails if the client sends anything but a goodbye.
fn ends(client: &mut TcpStream) -> io::Result<()> {
    match Packet::read(client) {
        Ok(packet) if packet.payload != [wire::QUIT] => {
            Err(io::Error::other(format!("{packet:?}")))
        }
        _ => Ok(()),
    }
}

/// An impostor may deny having TLS, ask for the password, and send its own key to encrypt it.
#[test]
fn impostor_is_not_sent_the_password() {
    const PROTECTED: &[&str] = &["ssl-mode=required", "server-public-key-path"];
    const DEMANDS: [(&[&[u8]], &[&str]); 3] = [
        (&[&[1, 4]], PROTECTED),
        (&[&[1, 4], b"\x01-----BEGIN PUBLIC KEY-----\n"], PROTECTED),
        (
            &[b"\xfemysql_clear_password\0"],
            &["mysql_clear_password", "set ssl-ca"],
        ),
    ];
    for (demand, words) in DEMANDS {
        let output = answered_by(move |mut client| {
            wire::greeting_for(1, OFFERED, SHA2).write(&mut client)?;
            let next = Packet::read(&mut client)?.number + 1;
            for (number, payload) in (next..).zip(demand) {
                let payload = payload.to_vec();
                Packet { number, payload }.write(&mut client)?;
            }
            ends(&mut client)
        });
        output.code(78).one_line(words);
    }
}

/// Bytes that arrived before TLS must not be treated as protected.
#[test]
fn answers_in_plain_text_do_not_count_for_tls() {
    let output = answered_by(|mut client| {
        let greeting = wire::greeting_for(1, OFFERED | wire::SSL, SHA2);
        client.write_all(&[greeting.bytes(), Packet::ok(3).bytes()].concat())?;
        let request = Packet::read(&mut client)?;
        assert_eq!(request.payload.len(), 32, "no name goes out in plain text");
        ends(&mut client)
    });
    output.code(69).one_line(&["MySQL protocol"]);
}

#[test]
fn a_greeting_without_a_plugin_means_the_old_one() {
    const MISSING: ServerError = ServerError {
        code: 1146,
        state: "42S02",
        message: "no such table",
    };
    let output = answered_by(|mut client| {
        wire::greeting_for(1, OFFERED & !wire::PLUGIN_AUTH, b"").write(&mut client)?;
        let login = Packet::read(&mut client)?;
        assert_eq!(login.flags() & wire::PLUGIN_AUTH, 0);
        Packet::ok(2).write(&mut client)?;
        assert_eq!(Packet::read(&mut client)?.payload[0], wire::QUERY);
        Packet::error(1, &MISSING, true).write(&mut client)
    });
    output.code(78).one_line(&["no such table", "dblock init"]);
}

#[test]
fn vitess_is_refused_before_the_login() {
    for version in ["8.0.40-Vitess", "8.0.23-PlanetScale"] {
        let output = answered_by(move |mut client| {
            let mut greeting = wire::greeting(1);
            let end = greeting.payload.iter().position(|byte| *byte == 0);
            greeting
                .payload
                .splice(1..end.expect("a version"), version.bytes());
            greeting.write(&mut client)?;
            ends(&mut client)
        });
        output
            .code(78)
            .one_line(&["is Vitess", "use MySQL or MariaDB"]);
    }
}

#[test]
fn an_error_in_place_of_a_greeting_may_have_a_state() {
    const SHUT: ServerError = ServerError {
        code: 1130,
        state: "HY000",
        message: "Host is not allowed",
    };
    let output = answered_by(|mut client| Packet::error(0, &SHUT, true).write(&mut client));
    output.code(78).one_line(&[
        "refused the request: Host is not allowed (1130)",
        "create an account",
    ]);
}

#[test]
fn an_error_of_the_server_comes_with_advice() {
    for (code, status, advice) in [
        (1047, 69, "add all nodes"),
        (1709, 78, "ROW_FORMAT"),
        (1862, 78, "new password"),
        (12345, 69, "error log"),
    ] {
        let error = ServerError {
            code,
            state: "HY000",
            message: "two\nlines",
        };
        let output =
            answered_by(move |mut client| Packet::error(0, &error, true).write(&mut client));
        output.code(status).one_line(&["two lines", advice]);
    }
}

/// Sends this byte by byte, so that no single read times out, until the client has gone.
fn trickle(client: &mut TcpStream, bytes: impl IntoIterator<Item = u8>) -> io::Result<()> {
    client.set_read_timeout(Some(Duration::from_millis(50)))?;
    for byte in bytes {
        match client.read(&mut [0]) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            _ => return Ok(()),
        }
        if client.write_all(&[byte]).is_err() {
            return Ok(());
        }
    }
    Err(io::Error::other("the client was patient"))
}

#[test]
fn one_limit_holds_for_a_whole_login_and_for_a_whole_answer() {
    let greeting = || wire::greeting(1).bytes().into_iter().chain([0; 100]);
    let slow_greeting = answered_by(move |mut client| trickle(&mut client, greeting()));
    let slow_answer = answered_by(|mut client| {
        wire::greeting(1).write(&mut client)?;
        Packet::read(&mut client)?;
        Packet::ok(2).write(&mut client)?;
        Packet::read(&mut client)?;
        // A long text of one column.
        trickle(&mut client, [200, 0, 0, 1].into_iter().chain([1; 200]))
    });
    for output in [slow_greeting, slow_answer] {
        output
            .code(69)
            .one_line(&["no answer"])
            .took_at_most(Duration::from_secs(5));
    }
}

#[test]
fn a_port_of_another_service_is_named_as_such() {
    let greetings: [&'static [u8]; 2] = [
        // The X Protocol.
        b"\x05\0\0\0\x0b\x08\x05\x1a\0",
        b"SSH-2.0-OpenSSH_9.2p1 Debian-2+deb12u3\r\n",
    ];
    for greeting in greetings {
        let output = answered_by(move |mut client| client.write_all(greeting));
        output
            .code(69)
            .one_line(&["classic MySQL protocol", "3306"]);
    }
}
