//! The package on a host is replaced by another version.

use std::fs;
use std::path::Path;

use super::hosts::{Host, Pairing};
use crate::support::dblock::Dblock;
use crate::support::{cleanup, wait};

/// Waits for the upgrade, and then asks the other version about its own lease.
const JOB: &str = r#"set -e
echo $$
until [ -e upgraded ]; do sleep 0.05; done
./dblock check --min-left 1ms
test "$(./dblock run -k k --reentrant printenv DBLOCK_TOKEN)" = "$DBLOCK_TOKEN"
"#;

/// The end of the job on a store that has SQL for it.
const FENCE: &str = "./dblock check --print-sql | grep 'dblock.*lock'";

/// Unlinks the program at `path`, as a package manager does, and puts another there.
fn install(program: &Path, path: &Path) {
    // Not fs::copy: a child of another test could inherit the open file (ETXTBSY).
    Dblock::program("install")
        .args([program, path])
        .run()
        .code(0);
}

fn await_renewal(host: &Host) {
    let renewals = || host.row("k")["renewals"].as_u64();
    let before = renewals();
    wait::until("a renewal", || {
        let now = renewals();
        wait::check(now > before, format!("{now:?} renewals"))
    });
}

pub(super) fn a_running_job_goes_on(pairing: Pairing) {
    pairing.both_ways(|before, after| {
        let files = cleanup::directory();
        let mut host = before.clone();
        host.program = files.path().join("dblock");
        install(&before.program, &host.program);
        let fence = if host.store.is_sql_server() {
            FENCE
        } else {
            ""
        };
        let run = host.call("run -k k -t 6s").cwd(files.path());
        let mut running = run.job(&format!("{JOB}{fence}")).start();
        running.job();

        install(&after.program, &host.program);
        host.init();
        host.ok("gc");
        await_renewal(&host);
        host.assert_busy("-k k");

        fs::write(files.path().join("upgraded"), "").expect("a file");
        running.wait().code(0).quiet();
        host.assert_runs("-k k");
    });
}

/// Deployment scripts run `init` with the jobs' account, which cannot create tables.
pub(super) fn init_needs_no_more_rights(pairing: Pairing) {
    pairing.both_ways(|before, after| {
        for host in [before, after, before] {
            host.ok("init");
            host.assert_runs("-k k");
        }
    });
}
