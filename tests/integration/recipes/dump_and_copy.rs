//! The recipe for a dump and its copy, on two hosts that each have a home of their own.

use super::{Host, cron_command, recipe};
use crate::support::dblock::Output;

struct Site {
    host: Host,
    dump: String,
    copy: String,
}

impl Site {
    fn new() -> Self {
        let [crontab, script] = recipe("A job that needs another")[..] else {
            panic!("a crontab and a script are expected");
        };
        // It is about noon on the host.
        let crontab = crontab
            .replace("/opt/", "")
            .replace(" --key ", " --grace 1d --key ");
        let [order, dump, copy] = Vec::from_iter(crontab.lines())[..] else {
            panic!("a variable and two entries are expected");
        };
        assert!(order.starts_with("DBLOCK_PREFER="));

        let host = Host::new(&[]);
        host.program("dump.sh", script);
        host.program("mysqldump", "echo tonight");
        host.program("copy.sh", "cat \"$1\"");
        let (dump, copy) = (cron_command(dump), cron_command(copy));
        let site = Self { host, dump, copy };
        let old_dump = "echo old >dump.sql && touch -d '3 days ago' dump.sql";
        site.on("web-1", old_dump).code(0);
        site
    }

    fn on(&self, name: &str, command: &str) -> Output {
        let script = format!("mkdir -p {name} && cd {name} && {command}");
        self.host.call(&script).run()
    }

    fn assert_copy_fails_and_is_reported(&self) {
        self.on("web-1", &self.copy).code(1).stdout("");
        let alert = self.on("web-1", "dblock alert").code(0);
        assert!(alert.text().contains("copy: FAILING"), "{alert:?}");
    }
}

#[test]
fn tonights_dump_is_copied() {
    let site = Site::new();
    site.on("web-1", &site.dump).code(0);
    site.on("web-1", &site.copy).code(0).stdout("tonight\n");
}

#[test]
fn a_host_that_returns_between_the_two_jobs_does_not_copy_its_old_dump() {
    let site = Site::new();
    site.on("web-2", &site.dump).code(0);
    site.assert_copy_fails_and_is_reported();
}

#[test]
fn a_partial_or_empty_dump_is_not_copied() {
    for mysqldump in ["echo half; exit 2", ""] {
        let site = Site::new();
        site.host.program("mysqldump", mysqldump);
        site.on("web-1", &site.dump).fails();
        site.assert_copy_fails_and_is_reported();
    }
}
