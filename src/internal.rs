//! What the integration tests and the benchmarks use beyond the library. Any version may change it.
//!
//! With a Cargo feature instead, `cargo run` and the tests would not share a build.

pub mod cli {
    pub use crate::cli::{StoreArgs, command, completions};
}

pub mod client {
    use crate::client::Client;
    use crate::store::Endpoint;

    /// Returns a client whose stores come from this endpoint, which may inject faults.
    #[must_use]
    pub fn from_endpoint(endpoint: Box<dyn Endpoint>) -> Client {
        Client::from_endpoint(endpoint)
    }
}

pub mod exit {
    pub use crate::exit::TABLE;
}

pub mod job {
    pub mod child {
        pub use crate::job::child::{Change, Job, JobSpec};
    }
}

pub mod lock {
    pub use crate::lock::grant::Ttl;
    pub use crate::lock::history::{Cause, Ending, Ends, HOUR, Query, Skip, Skips};
    pub use crate::lock::key::KEY_MAX_BYTES;
    pub use crate::lock::pause::{PAUSE_TTL, PauseChange, Pauser};
    pub use crate::lock::request::{Request, Terms, slot_of};
    pub use crate::lock::row::{Now, Row};
    pub use crate::lock::slots::{BLOCK_SLOT, SCHEDULE_SLOT, SLOTS_MAX};
    pub use crate::lock::{
        Claimant, Entry, Grant, Holder, Key, Kind, Owner, Revocation, State, Token, Waiter,
    };

    pub mod rules {
        pub use crate::lock::rules::{
            Rows, acquire, block, forget, holders, release, renew, revoke, unblock,
        };
    }
}

pub mod option_file {
    pub use crate::config::option_file::Found;
}

pub mod schedule {
    use std::time::Duration;

    use crate::lock::{Grant, Key};
    pub use crate::records::fixtures::{describe_expected_job, save_generated_job};
    use crate::records::{Job, StartId};
    use crate::schedule::{CheckIn, Every, ScheduledStart, Stage};
    use crate::store::{Backend, StoreError};
    use crate::system::clock;

    /// Checks in with a shared lease, as a start of a job with these crontab fields does. Returns
    /// whether it may run the job.
    ///
    /// # Errors
    ///
    /// If the store fails.
    pub fn begin_overlapping_run(
        store: &mut dyn Backend,
        grant: &Grant,
        fields: &str,
    ) -> Result<bool, StoreError> {
        let Ok(calendar) = fields.parse() else {
            return Ok(false);
        };
        let mut start = ScheduledStart::starting_at(Every::Calendar(calendar), clock::host_time());
        start.identity.id = StartId::new(grant.slot.into(), true);
        start.identity.job.host = format!("host-{}", grant.slot);

        let answer = store.check_in(&CheckIn {
            key: grant.key.clone(),
            start,
            waited: Duration::ZERO,
            stage: Stage::Granted(grant.token),
        })?;
        Ok(answer.skip_reason.is_none())
    }

    /// What the contract suite checks of a stored schedule.
    #[derive(Debug, PartialEq, Eq)]
    pub struct Schedule {
        pub key: Key,
        pub every: Duration,
        /// The host of the last success.
        pub host: Option<String>,
        /// The time since then, or else since the job became known.
        pub ago: Duration,
    }

    impl From<Job> for Schedule {
        fn from(job: Job) -> Self {
            Self {
                key: job.key.clone(),
                every: job.interval(),
                host: job.last_success().map(|(host, _)| host.to_owned()),
                ago: job.time_since_done_or_created(),
            }
        }
    }
}

pub mod store {
    pub use crate::lock::answer::{Acquired, End, Released, Renewed, Revive};
    pub use crate::records::Mark;
    pub use crate::store::address::endpoint;
    pub use crate::store::contract::answers::{Page, Place, Swept};
    pub use crate::store::contract::declarations::Declarations;
    pub use crate::store::contract::endpoint::{Endpoint, Limits};
    pub use crate::store::contract::history::{Recent, Retention, Span};
    pub use crate::store::contract::{
        Admin, Amendment, Backend, History, Link, Locks, Records, Rule, RuleAnswer,
        WAITER_FORGOTTEN, Waiters,
    };
    pub use crate::store::queue::QueueStep;
    pub use crate::store::settings::secret::Secret;
    pub use crate::store::{Initialized, StoreError};

    pub mod memory {
        pub use crate::store::memory::{Access, Memory, MemoryStore};
    }

    pub mod retry {
        pub use crate::store::retry::retry_until;
    }
}

pub mod system {
    pub mod clock {
        pub use crate::system::clock::{Tick, now, time_of_day};
    }

    pub mod processes {
        pub use crate::system::processes::{
            Ended, Scope, await_end, children, descendants, kill_children, kill_descendants, signal,
        };
    }

    pub mod signals {
        pub use crate::system::signals::Inherited;
    }
}
