//! `dblock rerun`, on a throwaway host with real crontabs and users.

mod advice;
mod like_cron;
mod question;
mod results;
mod search;

use super::Site;
use crate::support::dblock::Output;

/// Logs its first argument, its user and its due time. It fails until there is a file `fixed`.
const JOB: &str = "#!/bin/sh
echo \"$1 $(id -un) ${DBLOCK_DUE:+due}\" >>/run/shared/runs
test -e /run/shared/fixed || exit 3
";

impl Site {
    /// Returns a host with the program `job`, on which every user can use the store. It is early
    /// afternoon there, so that no job becomes due again during its test, and the date doesn't change.
    fn for_reruns() -> Option<Self> {
        let site = Self::new()?;
        site.host.write("/usr/bin/job", JOB);
        let zone = zone_in_which_it_is(14);
        site.run(&format!("ln -sf /usr/share/zoneinfo/{zone} /etc/localtime"))
            .code(0);
        site.run(
            "useradd --create-home alice && dblock run --key setup -- true &&
             : >runs && chmod -R a+rwX .",
        )
        .code(0);
        Some(site)
    }

    /// Installs a user's crontab. `DAILY` stands for time fields, and `RUN` for `dblock run` with those.
    fn install(&self, user: &str, crontab: &str) {
        self.write("tab", &spelled_out(crontab));
        self.run(&format!("crontab -u {user} tab")).code(0);
    }

    fn install_file(&self, path: &str, crontab: &str) {
        self.write("tab", &spelled_out(crontab));
        self.run(&format!("install -D -m 644 tab {path}")).code(0);
    }

    fn run_as(&self, user: &str, script: &str) -> Output {
        self.host.shell(user, &spelled_out(script)).run()
    }

    fn fix(&self) {
        self.write("fixed", "");
    }

    fn count_runs(&self) -> usize {
        self.read("runs").lines().count()
    }
}

fn spelled_out(text: &str) -> String {
    text.replace("RUN", "dblock run --every 'DAILY'")
        .replace("DAILY", "0 2 * * *")
}

/// Returns the name of a zone in which the clocks now show this hour.
fn zone_in_which_it_is(hour: i64) -> String {
    let hours_west = (jiff::Timestamp::now().as_second() / 3600 - hour + 12) % 24 - 12;
    format!("Etc/GMT{hours_west:+}")
}
