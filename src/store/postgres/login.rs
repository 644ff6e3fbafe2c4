//! Opening a session: TLS, the proof of the password, and whether the server can keep locks.

use fallible_iterator::FallibleIterator as _;
use nix::unistd::User;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{SCRAM_SHA_256, SCRAM_SHA_256_PLUS};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use uuid::Uuid;

use super::database::{BindingMode, Database, user};
use super::error::{Fault, invalid_message};
use super::protocol::Connection;
use super::scram::{ChannelBinding, ITERATIONS_MAX, Scram};
use crate::problem::{Advice, Problem, problem};
use crate::store::StoreError;
use crate::store::net::{ConnectFailure, Dial, FailureKind, Peer};
use crate::store::quotation::quote;
use crate::store::tls::{self, Certificate};

/// The SQLSTATE of a connection that pg_hba.conf rejects.
const REJECTED: Option<&str> = Some("28000");

fn unbound_fault() -> Fault {
    Fault::Unsuitable(problem!(
        "does not offer channel binding, but the channel_binding setting requires it",
        "the server must use scram-sha-256, and TLS with an RSA or ECDSA certificate"
    ))
}
/// The check of the lock table needs the type `regcollation`, which came with this version.
const OLDEST_VERSION: u32 = 13;

fn unsupported_fault() -> Fault {
    Fault::Unsuitable(problem!(
        "asks for a login method that dblock does not support, such as GSSAPI or OAuth",
        "allow scram-sha-256 in the server's pg_hba.conf"
    ))
}

fn unsuitable_server_fault(why: impl Into<Problem>) -> Fault {
    Fault::Unsuitable(why.into())
}

/// Connects to a peer. Among several hosts, only a writable one will do.
pub(super) fn connect(database: &Database, dial: &Dial<'_>) -> Result<Connection, ConnectFailure> {
    let all = dial.server;
    let host = dial.server.with_only_host(dial.host);
    let mut open = Connection::new(dial.open_plain()?, dial);
    let mut result = log_in(&mut open, database, dial, all.wants_tls(&dial.peer));

    let tls_may_be_the_cause = result.as_ref().is_err_and(|fault| match fault {
        Fault::Io(error) => tls::explain(error).is_some(),
        _ => fault.code() == REJECTED,
    });
    // As libpq does: pg_hba.conf may admit this client only without TLS.
    let needs_tls = all.tls.is_required() || database.binding == BindingMode::Require;
    if tls_may_be_the_cause && open.key.is_encrypted && !needs_tls {
        let server_gave_reason = result.as_ref().is_err_and(|first| first.code().is_some());
        open = Connection::new(dial.open_plain()?, dial);
        match log_in(&mut open, database, dial, false) {
            // The first error is more useful, for example if LDAP has refused the password.
            Err(Fault::Unsuitable(_)) if server_gave_reason => {}
            Err(Fault::Unprotected) => {}
            Err(fault) if fault.code() == REJECTED => {}
            second => result = second,
        }
    }

    if let Err(fault) = result {
        let is_unanswered =
            matches!(fault, Fault::Io(_) | Fault::Invalid) && !open.key.is_encrypted;
        let mut failure = fault.login_failure(&host);
        if let StoreError::Unreachable(text) = &mut failure.error
            && is_unanswered
            && database.asks_for_direct_tls()
        {
            *text = problem!(
                "cannot reach {host}: the server does not respond to connections that start \
                 without TLS, and dblock does not support sslnegotiation=direct",
                "connect to PostgreSQL itself, or through a proxy that supports \
                 sslnegotiation=postgres"
            );
        }
        return Err(failure);
    }

    if all.address.host_count() > 1
        && is_read_only(&mut open).map_err(|fault| fault.login_failure(&host))?
    {
        let why = problem!(
            "all of the hosts ({all}) are read-only",
            "add the primary to the URL"
        );
        return Err(ConnectFailure {
            error: StoreError::ReadOnly(why),
            cause: FailureKind::Replica,
        });
    }
    Ok(open)
}

/// Asks whether the server is read-only. The login reports that too, but a pool repeats the value
/// from before a failover. The query has two statements so that Pgpool-II sends it to the primary:
/// a single statement would go to a standby.
fn is_read_only(open: &mut Connection) -> Result<bool, Fault> {
    let mut results = Vec::new();
    open.query("SELECT 1;SHOW transaction_read_only", &mut results)?;
    Ok(results
        .iter()
        .flat_map(|result| &result.rows)
        .any(|row| row.get("transaction_read_only") == Some("on")))
}

pub(super) fn log_in(
    open: &mut Connection,
    database: &Database,
    dial: &Dial<'_>,
    wants_tls: bool,
) -> Result<(), Fault> {
    if let (Some(wanted), Peer::Socket(_)) = (database.server_user(), &dial.peer) {
        let user = User::from_uid(open.stream.peer_user()?.into());
        if user.ok().flatten().is_none_or(|user| user.name != wanted) {
            return Err(unsuitable_server_fault(
                "does not belong to the user named in requirepeer",
            ));
        }
    }

    if wants_tls {
        open.ask_for_tls(dial)?;
    }
    if dial.server.tls.is_required() && !open.key.is_encrypted {
        return Err(unsuitable_server_fault(problem!(
            "offers no TLS, but sslmode requires it",
            "no password was sent"
        )));
    }

    open.send(|output| {
        frontend::startup_message(database.startup_parameters(dial.server), output)
    })?;
    authenticate(open, database, dial)?;

    let mut defect = None;
    while !open.is_ready {
        match open.receive()? {
            Message::BackendKeyData(key) => {
                open.key.process = key.process_id();
                open.key.secret = key.secret_key();
            }
            Message::ParameterStatus(status) => {
                if defect.is_none()
                    && let (Ok(name), Ok(value)) = (status.name(), status.value())
                {
                    defect = unfit_reason(name, value, dial.server.is_examined);
                }
            }
            Message::NoticeResponse(_) | Message::ReadyForQuery(_) => {}
            _ => return Err(Fault::Invalid),
        }
    }

    open.stream.set_logged_in();
    match defect {
        Some(why) => Err(Fault::Unsuitable(why)),
        None => Ok(()),
    }
}

/// Returns why a server that reports this parameter cannot keep locks.
fn unfit_reason(name: &str, value: &str, is_examined: bool) -> Option<Problem> {
    let other = |name| {
        problem!(
            "is {name}, which dblock has not been tested with",
            "use PostgreSQL"
        )
    };
    match name {
        "crdb_version" => Some(other("CockroachDB")),
        "server_version" if value.contains("-YB-") => Some(other("YugabyteDB")),
        "server_version" if is_too_old(value) => Some(problem!(
            "is PostgreSQL {}, which is too old",
            "dblock needs {OLDEST_VERSION} or newer",
            quote(value)
        )),
        // SQL_ASCII stores bytes as they come.
        "server_encoding" if !is_examined && !["UTF8", "SQL_ASCII"].contains(&value) => {
            Some(problem!(
                "uses the encoding {} for this database, so it cannot store every character that \
                 a key may contain",
                "use a database that was created with ENCODING 'UTF8'",
                quote(value)
            ))
        }
        _ => None,
    }
}

fn is_too_old(version: &str) -> bool {
    // pgbouncer's own console reports a version such as 1.18.0/bouncer.
    if version.ends_with("/bouncer") {
        return false;
    }
    version
        .split(|c: char| !c.is_ascii_digit())
        .next()
        .and_then(|major| major.parse::<u32>().ok())
        .is_some_and(|major| major < OLDEST_VERSION)
}

/// Returns the server's next step in a login.
fn next_login_message(open: &mut Connection) -> Result<Message, Fault> {
    loop {
        match open.receive()? {
            Message::NoticeResponse(_) => {}
            message => return Ok(message),
        }
    }
}

fn authenticate(open: &mut Connection, database: &Database, dial: &Dial<'_>) -> Result<(), Fault> {
    let user = user(dial.server);
    let password = database.password(dial);
    let password = password.as_deref().ok_or_else(|| {
        let why = problem!("requires a password for user '{}'", quote(user))
            .advise(Advice::SetPassword)
            .then("_FILE, or add an entry for this server to ~/.pgpass");
        Fault::Unsuitable(why)
    });

    let request = next_login_message(open)?;
    let method = match request {
        Message::AuthenticationSasl(_) => "scram-sha-256",
        Message::AuthenticationMd5Password(_) => "md5",
        Message::AuthenticationCleartextPassword => "password",
        _ => "none",
    };
    if !database.allows_auth_method(method) {
        let why = problem!("offers the login method '{method}', which require_auth forbids");
        return Err(Fault::Unsuitable(why));
    }

    match request {
        Message::AuthenticationSasl(offer) => {
            let offered: Vec<_> = offer.mechanisms().collect().map_err(invalid_message)?;
            let binding =
                choose_channel_binding(&offered, open.stream.certificate(), database.binding)?;
            let nonce = format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple());
            authenticate_with_scram(open, &Scram::new(binding, nonce), password?)?;
        }
        _ if database.binding == BindingMode::Require => {
            return Err(unbound_fault());
        }
        Message::AuthenticationOk => return Ok(()),
        Message::AuthenticationMd5Password(body) => {
            let hash = md5_hash(user.as_bytes(), password?.as_bytes(), body.salt());
            open.send(|output| frontend::password_message(hash.as_bytes(), output))?;
        }
        Message::AuthenticationCleartextPassword => {
            check_may_send_plain_password(open, dial)?;
            let password = password?.as_bytes();
            open.send(|output| frontend::password_message(password, output))?;
        }
        Message::AuthenticationGss | Message::AuthenticationSspi => {
            return Err(unsupported_fault());
        }
        _ => return Err(Fault::Invalid),
    }

    match next_login_message(open)? {
        Message::AuthenticationOk => Ok(()),
        _ => Err(Fault::Invalid),
    }
}

/// Refuses a server that anybody on the network could have impersonated, unless the user has
/// accepted that with `sslmode=require`. All other modes that require TLS also verify the server.
fn check_may_send_plain_password(open: &Connection, dial: &Dial<'_>) -> Result<(), Fault> {
    // The clouds' proxies listen on the loopback address, and add TLS themselves.
    if dial.peer.is_local() {
        return Ok(());
    }
    if !open.key.is_encrypted {
        return Err(Fault::Unprotected);
    }
    if !dial.server.tls.is_required() {
        return Err(unsuitable_server_fault(problem!(
            "asks for the password in plain text, but its certificate has not been verified",
            "set sslmode=verify-full and sslrootcert, or set sslmode=require to trust any server \
             at that address, or switch to scram-sha-256 in the server's pg_hba.conf"
        )));
    }
    Ok(())
}

fn choose_channel_binding(
    offered: &[&str],
    certificate: Option<&[u8]>,
    binding: BindingMode,
) -> Result<ChannelBinding, Fault> {
    let hash = match binding {
        BindingMode::Disable => None,
        BindingMode::Prefer | BindingMode::Require => {
            certificate.and_then(|der| Certificate::new(der)?.end_point_hash())
        }
    };

    Ok(match hash {
        Some(hash) if offered.contains(&SCRAM_SHA_256_PLUS) => ChannelBinding::ServerEndPoint(hash),
        _ if binding == BindingMode::Require => return Err(unbound_fault()),
        _ if !offered.contains(&SCRAM_SHA_256) => return Err(unsupported_fault()),
        // Lets the server detect that its offer of channel binding was stripped in transit.
        Some(_) => ChannelBinding::Unrequested,
        None => ChannelBinding::Unsupported,
    })
}

fn authenticate_with_scram(
    open: &mut Connection,
    scram: &Scram,
    password: &str,
) -> Result<(), Fault> {
    let first = scram.first_message();
    open.send(|out| frontend::sasl_initial_response(scram.mechanism(), first.as_bytes(), out))?;

    let unproven = problem!(
        "did not prove that it knows the password",
        "check that the address is correct, and check any proxy in front of the server"
    );
    let Message::AuthenticationSaslContinue(challenge) = next_login_message(open)? else {
        return Err(unsuitable_server_fault(unproven));
    };
    let proof = scram.prove(password, challenge.data()).ok_or_else(|| {
        Fault::Unsuitable(problem!(
            "sent an unusable SCRAM challenge",
            "lower scram_iterations to {ITERATIONS_MAX} or less on the server, then set the \
             password again"
        ))
    })?;
    open.send(|output| frontend::sasl_response(proof.message.as_bytes(), output))?;

    match next_login_message(open)? {
        Message::AuthenticationSaslFinal(last) if last.data() == proof.expected.as_bytes() => {
            Ok(())
        }
        _ => Err(unsuitable_server_fault(unproven)),
    }
}
