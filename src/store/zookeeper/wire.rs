//! The packets of ZooKeeper's protocol, as far as locks need them. Pure.
//!
//! Numbers are big-endian. A text or a list begins with its length, and so does a packet.

/// The number of a packet that reports a watched event.
pub(super) const EVENT: i32 = -1;
const PING: i32 = -2;
const AUTH: i32 = -4;
const CLOSE: i32 = -11;

/// Codes of errors (`KeeperException.Code`).
pub(super) mod code {
    pub(in super::super) const CONNECTION_LOSS: i32 = -4;
    pub(in super::super) const TIMEOUT: i32 = -7;
    pub(in super::super) const BAD_ARGUMENTS: i32 = -8;
    pub(in super::super) const NO_NODE: i32 = -101;
    pub(in super::super) const NO_AUTH: i32 = -102;
    pub(in super::super) const BAD_VERSION: i32 = -103;
    pub(in super::super) const EPHEMERAL_PARENT: i32 = -108;
    pub(in super::super) const NODE_EXISTS: i32 = -110;
    pub(in super::super) const NOT_EMPTY: i32 = -111;
    pub(in super::super) const SESSION_EXPIRED: i32 = -112;
    pub(in super::super) const AUTH_FAILED: i32 = -115;
    pub(in super::super) const SESSION_MOVED: i32 = -118;
    pub(in super::super) const LOCAL_SESSION: i32 = -120;
    pub(in super::super) const LOGIN_REQUIRED: i32 = -124;
    pub(in super::super) const QUOTA: i32 = -125;
    pub(in super::super) const THROTTLED: i32 = -127;
    /// What comes after the part of a `multi` that has failed.
    pub(super) const NOT_TRIED: i32 = -2;
}

/// What a client asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Create {
        path: String,
        text: String,
        /// Whether the node goes with its session.
        ephemeral: bool,
    },
    Delete(String),
    Set {
        path: String,
        text: String,
        /// The version that the node must have.
        version: Option<i32>,
    },
    Get(String),
    /// The names of a node's children. A watch reports when a child comes or goes, and when
    /// the node itself is deleted.
    Children {
        path: String,
        watch: bool,
    },
    /// Brings a server up to date that follows another one.
    Sync(String),
    /// All of these changes, or none.
    Multi(Vec<Request>),
}

/// The answer to a request.
#[derive(Debug)]
pub(super) struct Reply {
    /// The number of the request.
    pub(super) number: i32,
    /// 0, or the code of an error.
    pub(super) code: i32,
    body: Vec<u8>,
}

/// What a server knows of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stat {
    /// The transactions that created and last changed it.
    pub(super) created: i64,
    pub(super) changed: i64,
    /// When these were, by the leader's time of day in milliseconds.
    pub(super) created_at: i64,
    pub(super) changed_at: i64,
    /// Number of changes.
    pub(super) version: i32,
    pub(super) children: i32,
}

/// The server's answer to a new connection.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Welcome {
    /// The session's length in milliseconds. 0 if the session has expired.
    pub(super) timeout: i32,
    pub(super) session: i64,
    pub(super) password: Vec<u8>,
}

/// A packet that is being written.
#[derive(Debug)]
struct Writer(Vec<u8>);

impl Writer {
    fn new() -> Self {
        Self(vec![0; 4])
    }

    fn int(mut self, number: i32) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn long(mut self, number: i64) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn flag(mut self, is_set: bool) -> Self {
        self.0.push(is_set.into());
        self
    }

    fn bytes(self, bytes: &[u8]) -> Self {
        let mut packet = self.int(i32::try_from(bytes.len()).unwrap_or(i32::MAX));
        packet.0.extend(bytes);
        packet
    }

    fn text(self, text: &str) -> Self {
        self.bytes(text.as_bytes())
    }

    /// Writes a request without its number.
    fn request(self, request: &Request, has_login: bool) -> Self {
        match request {
            Request::Create {
                path,
                text,
                ephemeral,
            } => {
                // All rights for whoever has logged in, or for everybody.
                let (scheme, id) = match has_login {
                    true => ("auth", ""),
                    false => ("world", "anyone"),
                };
                let node = self.text(path).text(text);
                let node = node.int(1).int(31).text(scheme).text(id);
                node.int((*ephemeral).into())
            }
            Request::Delete(path) => self.text(path).int(-1),
            Request::Set {
                path,
                text,
                version,
            } => self.text(path).text(text).int(version.unwrap_or(-1)),
            Request::Get(path) => self.text(path).flag(false),
            Request::Children { path, watch } => self.text(path).flag(*watch),
            Request::Sync(path) => self.text(path),
            Request::Multi(parts) => {
                let parts = parts.iter().fold(self, |packet, part| {
                    let head = packet.int(part.operation()).flag(false).int(-1);
                    head.request(part, has_login)
                });
                parts.int(-1).flag(true).int(-1)
            }
        }
    }

    fn finish(mut self) -> Vec<u8> {
        let length = u32::try_from(self.0.len() - 4).unwrap_or(u32::MAX);
        self.0[..4].copy_from_slice(&length.to_be_bytes());
        self.0
    }
}

impl Request {
    fn operation(&self) -> i32 {
        match self {
            Self::Create { .. } => 1,
            Self::Delete(_) => 2,
            Self::Get(_) => 4,
            Self::Set { .. } => 5,
            Self::Children { .. } => 8,
            Self::Sync(_) => 9,
            Self::Multi(_) => 14,
        }
    }

    /// Returns the packet of a request with this number.
    pub(super) fn packet(&self, number: i32, has_login: bool) -> Vec<u8> {
        let head = Writer::new().int(number).int(self.operation());
        head.request(self, has_login).finish()
    }
}

/// Returns the packet that opens a session, or takes up the one with this id and password.
pub(super) fn hello(timeout: i32, session: i64, password: &[u8]) -> Vec<u8> {
    let hello = Writer::new().int(0).long(0).int(timeout).long(session);
    let password = if password.is_empty() {
        &[0; 16]
    } else {
        password
    };
    // A server that may only be read cannot keep locks.
    hello.bytes(password).flag(false).finish()
}

/// Returns the packet that logs in.
pub(super) fn login(user: &str, password: &str) -> Vec<u8> {
    let login = Writer::new().int(AUTH).int(100).int(0).text("digest");
    login.text(&format!("{user}:{password}")).finish()
}

/// Returns the packet that keeps a session alive.
pub(super) fn ping() -> Vec<u8> {
    Writer::new().int(PING).int(11).finish()
}

/// Returns the packet that ends a session.
pub(super) fn close() -> Vec<u8> {
    Writer::new().int(0).int(CLOSE).finish()
}

/// Takes the first packet out of what was read, if it is complete. A length that makes no
/// sense is an error.
pub(super) fn take_packet(read: &mut Vec<u8>) -> Result<Option<Vec<u8>>, ()> {
    let Some(length) = read.first_chunk() else {
        return Ok(None);
    };
    let length = usize::try_from(i32::from_be_bytes(*length)).map_err(drop)?;
    if read.len() < 4 + length {
        return Ok(None);
    }
    let rest = read.split_off(4 + length);
    let packet = std::mem::replace(read, rest);
    Ok(Some(packet[4..].to_vec()))
}

/// What is left to read of a packet.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn int(&mut self) -> Option<i32> {
        self.take(4)?.try_into().ok().map(i32::from_be_bytes)
    }

    fn long(&mut self) -> Option<i64> {
        self.take(8)?.try_into().ok().map(i64::from_be_bytes)
    }

    /// Reads bytes. There may be none, which has the length -1.
    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.int()?;
        self.take(usize::try_from(length).unwrap_or(0))
    }

    fn text(&mut self) -> Option<String> {
        let text = String::from_utf8_lossy(self.bytes()?);
        Some(text.into_owned())
    }

    fn stat(&mut self) -> Option<Stat> {
        let [created, changed, created_at, changed_at] =
            [self.long()?, self.long()?, self.long()?, self.long()?];
        let version = self.int()?;
        // The versions of its children and rights, its owner, its length.
        self.take(4 + 4 + 8 + 4)?;
        let children = self.int()?;
        self.take(8)?;
        Some(Stat {
            created,
            changed,
            created_at,
            changed_at,
            version,
            children,
        })
    }
}

impl Welcome {
    pub(super) fn read(packet: &[u8]) -> Option<Self> {
        let mut packet = Reader(packet);
        packet.int()?;
        Some(Self {
            timeout: packet.int()?,
            session: packet.long()?,
            password: packet.bytes()?.to_vec(),
        })
    }
}

impl Reply {
    pub(super) fn read(packet: &[u8]) -> Option<Self> {
        let mut packet = Reader(packet);
        let number = packet.int()?;
        packet.long()?;
        Some(Self {
            number,
            code: packet.int()?,
            body: packet.0.to_vec(),
        })
    }

    /// Reads the answer to [`Request::Get`].
    pub(super) fn node(&self) -> Option<(String, Stat)> {
        let mut body = Reader(&self.body);
        Some((body.text()?, body.stat()?))
    }

    /// Reads the answer to [`Request::Set`].
    pub(super) fn stat(&self) -> Option<Stat> {
        Reader(&self.body).stat()
    }

    /// Reads the answer to [`Request::Children`].
    pub(super) fn names(&self) -> Option<Vec<String>> {
        let mut body = Reader(&self.body);
        let count = body.int()?;
        (0..count).map(|_| body.text()).collect()
    }

    /// Reads the answer to a [`Request::Multi`] that begins with [`Request::Set`]: what
    /// became of that node, or the code of the part that has failed.
    pub(super) fn multi(&self) -> Option<Result<Stat, i32>> {
        if self.code != 0 {
            return Some(Err(self.code));
        }
        let mut body = Reader(&self.body);
        loop {
            let (kind, is_end) = (body.int()?, body.take(1)? != [0]);
            body.int()?;
            match kind {
                5 => return body.stat().map(Ok),
                -1 if !is_end => match body.int()? {
                    0 | code::NOT_TRIED => {}
                    code => return Some(Err(code)),
                },
                _ => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_taken_when_they_are_complete() {
        let mut read = ping();
        assert_eq!(read, [0, 0, 0, 8, 255, 255, 255, 254, 0, 0, 0, 11]);
        read.extend([0, 0]);
        let packet = take_packet(&mut read).expect("a length");
        assert_eq!(packet.as_deref(), Some(&ping()[4..]));
        assert_eq!((take_packet(&mut read), read.len()), (Ok(None), 2));
        read.extend([0, 1, 7]);
        assert_eq!(take_packet(&mut read), Ok(Some(vec![7])));
        assert_eq!(take_packet(&mut vec![255; 4]), Err(()));
    }

    #[test]
    fn a_part_that_fails_gives_its_reason() {
        let part = |packet: Writer, code| packet.int(-1).flag(false).int(code).int(code);
        let head = Writer::new().int(7).long(9).int(0);
        let parts = part(part(part(head, 0), code::NO_NODE), code::NOT_TRIED);
        let packet = parts.int(-1).flag(true).int(-1).finish();
        let reply = Reply::read(&packet[4..]).expect("a reply");
        assert_eq!((reply.number, reply.code), (7, 0));
        assert_eq!(reply.multi(), Some(Err(code::NO_NODE)));
    }

    #[test]
    fn half_an_answer_is_none() {
        let packet = Writer::new()
            .int(7)
            .long(9)
            .int(0)
            .int(3)
            .text("a")
            .finish();
        let reply = Reply::read(&packet[4..]).expect("a reply");
        assert_eq!(reply.names(), None);
        assert_eq!((reply.stat(), reply.multi()), (None, None));
        assert!(Reply::read(&packet[4..12]).is_none());
    }
}
