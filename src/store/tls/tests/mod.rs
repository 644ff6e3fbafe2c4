//! Which servers are trusted. Each handshake is a real one, in memory, and a server that is refused
//! differs in one thing from one that is accepted.

mod chains;
mod modes;
mod names;
mod public_authorities;
mod revocation;

use std::io;

use rustls::{ClientConnection, Connection};

use super::{Tls, TlsFault, explain};
use crate::store::fixtures::Expected;
use crate::store::fixtures::certificates::{ClientFiles, HOST, Subject, TlsServer};

const WITH_CA: &str = "ssl-ca=$DIR/ca.pem";
const UNKNOWN_AUTHORITY: Expected = Err("comes from an unknown authority");

/// The client trusts the root, and the server sends the other two certificates.
struct Chain {
    root: Subject,
    intermediate: Subject,
    server: Subject,
}

impl Chain {
    fn valid() -> Self {
        Self {
            root: Subject::authority("root"),
            intermediate: Subject::authority("intermediate"),
            server: Subject::server(),
        }
    }

    fn tls_server(&self) -> TlsServer {
        self.server.presenting(&[
            self.server.signed_by(&self.intermediate),
            self.intermediate.signed_by(&self.root),
        ])
    }

    fn verify(&self) -> Result<(), String> {
        connect(
            &ClientFiles::trusting(&self.root),
            WITH_CA,
            &self.tls_server(),
        )
    }
}

fn settings(files: &ClientFiles, parameters: &str) -> Result<Tls, String> {
    Tls::new(&files.fields("mysql", parameters)).map_err(|error| error.to_string())
}

fn connect(files: &ClientFiles, parameters: &str, server: &TlsServer) -> Result<(), String> {
    let tls = settings(files, parameters)?;
    shake_hands(tls.client_connection(HOST, false), server)
}

/// Returns the message for the user if the handshake fails.
fn shake_hands(client: io::Result<ClientConnection>, server: &TlsServer) -> Result<(), String> {
    let mut client = Connection::from(client.expect("a client"));
    let mut server = Connection::from(server.connection());

    while client.is_handshaking() {
        assert!(client.wants_write(), "the handshake is stuck");
        // The client learns of the server's error from an alert.
        deliver(&mut client, &mut server).ok();
        if let Err(error) = deliver(&mut server, &mut client) {
            match explain(&io::Error::other(error)) {
                Some(TlsFault::Permanent(why)) => return Err(why.to_string()),
                other => panic!("not a permanent refusal: {other:?}"),
            }
        }
    }
    Ok(())
}

fn deliver(from: &mut Connection, to: &mut Connection) -> Result<(), rustls::Error> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).expect("room in memory");
    }

    let mut unread = &bytes[..];
    while !unread.is_empty() {
        to.read_tls(&mut unread).expect("room in the buffer");
        to.process_new_packets()?;
    }
    Ok(())
}
