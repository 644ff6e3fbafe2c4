//! A proxy under which `ROW_COUNT()` is wrong in a packet of several statements, as RDS Proxy may be.

use std::sync::LazyLock;

use nix::sys::signal::Signal::SIGTERM;

use crate::support::dblock::Dblock;
use crate::support::fleet::due_half_a_day_ago;
use crate::support::proxy::Proxy;
use crate::support::store::TestStore;
use crate::support::wait;

static DAILY: LazyLock<String> = LazyLock::new(|| format!("{} --grace 1d", due_half_a_day_ago()));

/// A store, and the way to it.
struct Site {
    url: String,
    _proxy: Proxy,
    store: TestStore<'static>,
}

impl Site {
    fn new(is_row_count_wrong: bool) -> Self {
        let store = TestStore::on_one_server();
        let (url, proxy) = store.proxy();
        if is_row_count_wrong {
            proxy.replace_in_requests("ROW_COUNT()", "(-1)       ");
        }
        Self {
            url,
            _proxy: proxy,
            store,
        }
    }

    fn call(&self, words: &str) -> Dblock {
        let words = words.replace("DAILY", &DAILY);
        let call = self.store.shell(&format!("exec dblock {words}"));
        call.env("DBLOCK_URL", &self.url)
            .env("XDG_STATE_HOME", self.store.file("state"))
            // The history has the directory.
            .cwd(std::path::Path::new("/"))
    }

    /// Returns the stored records and the history, without the times and ids that differ anyway.
    fn contents(&self) -> String {
        let records = self.store.query(
            "SELECT lock_key, slot, REGEXP_REPLACE(CONCAT_WS('', host, user_name, command, note), \
             '[0-9a-f-]{36}|[0-9]{3,}|(?<=took.:|delay.:)[0-9]+', 'N') FROM dblock_lock ORDER BY 1, 2",
        );
        let history = self.store.query(
            "SELECT lock_key, outcome, status, details FROM dblock_history ORDER BY 1, token, 2",
        );
        format!("{records:?}\n{history:?}")
    }
}

#[test]
fn runs_end_and_are_recorded_as_on_a_direct_connection() {
    let play = |site: Site| {
        for (words, status) in [
            ("run -k ok DAILY true", 0),
            ("run -k ok DAILY true", 0),
            ("run -k retried DAILY --tries 2 false", 1),
            ("run -k retried DAILY --tries 2 false", 1),
            ("run -k retried DAILY --tries 2 false", 75),
            ("run -k at-most-once DAILY --at-most-once false", 1),
            ("run -k at-most-once DAILY --at-most-once false", 75),
            ("resolve at-most-once --reason done", 0),
            ("run -k once --once true", 0),
            ("run -k once --once false", 0),
            ("run -k retried true", 0),
        ] {
            let output = site.call(words).run().code(status);
            assert!(!output.stderr_text().contains("warning"), "{output:?}");
        }

        let line = "run -k stopped DAILY --tries 1 -- sh -c 'echo $$; exec sleep $S'";
        let mut stopped = site.call(line).env("S", "600").start();
        stopped.job();
        stopped.signal(SIGTERM);
        stopped.wait().signal(SIGTERM);
        site.call(line).env("S", "0").run().code(0);

        assert!(
            site.store
                .query("SELECT 1 FROM dblock_lock WHERE slot = 0 AND state = 'held'")
                .is_empty()
        );
        site.contents()
    };

    assert_eq!(play(Site::new(true)), play(Site::new(false)));
}

#[test]
fn a_waiting_host_finds_the_result_and_does_not_run_the_job() {
    let site = Site::new(true);
    let gate = site.store.gate();
    let line = format!("run -k k DAILY -- sh -c 'echo $$; {}'", gate.wait());
    let mut holder = site.call(&line).start();
    holder.job();
    let standby = site.call(&line).start();
    wait::until("the standby to wait", || {
        let rows = site.call("status --json k").run().json();
        wait::check(rows[0]["waiters"][0].is_object(), rows.to_string())
    });

    gate.open();
    holder.wait().code(0).quiet();
    standby.wait().code(0).stdout("").quiet();
    site.call("status --check").run().code(0);
}
