//! The table: each fault that is tried, and how the run ends.

use std::time::Duration;

use super::{Act, End, Fault, Left, Phase, Section, ServerError, Stage, Times, When};
use Phase::{Acquire, Connect, DeafSignal, Idle, Patient, Release, Renew, ShortIdle, Signal};
use Stage::{Greeting, Login};
use Times::{Always, Once};

// The outcome of a fault.

/// The job runs as if nothing had happened.
const RAN: End = ran(Left::Nothing, When::AtOnce);
/// The same, after one call has timed out.
const RAN_LATE: End = ran(Left::Nothing, When::OneCall);
/// The same, after a wait for the server to be back.
const RAN_BACK: End = ran(Left::Nothing, When::Back);
/// The job has run and one call has timed out, so the row has to expire.
const RAN_LATE_KEPT: End = ran(Left::Expiring, When::OneCall);
/// The job has run; the release is retried for a while, without success.
const UNRELEASED: End = ran(Left::Expiring, When::TwoCalls);
/// The same, but one attempt succeeded and its response was lost.
const UNHEARD: End = ran(Left::Nothing, When::TwoCalls);
/// The job has run; a refused release is retried for as long as the lease lasts.
const RELEASE_REFUSED: End = ran(Left::Expiring, When::Lease);
/// The job is stopped before its lease ends, and the row is removed.
const STOPPED: End = stopped(Left::Nothing);
/// The same, but the row has to expire.
const STOPPED_KEPT: End = stopped(Left::Expiring);
/// No job, at once.
const NO_CONTACT: End = never(69, Left::Nothing, When::AtOnce);
/// No job, after `--connect-timeout`.
const NO_ANSWER: End = never(69, Left::Nothing, When::Contact);
/// The same, and a row that has to expire.
const NO_ANSWER_KEPT: End = never(69, Left::Expiring, When::Contact);
/// No job, after `--wait`.
const WAIT_EXPIRED: End = never(69, Left::Nothing, When::WaitLimit);
/// No job, at once: a configuration error.
const REFUSED: End = never(78, Left::Nothing, When::AtOnce);

/// Killed by the signal before the job started, and nothing is left.
const TERMINATED: End = never(super::TERMINATED, Left::Nothing, When::LastWord);
/// The same, but the row has to expire.
const TERMINATED_KEPT: End = never(super::TERMINATED, Left::Expiring, When::LastWord);

const fn ran(left: Left, when: When) -> End {
    End {
        starts: 1,
        status: super::STATUS,
        left,
        when,
    }
}

const fn stopped(left: Left) -> End {
    End {
        starts: 1,
        status: 76,
        left,
        when: When::Lease,
    }
}

const fn never(status: i32, left: Left, when: When) -> End {
    End {
        starts: 0,
        status,
        left,
        when,
    }
}

// What a server or a proxy says.

const TOO_MANY: ServerError = error(1040, "08004", "Too many connections");
const DENIED: ServerError = error(1045, "28000", "Access denied for user");
const NOT_READY: ServerError = error(1047, "08S01", "WSREP has not yet prepared node");
const SHUTDOWN: ServerError = error(1053, "08S01", "Server shutdown in progress");
const BLOCKED: ServerError = error(1129, "HY000", "Host is blocked");
const AT_COMMIT: ServerError = error(1180, "HY000", "Got error 6 during COMMIT");
const LOCK_WAIT: ServerError = error(1205, "HY000", "Lock wait timeout exceeded");
const DEADLOCK: ServerError = error(1213, "40001", "Deadlock found");
const READ_ONLY: ServerError = error(1290, "HY000", "running with the --read-only option");
const INTERRUPTED: ServerError = error(1317, "70100", "Query execution was interrupted");
const GONE: ServerError = error(2006, "HY000", "MySQL server has gone away");
const LOST: ServerError = error(2013, "HY000", "Lost connection to MySQL server");
const ROLLED_BACK: ServerError = error(3101, "40000", "Plugin instructed to roll back");
const NO_TLS: ServerError = error(3159, "HY000", "Insecure transport is prohibited");
const IDLE: ServerError = error(4031, "HY000", "Disconnected because of inactivity");
const NO_BACKEND: ServerError = error(9001, "HY000", "Max connect timeout reached");
const UNHEARD_OF: ServerError = error(12345, "HY000", "Something that no manual mentions");

const fn error(code: u16, state: &'static str, message: &'static str) -> ServerError {
    ServerError {
        code,
        state,
        message,
    }
}

// Delays: below the call timeout, below the connect timeout, and above both.

const HALF_A_SECOND: Duration = Duration::from_millis(500);
const SECOND: Duration = Duration::from_secs(1);
const A_LOOKUP: Duration = Duration::from_millis(2400);
const THREE_SECONDS: Duration = Duration::from_secs(3);
const FIVE_SECONDS: Duration = Duration::from_secs(5);

/// The tables of the document.
pub(super) const SECTIONS: &[Section] = &[
    Section {
        title: "While connecting",
        about: "Nothing has been requested yet, so nothing can be left behind. Without `--wait`\n\
                dblock does not retry when a connection fails. With `--wait` it does, but for no\n\
                longer than `--connect-timeout` if the server never responds.",
        phases: &[Connect, Patient],
        faults: CONNECTING,
    },
    Section {
        title: "While the connection is idle",
        about: "The job runs, and dblock notices the fault at its next renewal, or at the release\n\
                if the job ends before a renewal is due.",
        phases: &[Idle, ShortIdle],
        faults: BETWEEN,
    },
    Section {
        title: "During a call",
        about: "The three calls of a run. *Executed* means that the server has executed the\n\
                request although dblock does not receive the response. If an attempt to acquire\n\
                reaches the server after dblock has given up, it takes the key for nobody, and its\n\
                row stays.",
        phases: &[Acquire, Renew, Release],
        faults: CALLS,
    },
    Section {
        title: "When SIGTERM arrives during the attempt to acquire",
        about: "dblock opens a second connection, sends KILL for the first one, and waits until the\n\
                server has ended it, because a running statement may continue. Once that is\n\
                confirmed, or if the key was granted, dblock removes the row. This takes at most a\n\
                second. A grant that dblock does not hear of within this time is left behind.",
        phases: &[Signal, DeafSignal],
        faults: SIGNALLED,
    },
];

/// A fault while connecting, at one of two stages.
const fn at<const N: usize>(
    stage: Stage,
    what: &'static str,
    act: Act,
    times: Times,
    ends: &'static [End; N],
) -> Fault {
    Fault {
        stage: Some(stage),
        what,
        act,
        times,
        ends,
    }
}

/// A fault whose stage is that of the phase.
const fn on<const N: usize>(
    what: &'static str,
    act: Act,
    times: Times,
    ends: &'static [End; N],
) -> Fault {
    Fault {
        stage: None,
        what,
        act,
        times,
        ends,
    }
}

#[rustfmt::skip]
const CONNECTING: &[Fault] = &[
    at(Greeting, "nothing listens on the port, for 1 s", Act::Down(Some(SECOND)), Once, &[NO_CONTACT, RAN_BACK]),
    at(Greeting, "nothing listens on the port", Act::Down(None), Always, &[NO_CONTACT, NO_ANSWER]),
    at(Greeting, "the host accepts the connection and never responds (black hole)", Act::BlackHole, Always, &[NO_ANSWER, NO_ANSWER]),
    at(Greeting, "connection reset instead of a greeting", Act::Cut, Once, &[RAN, RAN]),
    at(Greeting, "connection reset instead of a greeting", Act::Cut, Always, &[NO_ANSWER, NO_ANSWER]),
    at(Greeting, "connection closed instead of a greeting", Act::HangUp, Once, &[NO_CONTACT, RAN]),
    at(Greeting, "half a greeting, then the connection is closed", Act::HalfAnswer, Once, &[NO_CONTACT, RAN]),
    at(Greeting, "greeting of another protocol", Act::Garbage, Once, &[NO_CONTACT, RAN]),
    at(Greeting, "greeting delayed by 0.5 s", Act::LateAnswer(HALF_A_SECOND), Always, &[RAN, RAN]),
    at(Greeting, "greeting delayed by 2.4 s", Act::LateAnswer(A_LOOKUP), Always, &[RAN, RAN]),
    at(Greeting, "greeting delayed by 5 s", Act::LateAnswer(FIVE_SECONDS), Always, &[NO_ANSWER, NO_ANSWER]),
    at(Greeting, "error 1040: too many connections", Act::Error(TOO_MANY), Once, &[RAN, RAN]),
    at(Greeting, "error 1040: too many connections", Act::Error(TOO_MANY), Always, &[NO_ANSWER, WAIT_EXPIRED]),
    at(Greeting, "error 1053: server shutdown", Act::Error(SHUTDOWN), Once, &[NO_CONTACT, RAN]),
    at(Greeting, "error 1053: server shutdown", Act::Error(SHUTDOWN), Always, &[NO_CONTACT, NO_ANSWER]),
    at(Greeting, "error 1129: host blocked", Act::Error(BLOCKED), Always, &[REFUSED, REFUSED]),
    at(Login, "no response during the login", Act::Hold, Always, &[NO_ANSWER, NO_ANSWER]),
    at(Login, "connection reset during the login", Act::Cut, Once, &[RAN, RAN]),
    at(Login, "invalid response to the login", Act::Garbage, Once, &[NO_CONTACT, RAN]),
    at(Login, "error 1045: access denied", Act::Error(DENIED), Always, &[REFUSED, REFUSED]),
    at(Login, "error 3159: TLS required", Act::Error(NO_TLS), Always, &[REFUSED, REFUSED]),
    at(Login, "error 9001: a proxy has no server", Act::Error(NO_BACKEND), Once, &[NO_CONTACT, RAN]),
    at(Login, "error 9001: a proxy has no server", Act::Error(NO_BACKEND), Always, &[NO_CONTACT, NO_ANSWER]),
    at(Login, "error 12345: unknown error", Act::Error(UNHEARD_OF), Once, &[NO_CONTACT, RAN]),
    at(Login, "error 12345: unknown error", Act::Error(UNHEARD_OF), Always, &[NO_CONTACT, NO_ANSWER]),
];

#[rustfmt::skip]
const BETWEEN: &[Fault] = &[
    on("connection closed", Act::HangUp, Once, &[RAN, RAN]),
    on("connection reset", Act::Cut, Once, &[RAN, RAN]),
    on("connection dropped silently, as by a firewall", Act::Hold, Once, &[RAN, RAN_LATE]),
    on("error 4031, then closed: idle for too long", Act::Error(IDLE), Once, &[RAN, RAN]),
    on("error 1053, then closed: server shutdown", Act::Error(SHUTDOWN), Once, &[RAN, RAN]),
    at(Greeting, "connection closed; next greeting delayed by 1 s", Act::LateAnswer(SECOND), Always, &[RAN, RAN]),
    at(Greeting, "connection closed; no greeting on the next one", Act::Hold, Always, &[STOPPED_KEPT, UNRELEASED]),
    at(Greeting, "connection closed; error 1040 on the next one: too many connections", Act::Error(TOO_MANY), Once, &[RAN, RAN]),
    at(Greeting, "connection closed; error 1040 on the next one: too many connections", Act::Error(TOO_MANY), Always, &[STOPPED_KEPT, UNRELEASED]),
    at(Login, "connection closed; error 1045 on the next one: password changed", Act::Error(DENIED), Always, &[STOPPED_KEPT, RELEASE_REFUSED]),
    on("server down for 1 s", Act::Down(Some(SECOND)), Once, &[RAN, RAN_BACK]),
    on("server down", Act::Down(None), Always, &[STOPPED_KEPT, UNRELEASED]),
    on("no response on any connection (black hole)", Act::BlackHole, Always, &[STOPPED_KEPT, UNRELEASED]),
];

#[rustfmt::skip]
const CALLS: &[Fault] = &[
    on("connection reset before the request arrives", Act::Cut, Once, &[RAN, RAN, RAN]),
    on("connection reset before the request arrives", Act::Cut, Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("connection closed before the request arrives", Act::HangUp, Once, &[RAN, RAN, RAN]),
    on("no response on this connection", Act::Hold, Once, &[RAN_LATE, RAN, RAN_LATE]),
    on("no response on any connection (black hole)", Act::BlackHole, Always, &[NO_ANSWER, STOPPED_KEPT, UNRELEASED]),
    on("executed, then connection reset instead of a response", Act::CutAfter, Once, &[RAN, RAN, RAN]),
    on("executed, then connection reset instead of a response", Act::CutAfter, Always, &[NO_ANSWER, STOPPED, UNHEARD]),
    on("executed, but no response", Act::HoldAfter, Once, &[RAN_LATE, RAN, RAN_LATE]),
    on("executed, but no response", Act::HoldAfter, Always, &[NO_ANSWER, STOPPED_KEPT, UNHEARD]),
    on("executed, half a response, then the connection is closed", Act::HalfAnswer, Once, &[RAN, RAN, RAN]),
    on("invalid response", Act::Garbage, Once, &[RAN, RAN, RAN]),
    on("server down for 1 s", Act::Down(Some(SECOND)), Once, &[RAN_BACK, RAN, RAN_BACK]),
    on("server down", Act::Down(None), Always, &[NO_ANSWER, STOPPED_KEPT, UNRELEASED]),
    on("executed, then server down for 1 s", Act::DownAfter(Some(SECOND)), Once, &[RAN_BACK, RAN, RAN_BACK]),
    on("executed, then server down", Act::DownAfter(None), Always, &[NO_ANSWER_KEPT, STOPPED_KEPT, UNHEARD]),
    on("request delayed by 0.5 s", Act::Late(HALF_A_SECOND), Once, &[RAN, RAN, RAN]),
    on("request delayed by 3 s, longer than dblock waits", Act::Late(THREE_SECONDS), Once, &[RAN_LATE_KEPT, RAN, RAN_LATE]),
    on("response delayed by 0.5 s", Act::LateAnswer(HALF_A_SECOND), Once, &[RAN, RAN, RAN]),
    on("response delayed by 3 s, longer than dblock waits", Act::LateAnswer(THREE_SECONDS), Once, &[RAN_LATE, RAN, RAN_LATE]),
    on("error 1213: deadlock", Act::Error(DEADLOCK), Once, &[RAN, RAN, RAN]),
    on("error 1213: deadlock", Act::Error(DEADLOCK), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1205: lock wait timeout", Act::Error(LOCK_WAIT), Once, &[RAN, RAN, RAN]),
    on("error 1205: lock wait timeout", Act::Error(LOCK_WAIT), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 3101: rolled back at commit (Group Replication)", Act::Error(ROLLED_BACK), Once, &[RAN, RAN, RAN]),
    on("error 3101: rolled back at commit (Group Replication)", Act::Error(ROLLED_BACK), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1180: during commit, not executed", Act::Error(AT_COMMIT), Once, &[RAN, RAN, RAN]),
    on("error 1180: during commit, not executed", Act::Error(AT_COMMIT), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1180: during commit, but executed", Act::ErrorAfter(AT_COMMIT), Once, &[RAN, RAN, RAN]),
    on("error 1180: during commit, but executed", Act::ErrorAfter(AT_COMMIT), Always, &[NO_ANSWER, STOPPED, UNHEARD]),
    on("error 1047: node not ready (Galera)", Act::Error(NOT_READY), Once, &[RAN, RAN, RAN]),
    on("error 1047: node not ready (Galera)", Act::Error(NOT_READY), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1053: server shutdown", Act::Error(SHUTDOWN), Once, &[RAN, RAN, RAN]),
    on("error 1053: server shutdown", Act::Error(SHUTDOWN), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1317: interrupted", Act::Error(INTERRUPTED), Once, &[RAN, RAN, RAN]),
    on("error 1317: interrupted", Act::Error(INTERRUPTED), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1290: the server is read-only (a failover)", Act::Error(READ_ONLY), Once, &[REFUSED, RAN, RAN]),
    on("error 1290: the server is read-only", Act::Error(READ_ONLY), Always, &[REFUSED, STOPPED, UNRELEASED]),
    on("error 2006: gone away, reported by a proxy", Act::Error(GONE), Once, &[RAN, RAN, RAN]),
    on("error 2006: gone away, reported by a proxy", Act::Error(GONE), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 2013: connection lost, reported by a proxy", Act::Error(LOST), Once, &[RAN, RAN, RAN]),
    on("error 2013: connection lost, reported by a proxy", Act::Error(LOST), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 9001: a proxy has no server", Act::Error(NO_BACKEND), Once, &[RAN, RAN, RAN]),
    on("error 9001: a proxy has no server", Act::Error(NO_BACKEND), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 12345: unknown error", Act::Error(UNHEARD_OF), Once, &[RAN, RAN, RAN]),
    on("error 12345: unknown error", Act::Error(UNHEARD_OF), Always, &[NO_ANSWER, STOPPED, UNRELEASED]),
    on("error 1045: access denied", Act::Error(DENIED), Once, &[REFUSED, RAN, RAN]),
    on("error 1045: access denied", Act::Error(DENIED), Always, &[REFUSED, STOPPED, RELEASE_REFUSED]),
];

#[rustfmt::skip]
const SIGNALLED: &[Fault] = &[
    on("no response on this connection", Act::Hold, Once, &[TERMINATED, TERMINATED]),
    on("no response on any connection (black hole)", Act::BlackHole, Once, &[TERMINATED, TERMINATED]),
    on("executed, but no response", Act::HoldAfter, Once, &[TERMINATED_KEPT, TERMINATED_KEPT]),
    on("request delayed by 3 s, longer than dblock waits", Act::Late(THREE_SECONDS), Once, &[TERMINATED, TERMINATED_KEPT]),
    on("response delayed by 0.5 s", Act::LateAnswer(HALF_A_SECOND), Once, &[TERMINATED, TERMINATED]),
    on("response delayed by 3 s, longer than dblock waits", Act::LateAnswer(THREE_SECONDS), Once, &[TERMINATED_KEPT, TERMINATED_KEPT]),
];
