//! Test support: servers, faulty proxies, calls of dblock, and bounded waits.

pub(crate) mod certificates;
pub(crate) mod cleanup;
pub(crate) mod cluster;
pub(crate) mod cron_host;
pub(crate) mod daemon;
pub(crate) mod database;
pub(crate) mod dblock;
pub(crate) mod etcd;
pub(crate) mod exim;
pub(crate) mod faketime;
pub(crate) mod faulty;
pub(crate) mod fleet;
pub(crate) mod frozen;
pub(crate) mod further_stores;
pub(crate) mod host_names;
pub(crate) mod jobs;
pub(crate) mod kernel;
pub(crate) mod mysql_proxy;
pub(crate) mod network;
pub(crate) mod outcome;
pub(crate) mod own_process;
pub(crate) mod ports;
pub(crate) mod postgres;
pub(crate) mod process;
pub(crate) mod process_marks;
pub(crate) mod proxy;
pub(crate) mod pty;
pub(crate) mod redis;
pub(crate) mod router;
pub(crate) mod running;
pub(crate) mod server;
pub(crate) mod skip;
pub(crate) mod soak;
pub(crate) mod store;
pub(crate) mod turns;
pub(crate) mod users;
pub(crate) mod wait;
pub(crate) mod wire;
pub(crate) mod zookeeper;

/// The password of all tests. No output may contain it.
pub(crate) const PASSWORD: &str = "s3cr3t-pw";

/// The variable through which dblock gets it.
pub(crate) const PASSWORD_VARIABLE: &str = "DBLOCK_PASSWORD";

/// Returns the repetitions of a slow test that this run tries: every eighth in `tests/run` and
/// `.ci/run`, and otherwise all. The test's name must begin with `sampled_`, by which
/// `tests/long` finds it.
#[track_caller]
pub(crate) fn sample<T>(repetitions: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or_default();
    assert!(
        test.contains("::sampled_"),
        "{test} would never run in full"
    );
    let is_sampled = std::env::var_os("DBLOCK_TEST_SAMPLE").is_some();
    repetitions
        .into_iter()
        .step_by(if is_sampled { 8 } else { 1 })
}

/// Asserts a safety property: one holder at a time, rising tokens, a job that is dead before its
/// lease expires, a truthful status. It fails as `assert!` does, and tells the reader of the failure
/// that the guarantee is at stake.
macro_rules! assert_promise {
    ($holds:expr, $($text:tt)+) => {
        assert!($holds, "PROMISE BROKEN: {}", format_args!($($text)+))
    };
}
pub(crate) use assert_promise;

/// Begins the message of a failure that a busy machine can cause. `tests/run` retries a test only if
/// each of its failures begins with this.
pub(crate) const TOO_SLOW: &str = "TOO SLOW";

/// Asserts an upper bound on a duration, and lets `tests/run` retry the test if it is exceeded.
///
/// Check the outcome first, or a wrong one hides behind a slow one. The end of a lease is no such
/// bound: a job that outlives it fails with [`assert_promise`].
macro_rules! assert_in_time {
    ($holds:expr, $($text:tt)+) => {
        assert!($holds, "{}: {}", $crate::support::TOO_SLOW, format_args!($($text)+))
    };
}
pub(crate) use assert_in_time;

/// Generates a test on a file, on MariaDB and on PostgreSQL from each function that takes a store.
///
/// Use it for behaviour that depends on the store. A job's environment, exit statuses, hooks, logs
/// and signals do not: see [`on_one_store`].
macro_rules! on_sql_stores {
    ($($test:ident),+ $(,)?) => {
        mod embedded {
            use crate::support::store::TestStore;
            $(#[test] fn $test() { super::$test(&TestStore::embedded()); })+
        }
        mod on_server {
            use crate::support::store::TestStore;
            $(#[test] fn $test() { super::$test(&TestStore::on_server()); })+
        }
        mod on_postgres {
            use crate::support::store::TestStore;
            $(#[test] fn $test() { super::$test(&TestStore::postgres()); })+
        }
        mod on_pooled_postgres {
            use crate::support::postgres::Mode;
            use crate::support::store::TestStore;
            $(
                #[test]
                #[ignore = "tests/matrix postgres"]
                fn $test() { super::$test(&TestStore::pooled(Mode::Transaction)); }
            )+
        }
    };
}
pub(crate) use on_sql_stores;

/// Generates a test on the embedded store, which is the fastest, from each function that takes a
/// store.
macro_rules! on_one_store {
    ($($test:ident),+ $(,)?) => {
        mod embedded_alone {
            use crate::support::store::TestStore;
            $(#[test] fn $test() { super::$test(&TestStore::embedded()); })+
        }
    };
}
pub(crate) use on_one_store;
