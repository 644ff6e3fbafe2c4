//! A wall clock that a test can step while programs run, using libfaketime. `tests/run` installs
//! it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use tempfile::TempDir;

use super::cleanup::{self, Shell};
use super::dblock::Dblock;
use super::jobs::quoted;

/// Prints the environment that gives a program a fake clock, and keeps its resources until stdin
/// closes.
///
/// libfaketime leaves a semaphore and a piece of shared memory behind for each
/// process that is killed. Those that `faketime` itself makes are shared by
/// all, and it removes them at its end.
///
/// `-m` selects the thread-safe library. With the other, about one reading in a thousand by
/// concurrent threads returns the real time, which ends a lease early.
const KEEP: &str = r#"
exec faketime -m -f +0 \
    sh -c 'echo "$LD_PRELOAD"; echo "$FAKETIME_SHARED"; unset LD_PRELOAD; exec cat >&2'
"#;

/// A clock with an offset from this host's.
#[derive(Debug)]
pub(crate) struct FalseClock {
    /// Keeps what the processes under this clock share.
    _shell: Shell,
    files: TempDir,
    library: String,
    shared: String,
}

impl FalseClock {
    /// Returns a clock that is still correct.
    #[track_caller]
    pub(crate) fn new() -> Self {
        // faketime fails if a killed process with the same pid has left its semaphore behind.
        let start = |_| {
            let shell = Shell::start(KEEP, &[]);
            let (library, shared) = (shell.answer(), shell.answer());
            (!shared.is_empty()).then_some((shell, library, shared))
        };
        let (shell, library, shared) = (0..5)
            .find_map(start)
            .expect("faketime is not installed; tests/run installs what the tests need");
        let clock = Self {
            _shell: shell,
            files: cleanup::directory(),
            library,
            shared,
        };
        clock.set_offset_ms(0);
        clock
    }

    fn file(&self) -> PathBuf {
        self.files.path().join("offset")
    }

    /// Steps the clock to this offset from the host's.
    #[track_caller]
    pub(crate) fn set_offset_ms(&self, offset: i64) {
        let seconds = format!(
            "{}{}.{:03}\n",
            if offset < 0 { '-' } else { '+' },
            offset.abs() / 1000,
            offset.abs() % 1000
        );
        self.write(&seconds);
    }

    /// Stops the clock at a moment, in milliseconds since 1970. The programs under it must be in UTC.
    #[track_caller]
    pub(crate) fn stop_at_ms(&self, moment: i64) {
        // libfaketime reads the fraction as a float, which may round it down.
        let moment = Timestamp::from_microsecond(moment * 1000 + 500).expect("a time");
        self.write(&moment.strftime("%Y-%m-%d %H:%M:%S%.6f\n").to_string());
    }

    #[track_caller]
    fn write(&self, setting: &str) {
        // Atomically, because it is read whenever a program asks for the time.
        let new = self.files.path().join("new");
        fs::write(&new, setting).expect("the offset can be written");
        fs::rename(&new, self.file()).expect("the offset can be put in place");
    }

    /// Steps the clock to a moment, in seconds since 1970 UTC.
    #[track_caller]
    pub(crate) fn set_to(&self, moment: i64) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_or(0, |now: Duration| now.as_millis());
        self.set_offset_ms(moment * 1000 - i64::try_from(now).expect("a time fits"));
    }

    /// Returns the environment of a program under this clock.
    ///
    /// By default, libfaketime also fakes `CLOCK_MONOTONIC` and `CLOCK_BOOTTIME`, which cannot be
    /// stepped on a real host.
    fn environment(&self) -> [(&'static str, String); 5] {
        let file = self.file();
        [
            ("LD_PRELOAD", self.library.clone()),
            ("FAKETIME_SHARED", self.shared.clone()),
            (
                "FAKETIME_TIMESTAMP_FILE",
                file.to_str().expect("the path is UTF-8").to_owned(),
            ),
            ("FAKETIME_NO_CACHE", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ]
    }

    /// Makes a call on a host whose time of day is this clock's.
    pub(crate) fn on_the_host_of(&self, call: Dblock) -> Dblock {
        let variables = self.environment().into_iter();
        variables.fold(call, |call, (name, value)| call.env(name, value))
    }

    /// Returns a wrapper that runs a program with this clock, in a time zone.
    #[track_caller]
    pub(crate) fn wrap(&self, program: &Path, zone: &str) -> PathBuf {
        let mut script = format!("#!/bin/sh\nexport TZ={}", quoted(zone));
        for (name, value) in self.environment() {
            script.push_str(&format!(" {name}={}", quoted(&value)));
        }
        let program = quoted(program.to_str().expect("the path is UTF-8"));
        script.push_str(&format!("\nexec {program} \"$@\"\n"));
        let path = self.files.path().join("program");
        fs::write(&path, script).expect("the program can be written");
        let mode = fs::Permissions::from_mode(0o755);
        fs::set_permissions(&path, mode).expect("the mode can be set");
        path
    }
}
