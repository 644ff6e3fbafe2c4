//! Runs the current test again, in a process of its own.

use std::{env, thread};

use super::TOO_SLOW;
use super::cleanup;
use super::dblock::Dblock;
use super::host_names::may_name_hosts;
use super::kernel::refusing;

const IS_RERUN: &str = "TEST_IS_ON_ITS_OWN";

/// Calls `test` in a new process.
pub(crate) fn in_own_process(test: impl FnOnce()) {
    rerun(r#"exec "$@""#, test);
}

/// Calls `test` in a new process, in which a system call fails.
pub(crate) fn without_system_call(call: i64, test: impl FnOnce()) {
    if env::var_os(IS_RERUN).is_some() {
        return test();
    }

    let folder = cleanup::directory();
    let older_kernel = refusing(folder.path(), call, 0, 0);
    rerun(&format!(r#"exec {older_kernel} "$@""#), test);
}

/// Calls `test` in a new pid namespace, whose processes all die when it is over.
pub(crate) fn in_own_pid_namespace(test: impl FnOnce()) {
    if env::var_os(IS_RERUN).is_none() && !may_name_hosts() {
        return;
    }

    // The shell stays as the namespace's init, and reaps the orphans.
    let launcher = r#"[ "$(id -u)" = 0 ] || user=--map-current-user
        exec unshare $user --pid --fork --mount-proc --kill-child sh -c '"$@"; exit' sh "$@""#;
    rerun(launcher, test);
}

fn rerun(launcher: &str, test: impl FnOnce()) {
    if env::var_os(IS_RERUN).is_some() {
        return test();
    }

    let folder = cleanup::directory();
    let current = thread::current();
    let name = current.name().expect("the test's name");
    let output = Dblock::shell(launcher)
        .arg("sh")
        .arg(env::current_exe().expect("this program"))
        .args(["--exact", "--nocapture", "--test-threads=1", name])
        .env(IS_RERUN, "1")
        // The end of a pid namespace also kills the process that would clean up.
        .env("TMPDIR", folder.path())
        .cwd(folder.path())
        .run_long();

    // Pass the reason on, so that `tests/run` retries only what it would have retried anyway.
    let panics = output.stderr_text().matches("panicked at").count();
    let was_only_slow = panics > 0 && panics == output.stderr_text().matches(TOO_SLOW).count();
    let has_passed = output.text().contains(" 1 passed");
    assert!(
        has_passed || !was_only_slow,
        "{TOO_SLOW}: {}",
        output.stderr_text()
    );
    assert!(has_passed, "{}{}", output.text(), output.stderr_text());
}
