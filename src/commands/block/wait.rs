//! `dblock block --wait`: waits until the jobs that were running have ended.

use std::time::Duration;

use anyhow::Error;

use crate::commands::listing::{RowFilter, for_each_row};
use crate::commands::session::Session;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Holder, Key, State};
use crate::output::{self, sentences};
use crate::system::clock;

const POLL: Duration = Duration::from_millis(500);

/// Waits until none of `keys`, which must be sorted, is held. No job can start unnoticed: a run
/// commits its row before it checks for a block, so a run with no row yet will see the block.
pub(super) fn wait_until_free(
    session: &mut Session,
    keys: &[&Key],
    limit: Duration,
) -> Result<Exit, Error> {
    let console = session.console;
    let give_up = clock::now() + limit;
    // A deployment that runs under dblock holds a lease too, and must not wait for itself.
    let outers = config::outer_leases().unwrap_or_default();
    let is_own = |row: &Holder| outers.iter().any(|outer| outer.owner == row.grant.owner);
    let filter = match keys {
        [key] => RowFilter::for_keys(vec![(*key).clone()]),
        _ => RowFilter::default(),
    };

    let mut must_announce_wait = console.shows_waiting_to_a_person();
    loop {
        let mut holders = Vec::new();
        let mut blocks = 0;
        for_each_row(session, &filter, |row| {
            if keys.binary_search(&&row.grant.key).is_err() {
                return;
            }
            if row.state == State::Blocked {
                blocks += 1;
            } else if row.state.is_live() && !is_own(&row) {
                holders.push(row);
            }
        })?;

        let is_blocked = blocks == keys.len();
        if holders.is_empty() && is_blocked {
            return Ok(Exit::SUCCESS);
        }

        let obstacles = holders
            .chunk_by(|a, b| a.grant.key == b.grant.key)
            .map(|rows| output::explain_busy(&rows[0].grant.key, rows));
        if !is_blocked || clock::now() >= give_up {
            for obstacle in obstacles {
                console.warn(&obstacle);
            }
            if is_blocked {
                let waited = output::format_duration(limit);
                console.warn(&format!(
                    "gave up waiting after {waited}; the block stays in place"
                ));
            } else {
                console.warn(&"gave up waiting, because the block has ended; jobs can start again");
            }
            return Ok(Status::Busy.into());
        }

        if must_announce_wait {
            must_announce_wait = false;
            for obstacle in obstacles {
                console.report_waiting(&sentences::with_queue_position(&obstacle, None));
            }
        }
        clock::pause(POLL.min(give_up - clock::now()));
    }
}
