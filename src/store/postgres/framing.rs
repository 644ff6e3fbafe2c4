//! The statements around each transaction of a packet. Pure.

use std::time::Duration;

use crate::store::sql::{Exchange, Handle, Packet, StatementResult};

/// The number of statements that `text` adds before each transaction, and again after it.
const FRAME_STATEMENT_COUNT: usize = 2;

/// Returns the text for a client that waits up to `limit`, which the server must not exceed.
///
/// The settings override presets and end with the transaction, so they do not leak to other clients
/// of a pool. BEGIN comes last and takes the earlier statements into its transaction ("Multiple
/// Statements in a Simple Query" in PostgreSQL's manual). An error therefore leaves no aborted
/// transaction open, which would cost a round trip, or the connection to a pool.
pub(super) fn frame_packet(packet: &Packet, limit: Duration) -> String {
    let limit = limit.as_millis().clamp(2, i32::MAX as u128);
    // A lease has to reach a synchronous standby, but need not wait for its replay.
    let durable = "CASE WHEN s='remote_write' THEN s ELSE 'on' END";
    let settings = [
        ("search_path", "'pg_catalog'"),
        ("lock_timeout", &format!("'{}'", limit / 2)),
        ("statement_timeout", &format!("'{}'", limit * 9 / 10)),
        ("synchronous_commit", durable),
        // Only a warning reveals that no standby has confirmed a commit.
        ("client_min_messages", "'warning'"),
        // With `row_security` off, a policy causes an error instead of hiding a holder.
        ("row_security", "'off'"),
        ("jit", "'off'"),
    ];
    let set_all = settings
        .map(|(name, value)| format!("pg_catalog.set_config('{name}',{value},true)"))
        .join(",");

    let framed = packet.transactions().map(|statements| {
        format!(
            "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n\
             SELECT pg_catalog.pg_backend_pid() AS pid,{set_all} \
             FROM pg_catalog.current_setting('synchronous_commit') AS s;\n{};\nBEGIN;COMMIT;\n",
            statements.join(";\n")
        )
    });
    framed.collect()
}

/// Returns the id of the server's process, from the results of [`frame_packet`].
pub(super) fn backend_pid(results: &[StatementResult]) -> Option<i32> {
    results.get(1)?.cell(0)
}

/// Keeps those results of [`frame_packet`] that belong to committed transactions. Sets no error.
pub(super) fn keep_committed_results(
    packet: &Packet,
    mut results: Vec<StatementResult>,
) -> (Exchange, Progress) {
    let mut exchange = Exchange::default();
    for statements in packet.transactions() {
        let end = FRAME_STATEMENT_COUNT + statements.len();
        let answered = results.len();
        if answered < end + FRAME_STATEMENT_COUNT {
            if (FRAME_STATEMENT_COUNT..end).contains(&answered) {
                exchange.stopped = Some(Handle(
                    exchange.results.len() + answered - FRAME_STATEMENT_COUNT,
                ));
            }
            return if answered > end {
                (exchange, Progress::Unknown)
            } else {
                (exchange, Progress::BeforeCommit)
            };
        }

        let own = results
            .drain(..end + FRAME_STATEMENT_COUNT)
            .take(end)
            .skip(FRAME_STATEMENT_COUNT);
        exchange.results.extend(own);
    }

    if results.is_empty() {
        (exchange, Progress::Complete)
    } else {
        (Exchange::default(), Progress::Unknown)
    }
}

/// How far the server got with a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Complete,
    BeforeCommit,
    /// At a COMMIT, or beyond the last statement.
    Unknown,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_counts_only_once_its_transaction_is_committed() {
        let mut packet = Packet::default();
        let first = packet.push("a");
        packet.commit();
        let second = packet.push("b");
        packet.commit();
        assert_eq!(
            frame_packet(&packet, Duration::MAX).matches(';').count(),
            10
        );
        for (count, progress, known) in [
            (3, Progress::BeforeCommit, [None, None]),
            (4, Progress::Unknown, [None, None]),
            (7, Progress::BeforeCommit, [Some(2), None]),
            (10, Progress::Complete, [Some(2), Some(7)]),
            (11, Progress::Unknown, [None, None]),
        ] {
            let result = |affected| StatementResult {
                affected,
                rows: Vec::new(),
            };
            let (exchange, reached) =
                keep_committed_results(&packet, (0..count).map(result).collect());
            let found = [first, second].map(|index| Some(exchange.get(index)?.affected));
            assert_eq!((reached, found), (progress, known), "{count}");
            assert_eq!(exchange.stopped, (count == 7).then_some(second));
        }
    }
}
