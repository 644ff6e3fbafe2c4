//! The check and the conversion agree with the real cron programs, each on a throwaway host.

mod busybox;
mod debian;
mod rerun;
mod starts;

use std::fs;
use std::time::Duration;

use crate::support::cron_host::CronHost;
use crate::support::dblock::Output;
use crate::support::skip::skipped;
use crate::support::store::TestStore;

/// Enough for two ticks of cron, or for some hundred checks on a busy machine.
const LIMIT: Duration = Duration::from_secs(240);

struct Site {
    // The host comes first, so that it is gone before its folder is.
    host: CronHost,
    store: TestStore<'static>,
}

impl Site {
    /// Returns `None`, and reports a skip, if this machine cannot make the host.
    fn new() -> Option<Self> {
        let store = TestStore::embedded();
        let shared = store.file("shared");
        fs::create_dir(&shared).expect("a folder");

        let host = CronHost::boot_with_cron_only("web-1", &shared)
            .map_err(skipped)
            .ok()?;
        let settings = "url = 'sqlite:/run/shared/locks'\n";
        host.write("/etc/dblock/config.toml", settings);
        Some(Self { host, store })
    }

    /// Runs a script as root, in the shared folder.
    fn run(&self, script: &str) -> Output {
        let script = format!("cd /run/shared || exit\n{script}");
        self.host.shell("root", &script).start().wait_within(LIMIT)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.store.file("shared").join(name), text).expect("a file");
    }

    /// Returns the text of a shared file, or nothing if it does not exist yet.
    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.store.file("shared").join(name)).unwrap_or_default()
    }
}
