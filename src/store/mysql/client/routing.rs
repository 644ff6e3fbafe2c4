//! Where a packet goes if its server turns out to be read-only.

use std::time::Duration;

use super::{ReadOnlyCheck, ReadOnlyServer, ReconnectingClient};
use crate::problem::problem;
use crate::store::StoreError;
use crate::store::mysql::primary::{PrimarySearch, only_reads};
use crate::store::sql::{Exchange, SqlClient as _};
use crate::system::clock;

impl ReconnectingClient {
    /// Sends a packet, which may take `longer` than the limit of a call.
    pub(super) fn run(&mut self, statements: &[String], longer: Duration) -> Exchange {
        if self.dialer.peek_deadline.is_some() {
            // A peek cannot log in, so it leaves the search for the primary to the renewal.
            self.run_on_current_host(statements, longer, ReadOnlyCheck::Before)
                .unwrap_or_else(|ReadOnlyServer| self.read_only_failure())
        } else if self.database.server.address.host_count() == 1 {
            self.run_on_only_host(statements, longer)
        } else {
            self.run_on_primary(statements, longer)
        }
    }

    /// Returns whether each packet gets a new connection, so that no user-level lock lasts.
    pub(in crate::store::mysql) fn reconnects_for_each_packet(&self) -> bool {
        self.is_only_host_read_only
    }

    /// Sends a packet to the URL's only host. A client that wants a lease writes nothing to a
    /// read-only server, even if its account may.
    ///
    /// The host may be a DNS name or a proxy that now leads to another server. Only reconnecting
    /// reveals that. The new connection answers a read even if its server is read-only too.
    fn run_on_only_host(&mut self, statements: &[String], longer: Duration) -> Exchange {
        if !self.wants_lease {
            return self.run_unchecked(statements, longer);
        }

        let is_read = only_reads(statements);
        if self.open.is_some()
            && let Ok(exchange) = self.run_unless_read_only(statements, longer)
        {
            return exchange;
        }
        if is_read {
            return self.run_unchecked(statements, longer);
        }
        self.run_unless_read_only(statements, longer)
            .unwrap_or_else(|ReadOnlyServer| self.read_only_failure())
    }

    fn run_unless_read_only(
        &mut self,
        statements: &[String],
        longer: Duration,
    ) -> Result<Exchange, ReadOnlyServer> {
        let answer = self.run_on_current_host(statements, longer, read_only_check(statements));
        self.is_only_host_read_only = answer.is_err();
        answer
    }

    fn run_on_primary(&mut self, statements: &[String], longer: Duration) -> Exchange {
        let is_read = only_reads(statements);
        if let Some(until) = self.reads_replica_until {
            if is_read && clock::now() < until {
                return self.run_unchecked(statements, longer);
            }
            self.disconnect();
        }

        let check = read_only_check(statements);
        let mut search = PrimarySearch::default();
        let no_primary = loop {
            if let Ok(exchange) = self.run_on_current_host(statements, longer, check) {
                return exchange;
            }
            if let Err(no_primary) = search.leave_replica(&mut self.dialer) {
                break no_primary;
            }
        };

        match no_primary.replica_for(self.database.server.replica_reads) {
            Some(replica) if is_read => {
                self.dialer.set_first_host(replica);
                self.read_replica(statements, longer, &no_primary.error)
            }
            _ => Exchange::failed(no_primary.error),
        }
    }

    fn read_replica(
        &mut self,
        statements: &[String],
        longer: Duration,
        reason: &StoreError,
    ) -> Exchange {
        let exchange = self.run_unchecked(statements, longer);
        if self.open.is_some() {
            // Finding the primary may take the whole connect timeout, too long to repeat for each
            // read.
            self.reads_replica_until = Some(clock::now() + self.dialer.limits.connect);
            self.add_advice(Some(format!(
                "using a replica's data, which may be out of date: {reason}"
            )));
        }
        exchange
    }

    fn run_unchecked(&mut self, statements: &[String], longer: Duration) -> Exchange {
        self.run_on_current_host(statements, longer, ReadOnlyCheck::Never)
            .unwrap_or_else(|ReadOnlyServer| self.read_only_failure())
    }

    fn read_only_failure(&self) -> Exchange {
        let text = problem!("{self} is read-only", "list the primary in the URL");
        Exchange::failed(StoreError::ReadOnly(text))
    }
}

fn read_only_check(statements: &[String]) -> ReadOnlyCheck {
    if only_reads(statements) {
        ReadOnlyCheck::Before
    } else {
        ReadOnlyCheck::BeforeAndAfter
    }
}
