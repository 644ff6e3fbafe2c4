//! Following the advice about an entry's times cures the problem.

use super::crontab;
use super::install::Host;
use crate::support::dblock::{Dblock, PROGRAM};

#[test]
fn declare_says_that_a_wrong_every_still_has_to_be_corrected() {
    let entry = &format!("20 4 * * 0 {PROGRAM} run --every '20 4 * * *' --key scrub -- true\n");
    for source in ["<installed", "tab"] {
        let host = Host::new(entry);
        host.write("tab", entry, 0o644);
        let declare = format!("dblock crontab --declare {source} >/dev/null");
        let words = ["still needs to be corrected", "--every '20 4 * * 0'"];
        let quietly = host.shell(&format!("{declare} --quiet")).run();
        quietly.code(0).one_line(&words);

        let declared = host.shell(&declare).run().code(0).says(&words);
        let said = declared.stderr_text();
        assert!(
            !said.contains("is now") && !said.contains("now runs"),
            "{said}"
        );

        let command = said.lines().find_map(|line| line.split_once("or run: "));
        let (_, command) = command.expect(said);
        host.shell(&format!("{command} --yes")).run().code(0);
        host.shell(&format!("{declare} --quiet"))
            .run()
            .code(0)
            .quiet();
    }
}

#[test]
fn the_advised_date_tests_pick_the_right_days() {
    // February 2028 has 29 days, and begins on a Tuesday.
    for (wrong, right, candidates, expected) in [
        ("0 2 L * *", "0 2 28-31 * *", "28 29", "29\n"),
        ("0 2 * * 2L", "0 2 * * 2", "01 08 15 22 29", "29\n"),
        ("0 2 * * mon#2", "0 2 * * 1", "07 14 21 28", "14\n"),
    ] {
        for format in ["user", "busybox"] {
            let check = |text: &str| crontab(&["--check", "--strict", "--format", format], text);
            let refusal = check(&format!("# dblock: skip\n{wrong} true\n")).code(1);
            let advice = refusal.text().trim_end();
            let (_, test) = advice.split_once("the command with: ").expect(advice);
            check(&format!("# dblock: skip\n{right} {test} true\n")).code(0);

            let script = "for day in $DAYS; do
                faketime \"2028-02-$day 02:00\" sh -c \"$TEST echo $day\"
            done";
            let days = Dblock::shell(script)
                .env("DAYS", candidates)
                .env("TEST", test.replace("\\%", "%"));
            days.run().stdout(expected);
        }
    }
}

#[test]
fn a_comment_fails_the_strict_check_until_install_has_applied_it() {
    let host = Host::new("0 6 * * * /opt/invoices.sh\n");
    let advice = "'# dblock: --at-most-once' above the job, and run --install again";
    host.install("--yes").code(0).says(&[advice]);
    let commented = format!("# dblock: --at-most-once\n{}", host.read("installed"));
    host.write("installed", &commented, 0o600);

    let strict = "dblock crontab --check --strict installed";
    let check = host.shell(strict).run().code(1);
    assert!(check.text().contains("--install"), "{}", check.text());
    host.shell("dblock crontab --check installed").run().code(0);

    host.install("--yes").code(0);
    assert!(host.read("installed").contains(" --at-most-once -- "));
    host.shell(strict).run().code(0);
}

#[test]
fn two_entries_for_every_thirty_seconds_need_no_correction() {
    let run = format!("{PROGRAM} run --every 30s --key poll -- true");
    let entries = format!("* * * * * {run}\n* * * * * sleep 30; {run}\n");
    let host = Host::new(&entries);

    host.install("--yes").code(0);

    assert_eq!(host.read("installed"), entries);
    let strict = "dblock crontab --check --strict installed";
    host.shell(strict).run().code(0);
}
