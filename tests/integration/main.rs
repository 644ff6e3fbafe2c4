//! Black-box tests of dblock, and tests of its stores, in one binary.
//!
//! The directories mirror `src/`: each test is filed under the code that it mainly covers.
//!
//! `tests/run` installs what they need and runs them. They start their own servers and leave
//! nothing behind, however they end.

// Without all stores there is nothing to compare; the features alone are
// covered by the unit tests.
#![cfg(all(
    feature = "etcd",
    feature = "mysql",
    feature = "postgres",
    feature = "redis",
    feature = "sqlite",
    feature = "zookeeper"
))]
#![expect(
    clippy::disallowed_methods,
    reason = "tests stand outside of the program whose modules the list keeps apart"
)]
#![expect(
    clippy::expect_used,
    reason = "what must not fail in a test fails the test"
)]

mod support;

mod advice;
mod client;
mod compat;
mod crontab_keys;
mod examples;
mod exit_codes;
mod generated;
mod harness;
mod layers;
mod library;
mod manual;
mod packaging;
mod recipes;
mod replay;
mod stored_format;
mod surface;

mod system {
    mod adverse;
    mod clocks;
    mod forks;
    mod kernel;
    mod namespaces;
    mod signals;
    mod terminal;
}
mod lock {
    pub(crate) mod contention;
    mod fencing;
    pub(crate) mod pairs_of_users;
    pub(crate) mod readers;
    mod rules;
}
mod store {
    pub(crate) mod clusters;
    mod connections;
    mod contract;
    mod cost;
    mod endless_answers;
    mod ensembles;
    mod etcd;
    mod failover;
    mod faults;
    mod fleet;
    mod growth;
    mod impostors;
    mod limits;
    mod lock_file;
    mod logins;
    mod postgres;
    mod queue_length;
    mod redis;
    mod row_count;
    mod row_lock;
    mod schema_advice;
    mod sessions;
    mod upgrade;
    mod zookeeper;
}
mod lease {
    mod failover;
    mod late_success;
    mod loss;
    mod revocation;
    mod slow_logins;
    mod takeover;
    mod waiting;
}
mod job {
    mod capture;
    mod endings;
    mod guard;
    mod last_killer;
    mod nesting;
    mod setsid;
    mod slow_listing;
    mod steps;
    mod stopping;
    mod tree;
    mod unkillable;
}
mod config {
    mod forms;
    mod limits;
    mod option_files;
    mod password_files;
    mod secrets;
    mod sections;
    mod settings;
}
mod output {
    mod errors;
    mod logs;
    mod text;
}
mod commands {
    mod after;
    mod alert;
    mod alert_channels;
    mod alert_without_writes;
    mod alert_words;
    mod block;
    mod block_with_command;
    mod check;
    mod completions;
    mod crontab;
    mod diagnosis;
    pub(crate) mod doctor;
    mod every;
    mod force_release;
    mod full_history;
    mod history;
    mod hooks;
    mod hosts;
    mod incidents;
    mod interruptions;
    mod lease;
    mod many_jobs;
    mod mismatches;
    mod month;
    mod new_jobs;
    mod once_only;
    mod other_runs;
    mod overlap;
    mod patterns;
    mod pauses;
    mod prefer;
    mod resolve;
    mod retention;
    mod retire;
    mod run;
    mod safe_defaults;
    mod schedules;
    mod secrets_in_output;
    mod services;
    mod sick_host;
    mod silences;
    mod suggestions;
    mod summary;
    mod watch;
    mod what_happened;
    mod while_pid;
}
