//! The servers other than MariaDB. `tests/levels` goes by a test's name to have them fetched, and to keep
//! the test out of the quick level.

use std::thread;

/// Fails unless the name of the running test says that it needs this server, such as `redis`.
#[track_caller]
pub(crate) fn assert_test_names(server: &str) {
    let thread = thread::current();
    // The benchmarks, and the threads that a test starts, have no test's name.
    let Some(test) = thread.name().filter(|name| *name != "main") else {
        return;
    };

    assert!(
        test.contains(server) || test.contains("every_store"),
        "{test} needs {server}, so its name has to say that: see docs/development/testing.md"
    );
}
