//! Tests that cannot run on this machine or this store.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::{env, thread};

/// Reports that the test is skipped, wholly or in part. Call it on the test's own thread, which has
/// the test's name.
///
/// libtest counts such a test as passed. `tests/run` corrects that from the file in
/// `DBLOCK_TEST_SKIPS`, and `.ci/run` accepts only the reasons in `.ci/allowed-skips`.
pub(crate) fn skipped(why: &str) {
    let thread = thread::current();
    let test = thread.name().expect("this is the test's own thread");
    let why = why.trim().replace('\n', " ");
    // The line is written at once, so that those of concurrent tests do not mix.
    let line = format!("SKIPPED: {test} ({why})\n");
    let written = match env::var_os("DBLOCK_TEST_SKIPS") {
        Some(path) => {
            let file = OpenOptions::new().append(true).open(path);
            file.and_then(|mut file| file.write_all(line.as_bytes()))
        }
        // libtest does not capture this.
        None => io::stderr().write_all(line.as_bytes()),
    };
    written.expect("the skip can be reported");
}
