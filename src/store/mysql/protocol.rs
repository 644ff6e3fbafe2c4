//! MySQL's client/server protocol: greeting, TLS, login, and packets of statements.
//!
//! The driver's library parses and builds the packets. This module drives the exchange, because the
//! driver's own connection decides on TLS before it has read the greeting, and has no time limit
//! for a whole login.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io, iter};

use bytes::BytesMut;
use mysql::consts::{CapabilityFlags, Command, StatusFlags};
use mysql::{Column, DriverError, MySqlError, Result, Row, Value};
use mysql_common::io::{ParseBuf, ReadMysqlExt as _};
use mysql_common::packets::{
    AuthPlugin, CommonOkPacket, ErrPacket, HandshakePacket, HandshakeResponse,
    OkPacketDeserializer, OldEofPacket, SslRequest,
};
use mysql_common::proto::codec::PacketCodec;
use mysql_common::proto::codec::error::PacketCodecError;
use mysql_common::proto::sync_framed::MySyncFramed;
use mysql_common::proto::{MySerialize, Text};
use mysql_common::row::RowDeserializer;
use nix::unistd::{User, geteuid};
use rustls::{CertificateError, ClientConnection};

use super::database::Database;
use super::error::CLEAR_TEXT;
use super::public_key::{self, ServerKey};
use super::server_proof;
use crate::store::net::{Allowance, Dial, Peer, Server, Stream};
use crate::store::sql::{StatementResult, TextRow};
use crate::store::tls::Certificate;
use crate::system::clock::{self, Tick};

/// Largest packet of an answer, in bytes.
const MAX_PACKET: u32 = 16 << 20;
/// The character set `utf8mb4` with its general collation.
const UTF8MB4: u8 = 45;
/// How long the end of a connection may take.
const QUIT_TIMEOUT: Duration = Duration::from_millis(100);

/// The client's capabilities. The server's are in its greeting.
const CAPABILITIES: CapabilityFlags = CapabilityFlags::CLIENT_PROTOCOL_41
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_LONG_PASSWORD)
    .union(CapabilityFlags::CLIENT_LONG_FLAG)
    .union(CapabilityFlags::CLIENT_TRANSACTIONS)
    .union(CapabilityFlags::CLIENT_MULTI_STATEMENTS)
    .union(CapabilityFlags::CLIENT_MULTI_RESULTS)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH)
    .union(CapabilityFlags::CLIENT_CONNECT_ATTRS)
    .union(CapabilityFlags::CLIENT_CONNECT_WITH_DB);

/// A stream of packets.
pub(super) struct PacketStream {
    framed: MySyncFramed<Stream>,
    /// The capabilities that both sides share.
    capabilities: CapabilityFlags,
    /// Whether TLS lets a self-signed certificate pass, for the login to verify.
    is_trial: bool,
}

impl PacketStream {
    /// Reads the greeting, and turns on TLS if the server has it and the settings want
    /// it.
    pub(super) fn read_greeting(
        stream: Stream,
        dial: &Dial<'_>,
    ) -> Result<(Self, HandshakePacket<'static>)> {
        // These buffers grow on demand. The library's defaults would map 8 MiB per connection.
        let input = BytesMut::with_capacity(8 << 10);
        let output = BytesMut::new();
        let mut packets = Self {
            framed: MySyncFramed::construct(input, output, PacketCodec::default(), stream),
            capabilities: CapabilityFlags::empty(),
            is_trial: false,
        };

        let packet = packets.read()?;
        // The library's arithmetic overflows on these lengths of the challenge.
        if let Some(128..=135) = challenge_length(&packet) {
            return Err(DriverError::UnexpectedPacket.into());
        }
        let greeting: HandshakePacket<'_> = ParseBuf(&packet).parse(())?;

        let offered = greeting.capabilities();
        packets.capabilities = offered & CAPABILITIES;
        if !offered.contains(CapabilityFlags::CLIENT_PROTOCOL_41) {
            return Err(DriverError::Protocol41NotSet.into());
        }

        let tls = &dial.server.tls;
        packets.is_trial = tls.allows_trial
            && dial.server.password().is_some_and(|text| !text.is_empty())
            && server_proof::is_offered(&greeting.server_version_str());
        if offered.contains(CapabilityFlags::CLIENT_SSL) && dial.server.wants_tls(&dial.peer) {
            let client = tls.client_connection(dial.peer.host_name(), packets.is_trial);
            packets = packets.encrypt(client.map_err(stream_error)?)?;
        } else if tls.is_required() {
            return Err(DriverError::TlsNotSupported.into());
        }
        Ok((packets, greeting.into_owned()))
    }

    fn encrypt(mut self, client: ClientConnection) -> Result<Self> {
        self.capabilities |= CapabilityFlags::CLIENT_SSL;
        self.write_struct(&SslRequest::new(self.capabilities, MAX_PACKET, UTF8MB4))?;
        let (read, written, codec, mut stream) = self.framed.destruct();
        // An attacker may have sent answers in plain text, to be read as if they had
        // come over TLS.
        if !read.is_empty() {
            return Err(DriverError::PacketOutOfSync.into());
        }

        stream.set_tls(client);
        self.framed = MySyncFramed::construct(read, written, codec, stream);
        Ok(self)
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.framed.get_ref().is_encrypted()
    }

    /// Returns the server's certificate if TLS has not verified it.
    fn unverified_certificate(&self) -> Option<&[u8]> {
        let der = self.framed.get_ref().certificate().unwrap_or_default();
        let is_unverified =
            self.is_trial && Certificate::new(der).is_none_or(|read| read.is_self_issued());
        is_unverified.then_some(der)
    }

    fn allowance(&mut self) -> &mut Allowance {
        self.framed.get_mut().allowance()
    }

    /// Reads a packet, and returns an ERR packet as an error.
    fn read(&mut self) -> Result<Vec<u8>> {
        let mut packet = Vec::new();
        if !self.framed.next_packet(&mut packet)? {
            return Err(stream_error(io::ErrorKind::UnexpectedEof.into()));
        }

        match packet[..] {
            [0xff, _, _, mark, ..] => {
                // The SQL state may be missing before the login.
                let form = if mark == b'#' {
                    CapabilityFlags::CLIENT_PROTOCOL_41
                } else {
                    CapabilityFlags::empty()
                };
                match ParseBuf(&packet).parse(form)? {
                    ErrPacket::Error(sent) => Err(MySqlError::from(sent).into()),
                    ErrPacket::Progress(_) => Err(DriverError::UnexpectedPacket.into()),
                }
            }
            [] => Err(DriverError::UnexpectedPacket.into()),
            _ => Ok(packet),
        }
    }

    /// Answers the greeting.
    fn answer_greeting(
        &mut self,
        server: &Server,
        database: &str,
        method: &AuthMethod,
    ) -> Result<()> {
        let user = server.user.clone().or_else(login_name).unwrap_or_default();
        let knows_plugins = self
            .capabilities
            .contains(CapabilityFlags::CLIENT_PLUGIN_AUTH);

        self.write_struct(&HandshakeResponse::new(
            Some(method.proof(server.password())),
            (5, 5, 3),
            Some(user.as_bytes()),
            Some(database.as_bytes()),
            knows_plugins.then(|| method.plugin.clone()),
            self.capabilities,
            Some(HashMap::from([("program_name".into(), "dblock".into())])),
            MAX_PACKET,
        ))
    }

    /// Returns whether nobody else can read what is sent.
    fn is_confidential(&self, peer: &Peer) -> bool {
        self.is_encrypted() || matches!(peer, Peer::Socket(_))
    }

    /// Returns whether the connection is a Unix socket, or uses TLS with a verified server.
    fn is_server_verified(&self, dial: &Dial<'_>) -> bool {
        let is_verified = dial.server.tls.verifies() && self.unverified_certificate().is_none();
        (self.is_encrypted() && is_verified) || matches!(dial.peer, Peer::Socket(_))
    }

    /// Returns the answer to a server that wants the password itself.
    fn protect_password(
        &mut self,
        password: &str,
        challenge: &[u8],
        key: &ServerKey,
        peer: &Peer,
    ) -> Result<Vec<u8>> {
        if self.is_confidential(peer) {
            return Ok([password.as_bytes(), &[0]].concat());
        }

        let encrypted = match key {
            ServerKey::Known(key) => public_key::encrypt(password, challenge, key),
            _ if key.may_request(peer) => {
                self.write(&[2])?;
                let sent = public_key::parse(&self.read()?[1..]);
                sent.and_then(|key| public_key::encrypt(password, challenge, &key))
            }
            _ => None,
        };
        encrypted.ok_or(DriverError::CleartextPluginDisabled.into())
    }

    fn write(&mut self, mut packet: &[u8]) -> Result<()> {
        Ok(self.framed.send(&mut packet)?)
    }

    fn write_struct(&mut self, packet: &impl MySerialize) -> Result<()> {
        let mut bytes = Vec::new();
        packet.serialize(&mut bytes);
        self.write(&bytes)
    }
}

/// Returns the length that a greeting states for its challenge. That byte is at a fixed distance
/// from the zero that ends the server's version.
fn challenge_length(greeting: &[u8]) -> Option<u8> {
    greeting
        .iter()
        .copied()
        .skip(1)
        .skip_while(|&byte| byte != 0)
        .nth(21)
}

/// Returns the name of the effective user, which is the default of MySQL's own clients.
fn login_name() -> Option<String> {
    let user = User::from_uid(geteuid()).ok().flatten()?;
    Some(user.name)
}

/// Wraps an error the way the library does for its own reads and writes.
fn stream_error(cause: io::Error) -> mysql::Error {
    PacketCodecError::from(cause).into()
}

/// The authentication method that the server asks for.
struct AuthMethod {
    plugin: AuthPlugin<'static>,
    challenge: Vec<u8>,
}

impl AuthMethod {
    fn from_greeting(greeting: &HandshakePacket<'_>) -> Self {
        let plugin = match greeting.auth_plugin() {
            Some(AuthPlugin::CachingSha2Password) => AuthPlugin::CachingSha2Password,
            // The server asks to switch plugins if the account needs a different plugin.
            _ => AuthPlugin::MysqlNativePassword,
        };
        let challenge = greeting.nonce();
        Self { plugin, challenge }
    }

    /// Parses the request for another plugin. The driver's library would take a zero at
    /// the end of a challenge for a terminator.
    fn parse(request: &[u8]) -> Result<Self> {
        let mut parts = request.splitn(2, |byte| *byte == 0);
        let name = parts
            .next()
            .filter(|name| !name.is_empty())
            .unwrap_or(b"mysql_old_password");
        let plugin = AuthPlugin::from_bytes(name).into_owned();

        let length = match plugin {
            AuthPlugin::CachingSha2Password | AuthPlugin::MysqlNativePassword => 20,
            AuthPlugin::Ed25519 | AuthPlugin::MariadbParsec { .. } => 32,
            AuthPlugin::MysqlClearPassword => 0,
            _ => {
                let name = String::from_utf8_lossy(name).into_owned();
                return Err(DriverError::UnknownAuthPlugin(name).into());
            }
        };

        let mut challenge = parts.next().unwrap_or_default().to_vec();
        challenge.resize(length, 0);
        Ok(Self { plugin, challenge })
    }

    /// Returns the proof of the password, which is empty for no password.
    fn proof(&self, password: Option<&str>) -> Vec<u8> {
        match self.plugin.gen_data(password, &self.challenge) {
            Some(proof) => proof.to_vec(),
            None => Vec::new(),
        }
    }
}

/// A connection that is logged in.
pub(super) struct Connection {
    pub(super) packets: PacketStream,
    pub(super) peer: Peer,
    /// The time limit of each exchange.
    pub(super) call: Duration,
    /// The server's id of the connection.
    pub(super) number: u32,
    /// Whether the login worked only because the server had the password in its cache.
    pub(super) relies_on_cache: bool,
    pub(super) is_tidb: bool,
    /// Whether more results follow.
    has_more: bool,
}

impl Connection {
    pub(super) fn log_in(
        mut packets: PacketStream,
        greeting: &HandshakePacket<'_>,
        database: &Database,
        dial: &Dial<'_>,
    ) -> Result<Self> {
        let key = &database.public_key;
        let peer = &dial.peer;
        let can_protect = packets.is_confidential(peer)
            || key.may_request(peer)
            || matches!(key, ServerKey::Known(_));
        let mut relies_on_cache = false;

        let password = dial.server.password();
        let mut method = AuthMethod::from_greeting(greeting);
        packets.answer_greeting(dial.server, &database.name, &method)?;
        loop {
            let packet = packets.read()?;
            if let Some(certificate) = packets.unverified_certificate() {
                let password = password.unwrap_or_default();
                let challenge = greeting.nonce();
                let proof =
                    server_proof::expected_proof(&method.plugin, password, &challenge, certificate);
                let is_proof = proof.is_some_and(|proof| packet.ends_with(proof.as_bytes()));
                let is_proven_success = packet[0] == 0 && is_proof;
                let is_plugin_switch = packet[0] == 0xfe;
                // Anything else might be a request for the password itself.
                if !is_proven_success && !is_plugin_switch {
                    let why = CertificateError::ApplicationVerificationFailure;
                    return Err(stream_error(io::Error::other(rustls::Error::from(why))));
                }
            }

            let answer = match (&packet[..], &mut method.plugin) {
                ([0, ..], _) => break,
                ([0xfe, request @ ..], _) => {
                    method = AuthMethod::parse(request)?;
                    match method.plugin {
                        // With PARSEC, the server has to send its parameters first.
                        AuthPlugin::MariadbParsec { .. } => Vec::new(),
                        AuthPlugin::MysqlClearPassword if packets.is_server_verified(dial) => {
                            [password.unwrap_or_default().as_bytes(), &[0]].concat()
                        }
                        AuthPlugin::MysqlClearPassword => {
                            return Err(DriverError::UnknownAuthPlugin(CLEAR_TEXT.into()).into());
                        }
                        _ => method.proof(password),
                    }
                }
                // The server knows the password, and the login is complete.
                ([1, 3], AuthPlugin::CachingSha2Password) => {
                    relies_on_cache = !can_protect;
                    continue;
                }
                ([1, 4], AuthPlugin::CachingSha2Password) => packets.protect_password(
                    password.unwrap_or_default(),
                    &method.challenge,
                    key,
                    peer,
                )?,
                (parameters, plugin @ AuthPlugin::MariadbParsec { .. }) => {
                    let parameters = parameters.strip_prefix(&[1]).unwrap_or(parameters);
                    // A million rounds of hashing and more would outlast the deadline.
                    if matches!(parameters, [b'P', 10..=255, ..]) {
                        return Err(DriverError::InvalidParsecSalt.into());
                    }
                    plugin
                        .read_add_data(parameters)
                        .ok_or(DriverError::InvalidParsecSalt)?;
                    method.proof(password)
                }
                _ => return Err(DriverError::UnexpectedPacket.into()),
            };
            packets.write(&answer)?;
        }

        packets.framed.get_ref().set_logged_in();
        packets.framed.codec_mut().max_allowed_packet = MAX_PACKET as usize;
        Ok(Self {
            packets,
            peer: peer.clone(),
            call: dial.call,
            number: greeting.connection_id(),
            relies_on_cache,
            is_tidb: greeting.server_version_str().contains("-TiDB-"),
            has_more: false,
        })
    }

    /// Sends statements in one packet, and returns all their results.
    pub(super) fn query(&mut self, statements: &str) -> Result<Vec<StatementResult>> {
        self.send(statements, clock::now() + self.call)?;
        iter::from_fn(|| self.next_result().transpose()).collect()
    }

    /// Sends statements in one packet. They must be answered before the deadline.
    pub(super) fn send(&mut self, statements: &str, deadline: Tick) -> Result<()> {
        self.has_more = true;
        self.send_command(Command::COM_QUERY, statements, deadline)
    }

    fn send_command(&mut self, command: Command, text: &str, deadline: Tick) -> Result<()> {
        self.packets.framed.get_mut().set_deadline(deadline);
        self.packets.framed.codec_mut().reset_seq_id();
        self.packets
            .write(&[&[command as u8], text.as_bytes()].concat())
    }

    /// Returns the result of the next statement, or `None` after the last one. The
    /// statements before an error have been executed.
    pub(super) fn next_result(&mut self) -> Result<Option<StatementResult>> {
        if !self.has_more {
            return Ok(None);
        }

        self.packets
            .allowance()
            .add_elements(1)
            .map_err(stream_error)?;
        let packet = self.packets.read()?;
        let (result, status) = match packet[0] {
            0 => {
                let ok: OkPacketDeserializer<'_, CommonOkPacket> =
                    ParseBuf(&packet).parse(self.packets.capabilities)?;
                let ok = ok.into_inner();
                let result = StatementResult {
                    affected: ok.affected_rows(),
                    rows: Vec::new(),
                };
                (result, ok.status_flags())
            }
            // The server asks for a local file.
            0xfb => return Err(DriverError::UnexpectedPacket.into()),
            _ => self.read_rows((&packet[..]).read_lenenc_int()?)?,
        };

        self.has_more = status.contains(StatusFlags::SERVER_MORE_RESULTS_EXISTS);
        Ok(Some(result))
    }

    fn read_rows(&mut self, column_count: u64) -> Result<(StatementResult, StatusFlags)> {
        let columns = self.read_columns(column_count)?;
        // MySQL ignores the case of names.
        let names: Arc<[String]> = columns
            .iter()
            .map(|column| column.name_str().to_ascii_lowercase())
            .collect();
        // The EOF packet after the columns.
        self.packets.read()?;

        let mut result = StatementResult::default();
        loop {
            let packet = self.packets.read()?;
            let is_eof = packet[0] == 0xfe && packet.len() < 8;
            if is_eof {
                let end: OkPacketDeserializer<'_, OldEofPacket> =
                    ParseBuf(&packet).parse(self.packets.capabilities)?;
                return Ok((result, end.into_inner().status_flags()));
            }

            self.packets
                .allowance()
                .add_row(columns.len())
                .map_err(stream_error)?;
            let row: RowDeserializer<(), Text> = ParseBuf(&packet).parse(Arc::clone(&columns))?;
            result.rows.push(TextRow {
                names: Arc::clone(&names),
                values: Row::from(row)
                    .unwrap()
                    .into_iter()
                    .map(value_as_text)
                    .collect(),
            });
        }
    }

    fn read_columns(&mut self, count: u64) -> Result<Arc<[Column]>> {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        self.packets
            .allowance()
            .add_elements(count)
            .map_err(stream_error)?;

        let mut columns = Vec::new();
        for _ in 0..count {
            let packet = self.packets.read()?;
            columns.push(ParseBuf(&packet).parse(())?);
        }
        Ok(columns.into())
    }
}

/// The text protocol has only bytes and NULL.
fn value_as_text(value: Value) -> Option<String> {
    match value {
        Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        _ => None,
    }
}

/// Omits the buffers, which contain secrets.
impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer.fmt(f)
    }
}

impl Drop for Connection {
    /// Sends COM_QUIT, or the server would count an aborted connection.
    fn drop(&mut self) {
        self.send_command(Command::COM_QUIT, "", clock::now() + QUIT_TIMEOUT)
            .ok();
    }
}
