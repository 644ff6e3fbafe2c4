//! Opening a session: TLS, the proof of the password, and whether the server can keep locks.

use fallible_iterator::FallibleIterator as _;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{
    ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256,
};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use ring::digest::{SHA256, SHA384, SHA512, digest};

use super::database::{Binding, Database};
use super::fault::{Fault, invalid};
use super::protocol::Connection;
use crate::store::StoreError;
use crate::store::net::{self, Certificate, Dial, Failure, FailureKind, Peer, element, quote};

/// The SQLSTATE of a connection that pg_hba.conf rejects.
const REJECTED: Option<&str> = Some("28000");

const UNBOUND: &str = "offers no login with channel binding, which channel_binding requires; it \
                       needs TLS with an RSA or ECDSA certificate, and scram-sha-256";
const UNPROTECTED: &str = "asks for the password in plain text without TLS; use TLS \
                           (sslmode=require), or scram-sha-256 in its pg_hba.conf";
const UNSUPPORTED: &str = "asks for a login that dblock does not support, such as GSSAPI or \
                           OAuth; allow scram-sha-256 in its pg_hba.conf";

fn unsuitable(why: &str) -> Fault {
    Fault::Unsuitable(why.to_owned())
}

/// Connects to a peer. Among several hosts, only a writable one will do.
pub(super) fn connect(database: &Database, dial: &Dial<'_>) -> Result<Connection, Failure> {
    let (all, host) = (dial.server, dial.server.only(dial.host));
    let mut open = Connection::new(dial.open_plain()?, dial);
    let mut result = log_in(&mut open, database, dial, all.tls.is_wanted(&dial.peer));
    let may_be_tls = result.as_ref().is_err_and(|fault| match fault {
        Fault::Io(error) => net::explain(error).is_some(),
        _ => fault.code() == REJECTED,
    });
    // As libpq does: pg_hba.conf may admit this client only without TLS.
    let needs_tls = all.tls.is_required() || database.binding == Binding::Require;
    if may_be_tls && open.key.is_encrypted && !needs_tls {
        open = Connection::new(dial.open_plain()?, dial);
        match log_in(&mut open, database, dial, false) {
            // The first error is more useful, for example if LDAP has refused the password.
            Err(Fault::Unsuitable(why)) if why == UNPROTECTED => {}
            Err(fault) if fault.code() == REJECTED => {}
            second => result = second,
        }
    }
    result.map_err(|fault| fault.at_login(&host))?;
    if all.site.count() > 1 && is_read_only(&mut open).map_err(|fault| fault.at_login(&host))? {
        let why = format!("none of {all} accepts writes: all are read-only; add the primary");
        let (error, cause) = (StoreError::ReadOnly(why), FailureKind::Mismatch);
        return Err(Failure { error, cause });
    }
    Ok(open)
}

/// The login reports this too, but a pool repeats the value from before a failover.
fn is_read_only(open: &mut Connection) -> Result<bool, Fault> {
    let mut results = Vec::new();
    open.query("SHOW transaction_read_only", &mut results)?;
    let mut rows = results.iter().flat_map(|result| &result.rows);
    Ok(rows.any(|row| row.get("transaction_read_only") == Some("on")))
}

pub(super) fn log_in(
    open: &mut Connection,
    database: &Database,
    dial: &Dial<'_>,
    wants_tls: bool,
) -> Result<(), Fault> {
    if wants_tls {
        open.ask_for_tls(dial)?;
    }
    if dial.server.tls.is_required() && !open.key.is_encrypted {
        return Err(unsuitable(
            "offers no TLS, but sslmode requires it; no password was sent",
        ));
    }
    open.send(|output| frontend::startup_message(database.startup(), output))?;
    authenticate(open, database, &dial.peer)?;
    let mut flaw = None;
    while !open.is_ready {
        match open.receive()? {
            Message::BackendKeyData(key) => {
                (open.key.process, open.key.secret) = (key.process_id(), key.secret_key());
            }
            Message::ParameterStatus(it) => {
                flaw = flaw
                    .or_else(|| unfit(it.name().ok()?, it.value().ok()?, dial.server.is_examined))
            }
            Message::NoticeResponse(_) | Message::ReadyForQuery(_) => {}
            _ => return Err(Fault::Invalid),
        }
    }
    open.stream.set_logged_in();
    flaw.map(Fault::Unsuitable).map_or(Ok(()), Err)
}

/// Returns why a server that reports this parameter cannot keep locks.
fn unfit(name: &str, value: &str, is_examined: bool) -> Option<String> {
    let other = |name| format!("is {name}, where dblock's locks are untested; use PostgreSQL");
    match name {
        "crdb_version" => Some(other("CockroachDB")),
        "server_version" if value.contains("-YB-") => Some(other("YugabyteDB")),
        // SQL_ASCII stores bytes as they come.
        "server_encoding" if !is_examined && !["UTF8", "SQL_ASCII"].contains(&value) => {
            Some(format!(
                "keeps this database in {}, which cannot store every key; use one with ENCODING 'UTF8'",
                quote(value)
            ))
        }
        _ => None,
    }
}

/// Returns the server's next step in a login.
fn step(open: &mut Connection) -> Result<Message, Fault> {
    loop {
        match open.receive()? {
            Message::NoticeResponse(_) => {}
            message => return Ok(message),
        }
    }
}

fn authenticate(open: &mut Connection, database: &Database, peer: &Peer) -> Result<(), Fault> {
    let password = database.password(peer);
    let password = password.as_deref().map(str::as_bytes).ok_or_else(|| {
        Fault::Unsuitable(format!(
            "asks for the password of '{}'; set DBLOCK_PASSWORD_FILE, or add a line for this host \
             to ~/.pgpass",
            quote(database.user())
        ))
    });
    match step(open)? {
        Message::AuthenticationSasl(offer) => {
            let offered: Vec<_> = offer.mechanisms().collect().map_err(invalid)?;
            let (name, binding) = mechanism(&offered, open.stream.certificate(), database.binding)?;
            scram(open, name, ScramSha256::new(password?, binding))?;
        }
        _ if database.binding == Binding::Require => return Err(unsuitable(UNBOUND)),
        Message::AuthenticationOk => return Ok(()),
        Message::AuthenticationMd5Password(body) => {
            let hash = md5_hash(database.user().as_bytes(), password?, body.salt());
            open.send(|output| frontend::password_message(hash.as_bytes(), output))?;
        }
        Message::AuthenticationCleartextPassword => {
            if !open.key.is_encrypted && matches!(peer, Peer::Address(..)) {
                return Err(unsuitable(UNPROTECTED));
            }
            let password = password?;
            open.send(|output| frontend::password_message(password, output))?;
        }
        Message::AuthenticationGss | Message::AuthenticationSspi => Err(unsuitable(UNSUPPORTED))?,
        _ => return Err(Fault::Invalid),
    }
    match step(open)? {
        Message::AuthenticationOk => Ok(()),
        _ => Err(Fault::Invalid),
    }
}

fn mechanism(
    offered: &[&str],
    certificate: Option<&[u8]>,
    binding: Binding,
) -> Result<(&'static str, ChannelBinding), Fault> {
    let certificate = certificate.filter(|_| binding != Binding::Disable);
    Ok(match certificate.and_then(fingerprint) {
        Some(hash) if offered.contains(&SCRAM_SHA_256_PLUS) => (
            SCRAM_SHA_256_PLUS,
            ChannelBinding::tls_server_end_point(hash),
        ),
        _ if binding == Binding::Require => return Err(unsuitable(UNBOUND)),
        _ if !offered.contains(&SCRAM_SHA_256) => return Err(unsuitable(UNSUPPORTED)),
        // Lets the server notice if its offer was removed on the way.
        Some(_) => (SCRAM_SHA_256, ChannelBinding::unrequested()),
        None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
    })
}

/// Hashes a certificate with the function of its signature, and at least SHA-256 (RFC 5929, 4.1).
/// Some signatures, such as Ed25519, name none.
fn fingerprint(der: &[u8]) -> Option<Vec<u8>> {
    const RSA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x01";
    const SHA2: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02";
    const ECDSA: &[u8] = b"\x2a\x86\x48\xce\x3d\x04";
    let (identifier, parameters) = element(Certificate::new(der)?.algorithm, 6)?;
    let function = match [RSA, ECDSA].map(|family| identifier.strip_prefix(family)) {
        [Some([4 | 5 | 11]), _] | [_, Some([1] | [3, 2])] => &SHA256,
        [Some([12]), _] | [_, Some([3, 3])] => &SHA384,
        [Some([13]), _] | [_, Some([3, 4])] => &SHA512,
        // RSA-PSS names the function in its first parameter.
        [Some([10]), _] => {
            let inner = |der, tag| Some(element(der, tag)?.0);
            let tags = [0x30, 0xa0, 0x30, 6];
            let named = tags.into_iter().try_fold(parameters, inner)?;
            match named.strip_prefix(SHA2)? {
                [1] => &SHA256,
                [2] => &SHA384,
                [3] => &SHA512,
                _ => return None,
            }
        }
        _ => return None,
    };
    Some(digest(function, der).as_ref().to_vec())
}

fn scram(open: &mut Connection, mechanism: &str, mut scram: ScramSha256) -> Result<(), Fault> {
    open.send(|output| frontend::sasl_initial_response(mechanism, scram.message(), output))?;
    let unproven = "did not prove that it knows the password; check the address and any proxy";
    let Message::AuthenticationSaslContinue(challenge) = step(open)? else {
        return Err(unsuitable(unproven));
    };
    let why = "sent an unusable SCRAM challenge; set the password with scram_iterations of at \
               most 100000";
    let updated = scram.update(challenge.data());
    updated.map_err(|_| unsuitable(why))?;
    open.send(|output| frontend::sasl_response(scram.message(), output))?;
    match step(open)? {
        Message::AuthenticationSaslFinal(proof) if scram.finish(proof.data()).is_ok() => Ok(()),
        _ => Err(unsuitable(unproven)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_rsa_certificate_is_hashed_as_it_was_signed() {
        let sequence = |content: &[u8]| [&[0x30, content.len() as u8], content].concat();
        let pss = b"\x0a\x30\x0f\xa0\x0d\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x02";
        for (end, length) in [(&b"\x05"[..], 32), (b"\x0b", 32), (b"\x0d", 64), (pss, 48)] {
            let algorithm = [b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01", end].concat();
            let parts = [
                sequence(&[0x30, 0].repeat(6)),
                sequence(&algorithm),
                vec![3, 1, 0],
            ];
            let hash = fingerprint(&sequence(&parts.concat()));
            assert_eq!(hash.expect("a hash").len(), length);
        }
    }
}
