//! A connection of the test's own, which shares no code with dblock's.

use std::io::{BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

use postgres_protocol::authentication::sasl::{ChannelBinding, ScramSha256};

use crate::support::server::Rows;
use crate::support::{PASSWORD, wait};

/// A session that lasts until it is dropped. Errors are `SQLSTATE: message`.
#[derive(Debug)]
pub(crate) struct Session {
    stream: BufReader<UnixStream>,
    pid: i32,
}

impl Session {
    pub(super) fn open(socket: &Path, parameters: &[(&str, &str)]) -> Result<Self, String> {
        let stream = UnixStream::connect(socket).map_err(|error| error.to_string())?;
        stream
            .set_read_timeout(Some(3 * wait::LIMIT))
            .expect("a socket takes a limit");
        let mut session = Self {
            stream: BufReader::new(stream),
            pid: 0,
        };
        let mut startup = "\0\x03\0\0client_encoding\0UTF8\0".to_owned();
        for (name, value) in parameters {
            startup.push_str(&format!("{name}\0{value}\0"));
        }
        session.write(b"", &[startup.as_bytes(), b"\0"]);
        let mut scram = ScramSha256::new(PASSWORD.as_bytes(), ChannelBinding::unsupported());
        loop {
            let (tag, body) = session.read()?;
            match (tag, body.as_slice()) {
                (b'R', [0, 0, 0, 10, ..]) => {
                    let first = scram.message();
                    session.write(b"p", &[b"SCRAM-SHA-256\0", &length(first.len()), first]);
                }
                (b'R', [0, 0, 0, 11, challenge @ ..]) => {
                    scram.update(challenge).expect("a challenge");
                    session.write(b"p", &[scram.message()]);
                }
                (b'K', key) => session.pid = number(key),
                (b'E', fields) => return Err(error(fields)),
                (b'Z', _) => return Ok(session),
                _ => {}
            }
        }
    }

    fn write(&mut self, tag: &[u8], parts: &[&[u8]]) {
        let body = parts.concat();
        let message = [tag, &length(body.len() + 4), &body].concat();
        // If the server has gone, the next read says why.
        self.stream.get_mut().write_all(&message).ok();
    }

    fn read(&mut self) -> Result<(u8, Vec<u8>), String> {
        let mut fill = |bytes: &mut [u8]| {
            self.stream
                .read_exact(bytes)
                .map_err(|error| error.to_string())
        };
        let mut head = [0; 5];
        fill(&mut head)?;
        let mut body = vec![0; usize::try_from(number(&head[1..]) - 4).expect("a length")];
        fill(&mut body)?;
        Ok((head[0], body))
    }

    /// Returns the pid of the backend.
    pub(crate) fn pid(&self) -> i32 {
        self.pid
    }

    /// Sends statements without waiting for their answer.
    pub(crate) fn send(&mut self, sql: &str) {
        self.write(b"Q", &[sql.as_bytes(), b"\0"]);
    }

    /// Returns the rows of all statements that were sent together.
    pub(crate) fn receive(&mut self) -> Result<Rows, String> {
        let (mut rows, mut failure) = (Rows::new(), None);
        loop {
            match self.read() {
                Ok((b'D', body)) => rows.push(values(&body[2..])),
                Ok((b'E', fields)) => failure = Some(error(&fields)),
                Ok((b'Z', _)) => return failure.map_or(Ok(rows), Err),
                Ok(_) => {}
                Err(broken) => return Err(failure.unwrap_or(broken)),
            }
        }
    }

    /// Executes statements that may fail.
    pub(crate) fn try_query(&mut self, sql: &str) -> Result<Rows, String> {
        self.send(sql);
        self.receive()
    }

    /// Executes statements.
    #[track_caller]
    pub(crate) fn query(&mut self, sql: &str) -> Rows {
        self.try_query(sql).expect(sql)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.write(b"X", &[]);
    }
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("a length").to_be_bytes()
}

fn number(bytes: &[u8]) -> i32 {
    i32::from_be_bytes(*bytes.first_chunk().expect("four bytes"))
}

fn values(mut row: &[u8]) -> Vec<String> {
    let mut values = Vec::new();
    while !row.is_empty() {
        let (value, rest) = match usize::try_from(number(row)) {
            Ok(length) => row[4..].split_at(length),
            Err(_) => (&b"NULL"[..], &row[4..]),
        };
        values.push(String::from_utf8_lossy(value).into_owned());
        row = rest;
    }
    values
}

fn error(fields: &[u8]) -> String {
    let fields = String::from_utf8_lossy(fields);
    let field = |tag| fields.split('\0').find_map(|field| field.strip_prefix(tag));
    ['C', 'M']
        .map(|tag| field(tag).unwrap_or_default())
        .join(": ")
}
