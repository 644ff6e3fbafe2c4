//! A host of a replay, with its own name, files and clocks.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tempfile::TempDir;

use super::script::{Call, Fault};
use crate::support::cleanup;
use crate::support::dblock::{Dblock, PROGRAM};

/// Runs in new namespaces. If SIGINT is ignored, `force-release` pauses on the clock of `host.c`.
/// Opening ptmx(4) gives a terminal.
const ENTER: &str = r#"
hostname "$NAME" && mount --bind "$FILES/etc" /etc || exit
trap '' INT
[ -z "$HAS_TERMINAL" ] || exec </dev/ptmx
LD_PRELOAD=$HOST_LIBRARY exec "$@"
"#;

/// Lasts until it gets a signal.
const JOB: &str = r#"#!/bin/sh
trap 'exit 0' USR1
trap 'exit 3' USR2
echo "$$ $DBLOCK_DUE" >"$RECORD"
read -r nothing <>"$FILES/silence"
"#;

const RECIPIENT: &str = r#"#!/bin/sh
[ -z "$RECIPIENT_FAILS" ] && cat "$DBLOCK_JSON_FILE" >>"$RECORD"
"#;

pub(super) struct Host {
    name: String,
    files: TempDir,
    /// What `host.c` reads.
    shared: File,
    pub(super) clock_error: i64,
}

impl Host {
    pub(super) fn new(host_name: &str) -> Self {
        let files = cleanup::directory();
        let path = |name| files.path().join(name);
        fs::create_dir(path("opt")).expect("a folder");
        fs::create_dir(path("etc")).expect("a folder");
        fs::write(path("etc/machine-id"), host_name).expect("a file");
        mkfifo(&path("silence"), Mode::S_IRWXU).expect("a pipe");
        let new = Self {
            name: host_name.to_owned(),
            shared: File::create(path("host")).expect("a file"),
            files,
            clock_error: 0,
        };
        new.install("notify", RECIPIENT);
        new.install_job("migrate");
        new
    }

    fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    fn install(&self, name: &str, text: &str) {
        let path = self.path(&format!("opt/{name}.sh"));
        if !path.exists() {
            fs::write(&path, text).expect("a file");
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("a mode");
        }
    }

    pub(super) fn install_job(&self, name: &str) {
        self.install(name, JOB);
    }

    pub(super) fn remove_job(&self, name: &str) {
        fs::remove_file(self.path(&format!("opt/{name}.sh"))).ok();
    }

    /// `TZ` would not do: `crontab --declare` takes it for the zone of a shell, and not of cron.
    pub(super) fn set_zone(&self, zone: &str) {
        let link = self.path("etc/localtime");
        fs::remove_file(&link).ok();
        symlink(Path::new("/usr/share/zoneinfo").join(zone), link).expect("a link");
    }

    pub(super) fn lose_files(&self) {
        fs::remove_dir_all(self.path("state")).ok();
    }

    /// Sets its clocks, and whether it can reach the store.
    pub(super) fn update(&self, now: i64, faults: &[Fault]) {
        let is_cut_off = faults.contains(&Fault::StoreUnreachable);
        let numbers = [now, now + self.clock_error, is_cut_off.into()].map(i64::to_ne_bytes);
        let written = self.shared.write_all_at(numbers.as_flattened(), 0);
        written.expect("the file can be written");
    }

    /// Returns a call on this host, and the file in which its job or its recipient will write. Each
    /// call of a replay needs its own `number`.
    pub(super) fn prepare(
        &self,
        call: &Call,
        number: usize,
        faults: &[Fault],
    ) -> (Dblock, PathBuf) {
        // The hosts must have the same commands, so `PATH` leads to each one's own programs.
        let localize = |text: &String| text.replace("/opt/", "");
        let mut words = Vec::from_iter(call.words[1..].iter().map(localize));
        if let (Some(crontab), Some(word)) = (&call.crontab, words.last_mut()) {
            fs::write(self.path("crontab"), localize(crontab)).expect("a file");
            *word = self.path("crontab").display().to_string();
        }
        let record = self.path(&format!("record-{number}"));
        let flag = |is_set| if is_set { "1" } else { "" };
        let recipient_fails = faults.contains(&Fault::RecipientFails);
        let dblock = Dblock::program("unshare")
            .args(["-rum", "sh", "-c", ENTER, "-"])
            .arg(PROGRAM)
            .args(words)
            .cwd(Path::new("/"))
            .env(
                "PATH",
                format!("{}:/usr/bin:/bin", self.path("opt").display()),
            )
            .env("XDG_STATE_HOME", self.path("state"))
            .env("NAME", &self.name)
            .env("FILES", self.files.path())
            .env("HOST_FILE", self.path("host"))
            .env("CALL_NUMBER", number.to_string())
            .env("RECORD", &record)
            .env("HAS_TERMINAL", flag(call.has_terminal))
            .env("RECIPIENT_FAILS", flag(recipient_fails));
        (dblock, record)
    }
}
