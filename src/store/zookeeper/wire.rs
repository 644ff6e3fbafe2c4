//! The packets of ZooKeeper's protocol, as far as locks need them. Pure.
//!
//! Numbers are big-endian. A text or a list begins with its length, and so does a packet.

/// The number of a packet that reports a watched event.
pub(super) const EVENT: i32 = -1;
const PING: i32 = -2;
const AUTH: i32 = -4;
const CLOSE: i32 = -11;

/// The longest packet, in bytes. The largest real one lists the names of all keys.
pub(super) const MAX_PACKET: usize = 64 << 20;

/// The error code of the parts of a `multi` after the one that has failed.
const NOT_TRIED: i32 = -2;

/// A request. Its first field is the path of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Op {
    /// With the node's text.
    Create(String, String, CreateMode),
    Delete(String),
    /// With the new text, and the version that the node must have.
    Set(String, String, Option<i32>),
    Get(String),
    /// Lists the names of a node's children.
    Children(String),
    /// Like `Children`, and sets a watch that fires when a child is created or deleted, or the node
    /// itself is deleted.
    Watch(String),
    /// Brings a follower up to date.
    Sync(String),
    /// All of these changes, or none.
    Multi(Vec<Op>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CreateMode {
    Persistent = 0,
    /// The node is deleted with its session.
    Ephemeral = 1,
}

/// The answer to a request.
#[derive(Debug)]
pub(super) struct OpResult {
    /// The number of the request.
    pub(super) number: i32,
    /// 0, or the code of an error.
    pub(super) code: i32,
    body: Vec<u8>,
}

/// The metadata of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeStat {
    /// The transactions that created and last changed it.
    pub(super) created: i64,
    pub(super) changed: i64,
    /// Their times, by the leader's time of day in milliseconds.
    pub(super) created_at: i64,
    pub(super) changed_at: i64,
    /// Number of changes.
    pub(super) version: i32,
    pub(super) children: i32,
}

/// The server's answer to a new connection.
pub(super) struct Welcome {
    /// The session's length in milliseconds. 0 if the session has expired.
    pub(super) timeout: i32,
    pub(super) session: i64,
    pub(super) password: Vec<u8>,
}

/// A packet that is being written.
#[derive(Default)]
struct Encoder(Vec<u8>);

impl Encoder {
    fn raw(mut self, bytes: &[u8]) -> Self {
        self.0.extend(bytes);
        self
    }

    fn int(self, number: i32) -> Self {
        self.raw(&number.to_be_bytes())
    }

    fn long(self, number: i64) -> Self {
        self.raw(&number.to_be_bytes())
    }

    fn flag(self, is_set: bool) -> Self {
        self.raw(&[is_set.into()])
    }

    fn text(self, bytes: impl AsRef<[u8]>) -> Self {
        let bytes = bytes.as_ref();
        let length = i32::try_from(bytes.len()).unwrap_or(i32::MAX);
        self.int(length).raw(bytes)
    }

    /// Writes a request without its number.
    fn request(self, request: &Op, has_login: bool) -> Self {
        match request {
            Op::Create(path, text, mode) => {
                // All permissions, for the authenticated user or else for everybody.
                let (scheme, id) = if has_login {
                    ("auth", "")
                } else {
                    ("world", "anyone")
                };
                self.text(path)
                    .text(text)
                    .int(1)
                    .int(31)
                    .text(scheme)
                    .text(id)
                    .int(*mode as i32)
            }
            Op::Delete(path) => self.text(path).int(-1),
            Op::Set(path, text, version) => self.text(path).text(text).int(version.unwrap_or(-1)),
            Op::Get(path) | Op::Children(path) => self.text(path).flag(false),
            Op::Watch(path) => self.text(path).flag(true),
            Op::Sync(path) => self.text(path),
            Op::Multi(parts) => {
                let mut packet = self;
                for part in parts {
                    let head = packet.int(part.opcode()).flag(false).int(-1);
                    packet = head.request(part, has_login);
                }
                // A head with the flag set ends the list.
                packet.int(-1).flag(true).int(-1)
            }
        }
    }

    fn finish(self) -> Vec<u8> {
        Self::default().text(self.0).0
    }
}

impl Op {
    fn opcode(&self) -> i32 {
        match self {
            Self::Create(..) => 1,
            Self::Delete(_) => 2,
            Self::Get(_) => 4,
            Self::Set(..) => 5,
            Self::Children(_) | Self::Watch(_) => 8,
            Self::Sync(_) => 9,
            Self::Multi(_) => 14,
        }
    }

    /// Returns the packet of a request with this number.
    pub(super) fn packet(&self, number: i32, has_login: bool) -> Vec<u8> {
        Encoder::default()
            .int(number)
            .int(self.opcode())
            .request(self, has_login)
            .finish()
    }
}

/// Returns the packet that opens a session, or resumes a known one.
pub(super) fn hello_packet(timeout: i32, known: Option<&Welcome>) -> Vec<u8> {
    let (session, password) = match known {
        Some(known) => (known.session, known.password.as_slice()),
        None => (0, [0; 16].as_slice()),
    };

    // A read-only server cannot keep locks.
    let accepts_read_only = false;
    Encoder::default()
        .int(0)
        .long(0)
        .int(timeout)
        .long(session)
        .text(password)
        .flag(accepts_read_only)
        .finish()
}

/// Returns the packet that logs in.
pub(super) fn login_packet(user: &str, password: &str) -> Vec<u8> {
    Encoder::default()
        .int(AUTH)
        .int(100)
        .int(0)
        .text("digest")
        .text(format!("{user}:{password}"))
        .finish()
}

/// Returns the packet that keeps a session alive.
pub(super) fn ping_packet() -> Vec<u8> {
    Encoder::default().int(PING).int(11).finish()
}

/// Returns the packet that ends a session.
pub(super) fn close_packet() -> Vec<u8> {
    Encoder::default().int(0).int(CLOSE).finish()
}

/// Takes the first packet out of what was read, if it is complete. A negative length is
/// an error.
pub(super) fn take_packet(read: &mut Vec<u8>) -> Result<Option<Vec<u8>>, ()> {
    let Some(prefix) = read.first_chunk() else {
        return Ok(None);
    };
    let length = usize::try_from(i32::from_be_bytes(*prefix)).map_err(drop)?;
    if read.len() < 4 + length {
        return Ok(None);
    }

    let packet = read.drain(..4 + length).skip(4).collect();
    Ok(Some(packet))
}

/// Returns whether the first packet that was read announces more than [`MAX_PACKET`] bytes.
pub(super) fn is_too_long(read: &[u8]) -> bool {
    Decoder(read)
        .length()
        .is_some_and(|length| length > MAX_PACKET)
}

/// The unread part of a packet.
struct Decoder<'a>(&'a [u8]);

impl<'a> Decoder<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn int(&mut self) -> Option<i32> {
        self.take(4)?.try_into().ok().map(i32::from_be_bytes)
    }

    fn length(&mut self) -> Option<usize> {
        self.int()?.try_into().ok()
    }

    fn long(&mut self) -> Option<i64> {
        self.take(8)?.try_into().ok().map(i64::from_be_bytes)
    }

    /// Reads a length-prefixed buffer. The length -1 means null, which is read as empty.
    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.int()?;
        self.take(usize::try_from(length).unwrap_or(0))
    }

    fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.bytes()?).into_owned())
    }

    fn stat(&mut self) -> Option<NodeStat> {
        let mut stat = Self(self.take(68)?);
        Some(NodeStat {
            created: stat.long()?,
            changed: stat.long()?,
            created_at: stat.long()?,
            changed_at: stat.long()?,
            version: stat.int()?,
            children: {
                // Skip `cversion`, `aversion`, `ephemeralOwner` and `dataLength`.
                stat.take(4 + 4 + 8 + 4)?;
                stat.int()?
            },
        })
    }
}

impl Welcome {
    pub(super) fn read(packet: &[u8]) -> Option<Self> {
        let mut packet = Decoder(packet);
        packet.int()?;
        Some(Self {
            timeout: packet.int()?,
            session: packet.long()?,
            password: packet.bytes()?.to_vec(),
        })
    }
}

impl OpResult {
    pub(super) fn read(packet: &[u8]) -> Option<Self> {
        let mut packet = Decoder(packet);
        let number = packet.int()?;
        packet.long()?;
        Some(Self {
            number,
            code: packet.int()?,
            body: packet.0.to_vec(),
        })
    }

    /// Reads the answer to [`Op::Get`].
    pub(super) fn node(&self) -> Option<(String, NodeStat)> {
        let mut body = Decoder(&self.body);
        Some((body.text()?, body.stat()?))
    }

    /// Reads the answer to [`Op::Set`].
    pub(super) fn stat(&self) -> Option<NodeStat> {
        Decoder(&self.body).stat()
    }

    /// Returns how many elements the answer to a request will have once it is parsed.
    pub(super) fn element_count(&self, request: &Op) -> usize {
        match request {
            Op::Children(_) | Op::Watch(_) => Decoder(&self.body).length().unwrap_or(0),
            _ => 0,
        }
    }

    /// Reads the answer to [`Op::Children`].
    pub(super) fn names(&self) -> Option<Vec<String>> {
        let mut body = Decoder(&self.body);
        let count = body.int()?;
        (0..count).map(|_| body.text()).collect()
    }

    /// Reads the answer to a [`Op::Multi`] that begins with [`Op::Set`]: what
    /// became of that node, or the code of the part that has failed.
    pub(super) fn multi_outcome(&self) -> Option<Result<NodeStat, i32>> {
        if self.code != 0 {
            return Some(Err(self.code));
        }

        let mut body = Decoder(&self.body);
        loop {
            let kind = body.int()?;
            let is_end = body.take(1)? != [0];
            body.int()?;

            match kind {
                5 => return body.stat().map(Ok),
                -1 if !is_end => match body.int()? {
                    0 | NOT_TRIED => {}
                    code => return Some(Err(code)),
                },
                _ => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::error::NO_NODE;
    use super::*;

    #[test]
    fn the_names_of_children_are_counted_before_they_are_parsed() {
        let packet = Encoder::default().int(1).long(0).int(0).int(2_000_000).0;
        let reply = OpResult::read(&packet).expect("a reply");
        assert_eq!(reply.element_count(&Op::Children("/".into())), 2_000_000);
        assert_eq!(reply.element_count(&Op::Get("/".into())), 0);
    }

    #[test]
    fn packets_are_taken_when_they_are_complete() {
        let mut read = ping_packet();
        assert_eq!(read, [0, 0, 0, 8, 255, 255, 255, 254, 0, 0, 0, 11]);
        read.extend([0, 0]);
        let packet = take_packet(&mut read).expect("a length");
        assert_eq!(packet.as_deref(), Some(&ping_packet()[4..]));
        assert_eq!((take_packet(&mut read), read.len()), (Ok(None), 2));
        read.extend([0, 1, 7]);
        assert_eq!(take_packet(&mut read), Ok(Some(vec![7])));
        assert_eq!(take_packet(&mut vec![255; 4]), Err(()));
    }

    #[test]
    fn a_part_that_fails_gives_its_reason() {
        let part = |packet: Encoder, code| packet.int(-1).flag(false).int(code).int(code);
        let head = Encoder::default().int(7).long(9).int(0);
        let parts = part(part(part(head, 0), NO_NODE), NOT_TRIED);
        let packet = parts.int(-1).flag(true).int(-1).finish();
        let reply = OpResult::read(&packet[4..]).expect("a reply");
        assert_eq!((reply.number, reply.code), (7, 0));
        assert_eq!(reply.multi_outcome(), Some(Err(NO_NODE)));
    }

    #[test]
    fn rejects_truncated_response() {
        let packet = Encoder::default()
            .int(7)
            .long(9)
            .int(0)
            .int(3)
            .text("a")
            .finish();
        let reply = OpResult::read(&packet[4..]).expect("a reply");
        assert_eq!(reply.names(), None);
        assert_eq!((reply.stat(), reply.multi_outcome()), (None, None));
        assert!(OpResult::read(&packet[4..12]).is_none());
    }

    /// The last byte is the field `readOnly`. Without it, a member that is cut off refuses the client.
    #[test]
    fn a_client_does_not_accept_a_read_only_server() {
        assert_eq!(hello_packet(10_000, None).last(), Some(&0));
    }
}
