//! `--check --strict` fails for a crontab that cron accepts but would not start as meant, and the
//! spelling that it names works.

use super::Site;
use crate::support::wait;

/// A crontab whose only entry is meant to start in every minute of today, or not at all today.
struct Case {
    variable: &'static str,
    times: String,
    is_due: bool,
    /// The part that cron misreads, if any.
    mistake: Option<String>,
}

impl Case {
    fn with_shell(variable: &'static str, is_wrong: bool) -> Self {
        Self {
            variable,
            times: "* * * * *".to_owned(),
            is_due: true,
            mistake: is_wrong.then(|| variable.to_owned()),
        }
    }

    fn with_weekdays(days: &str, is_due: bool, is_wrong: bool) -> Self {
        Self {
            variable: "SHELL=/bin/sh",
            times: format!("* * * * {days}"),
            is_due,
            mistake: is_wrong.then(|| days.to_owned()),
        }
    }
}

/// Returns a time zone in which it is around noon, so that the day doesn't change during a test, and
/// the weekday there.
fn zone_at_noon() -> (String, i64) {
    let hours = jiff::Timestamp::now().as_second() / 3600;
    let zone = format!("NOON{:+}", hours % 24 - 12);
    // 1 January 1970 was a Thursday.
    (zone, (hours / 24 + 4) % 7)
}

/// Checks each case, corrects it as the check says, and lets cron start both forms.
fn compare_with_cron(site: &Site, daemon: &str, cases: &[Case]) {
    let mut crontab = String::new();
    let mut expected = Vec::new();
    for (number, case) in cases.iter().enumerate() {
        let Case {
            variable, times, ..
        } = case;
        let head = format!("{variable}\n# dblock: skip\n{times}");
        let mut add = |head: &str, name: String, starts: bool| {
            let entry = format!("{head} echo {name} >>/run/shared/started\n");
            site.write("tab", &entry);
            crontab += &entry;
            if starts {
                expected.push(name);
            }
            site.run("dblock crontab --check tab").code(0);
            site.run("dblock crontab --check --strict tab")
        };

        let Some(mistake) = &case.mistake else {
            add(&head, format!("right-{number}"), case.is_due).code(0);
            continue;
        };
        let check = add(&head, format!("wrong-{number}"), !case.is_due).code(1);
        let printed = check.text();
        let (_, advice) = printed.split_once("write ").expect(printed);
        let (spelling, _) = advice.split_once(" instead").expect(advice);
        let corrected = head.replace(mistake, spelling);
        add(&corrected, format!("corrected-{number}"), case.is_due).code(0);
    }

    // Cron starts the entries of a minute together, so this one ends after all others.
    crontab += "SHELL=/bin/sh\n* * * * * sleep 5; echo end >>/run/shared/ended\n";
    site.write("tab", &crontab);
    let (zone, _) = zone_at_noon();
    site.run(&format!("crontab tab && TZ={zone} {daemon}"))
        .code(0);
    site.await_text("ended", "end");

    expected.sort();
    wait::within(super::LIMIT, "the expected starts", || {
        let mut started = Vec::from_iter(site.read("started").lines().map(str::to_owned));
        started.sort();
        started.dedup();
        wait::check(
            started == expected,
            format!("{started:?}, not {expected:?}"),
        )
    });
}

#[test]
fn slow_the_strict_check_fails_for_what_debians_cron_never_starts() {
    let Some(site) = Site::new() else { return };
    let (_, today) = zone_at_noon();
    let backward_to_today = format!("{}-{today}", today + 1);

    let cases = [
        Case::with_shell("SHELL=\"/bin/sh\"", false),
        Case::with_shell("SHELL=/bin/missing", true),
        Case::with_shell("SHELL=sh", true),
        Case::with_shell("SHELL=/bin/sh -l", true),
        Case::with_shell("SHELL=/bin/sh # portable", true),
        Case::with_weekdays("Sun-Sat", true, false),
        Case::with_weekdays("1-7", true, false),
        Case::with_weekdays("Mon-Sun", true, true),
        Case::with_weekdays(&backward_to_today, true, true),
        Case {
            variable: "SHELL=/bin/sh",
            times: "* 10-2 * * *".to_owned(),
            is_due: true,
            mistake: Some("10-2".to_owned()),
        },
    ];
    compare_with_cron(&site, "/usr/sbin/cron", &cases);
}

#[test]
fn slow_the_strict_check_fails_for_what_busybox_starts_never_or_daily() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    let mut cases = vec![
        Case::with_shell("SHELL=sh", false),
        Case::with_shell("SHELL=/bin/sh # portable", false),
        Case::with_shell("SHELL=\"/bin/sh\"", true),
        Case::with_shell("SHELL='/bin/sh'", true),
        Case::with_shell("SHELL=/bin/missing", true),
        Case::with_weekdays("Mon-Sun", true, false),
        Case::with_weekdays("1-7", true, false),
    ];

    // The fault shows only on a day that the entry leaves out.
    let (_, today) = zone_at_noon();
    if today != 0 {
        cases.push(Case::with_weekdays("7", false, true));
    }
    if (1..=5).contains(&today) {
        cases.push(Case::with_weekdays("6-7", false, true));
    }
    compare_with_cron(&site, "/usr/sbin/crond", &cases);
}
