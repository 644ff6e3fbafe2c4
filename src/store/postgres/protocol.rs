//! The messages on a connection: queries in text, their results, and notifications.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use fallible_iterator::FallibleIterator as _;
use postgres_protocol::message::backend::{DataRowBody, Header, Message};
use postgres_protocol::message::frontend;

use super::error::{Fault, ServerError, invalid_message};
use crate::problem::problem;
use crate::store::net::{Dial, Peer, Stream};
use crate::store::sql::{StatementResult, TextRow};
use crate::system::clock;

/// Longest message in bytes. Another protocol's text, parsed as a header, gives a far greater
/// length.
const MAX_MESSAGE_BYTES: usize = 8 << 20;
/// The time limit for I/O that should not block.
const NONBLOCKING_TIMEOUT: Duration = Duration::from_millis(100);
/// The OID of PostgreSQL's type `boolean`.
const BOOLEAN: u32 = 16;

/// Identifies a session to its server, for a cancel request.
#[derive(Clone, Debug)]
pub(super) struct SessionKey {
    pub(super) peer: Peer,
    pub(super) is_encrypted: bool,
    pub(super) process: i32,
    pub(super) secret: i32,
}

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) stream: Stream,
    pub(super) key: SessionKey,
    /// The time limit of an exchange.
    pub(super) call: Duration,
    /// Whether the server awaits a query, outside any transaction.
    pub(super) is_ready: bool,
    input: BytesMut,
    is_notified: bool,
}

impl Connection {
    pub(super) fn new(stream: Stream, dial: &Dial<'_>) -> Self {
        Self {
            stream,
            key: SessionKey {
                peer: dial.peer.clone(),
                is_encrypted: false,
                process: 0,
                secret: 0,
            },
            call: dial.call,
            is_ready: false,
            input: BytesMut::new(),
            is_notified: false,
        }
    }

    /// Switches to TLS if the server offers it.
    pub(super) fn ask_for_tls(&mut self, dial: &Dial<'_>) -> Result<(), Fault> {
        self.send_with_infallible_encoder(frontend::ssl_request)?;
        // Exactly one byte: more plain text must not be read as if it had come through TLS.
        let mut answer = [0];
        self.stream.read_exact(&mut answer)?;

        match &answer {
            b"S" => {
                let client = dial
                    .server
                    .tls
                    .client_connection(dial.peer.host_name(), false)?;
                self.stream.set_tls(client);
            }
            b"N" => {}
            b"E" => {
                let why = problem!("the server is not accepting connections", "see its log");
                return Err(Fault::Io(io::Error::other(why)));
            }
            _ => return Err(Fault::Invalid),
        }
        self.key.is_encrypted = self.stream.is_encrypted();
        Ok(())
    }

    pub(super) fn send(
        &mut self,
        encode: impl FnOnce(&mut BytesMut) -> io::Result<()>,
    ) -> Result<(), Fault> {
        let mut output = BytesMut::new();
        let why = || {
            problem!(
                "does not accept text that contains a NUL character",
                "remove that character"
            )
        };
        encode(&mut output).map_err(|_| Fault::Unsuitable(why()))?;

        self.is_ready = false;
        self.stream.write_all(&output)?;
        Ok(self.stream.flush()?)
    }

    fn send_with_infallible_encoder(
        &mut self,
        encode: impl FnOnce(&mut BytesMut),
    ) -> Result<(), Fault> {
        self.send(|output| {
            encode(output);
            Ok(())
        })
    }

    /// Returns the next message, unless it is an error.
    pub(super) fn receive(&mut self) -> Result<Message, Fault> {
        let message = loop {
            // Check the length first: the library would allocate as much as the header claims.
            let header = Header::parse(&self.input).map_err(invalid_message)?;
            if header.is_some_and(|header| header.len() as usize > MAX_MESSAGE_BYTES) {
                return Err(Fault::Invalid);
            }
            if let Some(message) = Message::parse(&mut self.input).map_err(invalid_message)? {
                break message;
            }

            let mut chunk = [0; 16 << 10];
            match self.stream.read(&mut chunk)? {
                0 => return Err(Fault::Io(ErrorKind::UnexpectedEof.into())),
                length => self.input.extend_from_slice(&chunk[..length]),
            }
        };

        match &message {
            Message::ErrorResponse(body) => {
                return Err(Fault::Sent(ServerError::read(body.fields())?));
            }
            Message::ReadyForQuery(body) => self.is_ready = body.status() == b'I',
            Message::NotificationResponse(_) => self.is_notified = true,
            _ => {}
        }
        Ok(message)
    }

    /// Sends statements, and reads their results up to the first error.
    pub(super) fn query(
        &mut self,
        text: &str,
        results: &mut Vec<StatementResult>,
    ) -> Result<(), Fault> {
        self.send(|output| frontend::query(text, output))?;
        let read = self.read_results(results);
        if matches!(&read, Err(Fault::Sent(error)) if !error.is_fatal) {
            // If this fails, the connection is not ready, and the first error still stands.
            self.read_results(&mut Vec::new()).ok();
        }
        read
    }

    fn read_results(&mut self, results: &mut Vec<StatementResult>) -> Result<(), Fault> {
        let mut names = Arc::default();
        let mut types = Vec::new();
        let mut rows = Vec::new();
        let mut warning = None;

        loop {
            match self.receive()? {
                Message::RowDescription(body) => {
                    let (column_names, column_types): (Vec<_>, _) = body
                        .fields()
                        .map(|field| Ok((field.name().to_owned(), field.type_oid())))
                        .unzip()
                        .map_err(invalid_message)?;
                    self.stream.allowance().add_elements(column_names.len())?;
                    names = column_names.into();
                    types = column_types;
                }
                Message::DataRow(body) => {
                    self.stream.allowance().add_row(types.len())?;
                    rows.push(TextRow {
                        names: Arc::clone(&names),
                        values: row_values(&body, &types).ok_or(Fault::Invalid)?,
                    });
                }
                Message::NoticeResponse(body) => {
                    let notice = ServerError::read(body.fields())?;
                    if warning.is_none() && notice.is_warning {
                        warning = Some(notice);
                    }
                }
                Message::CommandComplete(body) => {
                    let tag = body.tag().map_err(invalid_message)?;
                    if let ("COMMIT", Some(warning)) = (tag, warning.take()) {
                        return Err(Fault::Unconfirmed(warning));
                    }

                    self.stream.allowance().add_elements(1)?;
                    let count = tag.rsplit(' ').next().and_then(|count| count.parse().ok());
                    results.push(StatementResult {
                        affected: count.unwrap_or(0),
                        rows: mem::take(&mut rows),
                    });
                }
                Message::ReadyForQuery(_) => return Ok(()),
                Message::NotificationResponse(_)
                | Message::ParameterStatus(_)
                | Message::EmptyQueryResponse => {}
                _ => return Err(Fault::Invalid),
            }
        }
    }

    /// Waits for a notification, unless one has come since the last wait.
    pub(super) fn await_notification(&mut self) -> Result<(), Fault> {
        while !mem::take(&mut self.is_notified) {
            self.receive()?;
        }
        Ok(())
    }

    /// Reads what has arrived since the last exchange. A server that ends an idle session sends
    /// an error first, which would otherwise make the outcome of the next packet unknown.
    pub(super) fn is_alive(&mut self) -> bool {
        self.stream.set_deadline(clock::now() + NONBLOCKING_TIMEOUT);
        while self.stream.has_input() {
            if self.receive().is_err() {
                return false;
            }
        }
        true
    }

    /// Sends a cancel request in place of a login. The server closes the connection once it has
    /// forwarded the request to the session.
    pub(super) fn cancel(mut self, key: &SessionKey) {
        let sent = self.send_with_infallible_encoder(|output| {
            frontend::cancel_request(key.process, key.secret, output)
        });
        if sent.is_ok() {
            self.receive().ok();
        }
    }
}

fn row_values(row: &DataRowBody, types: &[u32]) -> Option<Vec<Option<String>>> {
    let ranges: Vec<_> = row.ranges().collect().ok()?;
    if ranges.len() != types.len() {
        return None;
    }

    let mut values = Vec::with_capacity(types.len());
    for (range, &type_oid) in ranges.into_iter().zip(types) {
        let bytes = range.and_then(|range| row.buffer().get(range));
        values.push(bytes.map(|bytes| value_as_text(bytes, type_oid)));
    }
    Some(values)
}

/// A boolean arrives as `t` or `f`, and becomes `1` or `0`.
fn value_as_text(bytes: &[u8], type_oid: u32) -> String {
    match type_oid {
        BOOLEAN => u8::from(bytes == b"t").to_string(),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

impl AsMut<Stream> for Connection {
    fn as_mut(&mut self) -> &mut Stream {
        &mut self.stream
    }
}

/// Sends Terminate, or the server would log a broken connection.
impl Drop for Connection {
    fn drop(&mut self) {
        if self.is_ready {
            self.stream.set_deadline(clock::now() + NONBLOCKING_TIMEOUT);
            self.send_with_infallible_encoder(frontend::terminate).ok();
        }
    }
}
