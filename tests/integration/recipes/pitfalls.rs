//! The manual's warnings about ordinary set-ups: each harm is real, and each remedy helps.

use nix::sys::signal::Signal::SIGTERM;

use super::{Host, inline_code};
use crate::support::fleet::Fleet;

const TROUBLESHOOTING: &str = include_str!("../../../docs/troubleshooting.md");

#[test]
fn a_script_that_was_stopped_works_again_only_without_its_own_lock_file() {
    let own_lock = "[ ! -e lock ] || exit 0; touch lock; trap 'rm lock' EXIT";
    for (guard, works) in [(own_lock, false), ("", true)] {
        let host = Host::new(&[]);
        host.program("export.sh", &format!("{guard}\necho $$; exec sleep $1"));
        let mut stopped = host.call("exec dblock run -k k export.sh 600").start();
        stopped.job();
        stopped.signal(SIGTERM);
        stopped.wait().signal(SIGTERM);

        let next = host.call("dblock run -k k export.sh 0").run().code(0);
        assert_eq!(!next.text().is_empty(), works);
    }
}

#[test]
fn a_finished_job_fails_if_it_signals_its_own_group() {
    let harmful = inline_code(TROUBLESHOOTING, "trap 'kill 0'");
    let remedy = inline_code(TROUBLESHOOTING, "kill $(jobs").replace("\\|", "|");

    for background in ["", "sleep 600 &"] {
        let host = Host::new(&[]);
        let run = |trap: &str| {
            host.program(
                "job",
                &format!("#!/bin/bash\nset -e; {trap}\n{background}\ntrue\n"),
            );
            host.call("exec dblock run -k k job").run()
        };
        run(harmful).signal(SIGTERM);
        run(&harmful.replace("kill 0", &remedy)).code(0);
    }
}

/// 02:00 in New York is 08:00 in Berlin.
#[test]
fn a_new_time_zone_pages_unless_the_jobs_are_declared_again() {
    let command = "dblock run --every '0 2 * * *' --key report --tries 1 -- true";
    for declares in [false, true] {
        let fleet = Fleet::embedded();
        let moved = |line: &str| fleet.shell(&format!("env TZ=America/New_York {line}"));
        for day in ["03", "04"] {
            fleet
                .at(&format!("01-{day} 02:00"))
                .shell(command)
                .run()
                .code(0);
        }

        fleet.at("01-04 15:00");
        if declares {
            let declare = moved("dblock crontab --declare --format user");
            declare
                .stdin(&format!("0 2 * * * {command}\n"))
                .run()
                .code(0);
        }
        fleet.at("01-05 07:00");
        assert_eq!(moved("dblock alert").run().text().is_empty(), declares);

        fleet.at("01-05 08:00");
        moved(command).run().code(0).quiet();
    }
}
