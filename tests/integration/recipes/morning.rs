//! The fleet that the README's picture and the page of everyday tasks show: four nightly jobs, on the
//! morning after one of them has failed.

use std::fs;

use super::{Host, OWN_SPOOL, configuration_in, standard_entry};
use crate::support::dblock::Dblock;
use crate::support::faketime::FalseClock;
use crate::support::host_names::on_host;

/// Tuesday, 5 January 2027, at 02:00 UTC.
const NIGHT: i64 = 1_799_114_400;
const HOUR: i64 = 3600;

pub(super) struct Morning {
    pub host: Host,
    clock: FalseClock,
}

impl Morning {
    pub(super) fn after_a_failure() -> Self {
        let host = Host::new(&["backup.sh", "digest.sh", "invoices.sh"]);
        let failure = "echo 'report.sh: no connection to the warehouse' >&2; exit 3";
        host.program("report.sh", failure);
        let settings = format!("url = '{}'", host.store.url());
        fs::write(configuration_in(&host.store.file("")), settings).expect("a file");
        host.program("sudo", "#!/bin/sh\nexec \"$@\"");
        let entry = format!("0 2 * * * {}\n", standard_entry());
        fs::write(host.programs.join("entries"), entry).expect("a file");
        let clock = FalseClock::new();
        let morning = Self { host, clock };
        for key in ["backup", "digest", "invoices"] {
            morning.clock.set_to(NIGHT);
            let entry = standard_entry().replace("report", key);
            morning.on("web-1", &entry).run().code(0);
        }
        morning.clock.set_to(NIGHT);
        morning.on("web-2", &standard_entry()).run().code(3);
        morning
    }

    /// Returns a command on a host that has the programs in /opt, and the report in root's crontab.
    pub(super) fn on(&self, name: &str, command: &str) -> Dblock {
        let inside = format!(
            "mount --bind . /opt; {OWN_SPOOL}; cat entries >>$SPOOL; cd /srv; eval \"$COMMAND\""
        );
        let script = format!("exec {} unshare --mount sh -c '{inside}'", on_host(name));
        let call = self.host.call(&script).env("COMMAND", command);
        let call = call.env("HOME", self.host.store.file("")).env("TZ", "UTC");
        self.clock.on_the_host_of(call.env_remove("DBLOCK_URL"))
    }

    /// Returns a command in a terminal of 80 columns on web-1, at 08:00.
    pub(super) fn in_terminal(&self, command: &str) -> Dblock {
        // Each time anew, so that the ages on the screen do not depend on the speed of the test.
        self.clock.set_to(NIGHT + 6 * HOUR + 10);
        let script = "exec script -qec \"stty cols 80; $TYPED\" /dev/null";
        self.on("web-1", script).env("TYPED", command)
    }
}
