//! `--check --strict` fails for whatever Debian's `crontab -n` refuses.

use super::Site;

const STRICT: &str = "dblock crontab --check --strict tab";

fn locked_entry(times: &str) -> String {
    format!("{times} dblock run --every '{times}' --key report -- true\n")
}

/// For this entry, the check has no reason to fail other than the times.
fn skipped_entry(times: &str) -> String {
    format!("# dblock: skip\n{times} true\n")
}

#[test]
fn the_check_names_the_field_and_a_spelling_that_cron_accepts() {
    let Some(site) = Site::new() else { return };
    for (wrong, place, spelling, right) in [
        (
            "0/15 * * * *",
            "minute field",
            "write 0-59/15 ",
            "0-59/15 * * * *",
        ),
        (
            "0 2 * jan/3 *",
            "month field",
            "write 1-12/3 ",
            "0 2 * 1-12/3 *",
        ),
        (
            "0 2 L * *",
            "day-of-month field",
            "write 28-31 ",
            "0 2 28-31 * *",
        ),
        ("0 2 ? * 1", "day-of-month field", "write * ", "0 2 * * 1"),
        ("0 2 15W * *", "day-of-month field", "day: 15", "0 2 15 * *"),
        ("0 2 * * 5L", "day-of-week field", "write 5 ", "0 2 * * 5"),
        ("@Daily", "'@Daily'", "write @daily ", "@daily"),
        (
            "0 \u{a0}2 * * *",
            "hour field",
            "an ordinary space",
            "0 2 * * *",
        ),
    ] {
        site.write("tab", &locked_entry(wrong));
        site.run("crontab -n tab").fails();
        let strict = site.run(STRICT).code(1);
        let message = strict.text();
        assert!(message.contains(place), "{message}");
        assert!(message.contains(spelling), "{message}");

        // Supercronic accepts some of these.
        let lenient = site.run("dblock crontab --check --verbose tab");
        lenient.code(0).says(&[place]);
        site.run("dblock crontab tab").code(0).says(&[place]);

        site.write("tab", &locked_entry(right));
        site.run(&format!("crontab -n tab && {STRICT}")).code(0);
    }
}

#[test]
fn the_check_names_a_spelling_for_a_backward_range() {
    let Some(site) = Site::new() else { return };
    for (wrong, spelling) in [
        ("0 8 * * Sat-Sun", "write 0,6 "),
        ("0 8 * * Fri-Mon", "write 0-1,5-6 "),
        ("0 22-4/2 * * *", "write 0,2,4,22 "),
        ("0 8 1 Nov-Feb *", "write 1-2,11-12 "),
    ] {
        site.write("tab", &skipped_entry(wrong));
        let strict = site.run(STRICT).code(1);
        assert!(strict.text().contains(spelling), "{}", strict.text());
    }
}

#[test]
fn the_check_leaves_every_and_the_usual_forms_alone() {
    let Some(site) = Site::new() else { return };
    let mut crontab =
        "0,15,30,45 * * * * dblock run --every '0/15 * * * *' -k k -- true\n".to_owned();
    for times in [
        "0 2 * jan,JUL Mon-Fri",
        "*/90 2 * * 7",
        "05 1-9/2,23 * * *",
        "@reboot",
    ] {
        crontab += &skipped_entry(times);
    }
    site.write("tab", &crontab);
    site.run(&format!("crontab -n tab && {STRICT}")).code(0);
}

#[test]
fn what_only_cronie_accepts_fails_unless_cronie_is_installed() {
    let Some(site) = Site::new() else { return };
    let padded = |length: usize| format!("# dblock: skip\n@daily {:<length$}\n", "true #");
    site.write("tab", &padded(998));
    site.run(&format!("crontab -n tab && {STRICT}")).code(0);

    for (crontab, words) in [
        (padded(999), "999 bytes"),
        (skipped_entry("~ 2 * * *"), "minute field"),
        (skipped_entry("-0 2 * * *"), "'-'"),
        ("MAILTO=\n".to_owned(), "for an empty value"),
    ] {
        site.write("tab", &crontab);
        site.run("rm -f /usr/sbin/crond; crontab -n tab").fails();
        let strict = site.run(STRICT).code(1);
        assert!(strict.text().contains(words), "{}", strict.text());
        site.run("dblock crontab --check tab").code(0);

        // dblock recognises cronie by the name of its daemon.
        site.host.write("/usr/sbin/crond", "#!/bin/sh\n");
        site.run(STRICT).code(0);
    }
}

fn random_field(random: &mut fastrand::Rng) -> String {
    const VALUES: &str =
        "1 2 5 6 7 07 0 8 12 13 23 24 31 32 59 60 4294967296 jan DEC Mon sun monday";
    const FORMS: &str = "N N N N-N N-N * */N N-N/N N/N /N N- -N */ N-N-N N-N/N/N *N *-N +N N~N ~N N~ ~ \
        ? L LW NL NW L-N N#N H H(N-N) N; N.N N\u{a0} \u{a0}N N\u{2013}N \u{ff15}";
    let pick = |random: &mut fastrand::Rng, words: &'static str| {
        let words = Vec::from_iter(words.split(' '));
        words[random.usize(..words.len())]
    };

    let mut items = Vec::new();
    for _ in 0..[1, 1, 1, 2][random.usize(..4)] {
        let mut item = pick(random, FORMS).to_owned();
        while item.contains('N') {
            item = item.replacen('N', pick(random, VALUES), 1);
        }
        items.push(item);
    }
    if random.u8(..20) == 0 {
        items.push(String::new());
    }
    items.join(",")
}

/// Returns time fields of which only one is unusual, so that no other field hides its effect.
fn random_times(random: &mut fastrand::Rng) -> String {
    if random.u8(..20) == 0 {
        let names = [
            "@daily",
            "@DAILY",
            "@Reboot",
            "@every",
            "@midnight",
            "@",
            "@hourly,",
        ];
        return names[random.usize(..names.len())].to_owned();
    }

    let mut fields = ["5", "2", "*", "*", "*"].map(str::to_owned);
    fields[random.usize(..5)] = random_field(random);
    fields.join(" ")
}

#[test]
fn whatever_times_cron_refuses_fail_the_strict_check() {
    const CASES: usize = 600;
    let Some(site) = Site::new() else { return };
    let mut random = fastrand::Rng::with_seed(1987);
    let cases = Vec::from_iter((0..CASES).map(|_| random_times(&mut random)));
    for (number, times) in cases.iter().enumerate() {
        site.write(&format!("case-{number:04}"), &skipped_entry(times));
    }

    let statuses = site.run(
        "for file in case-*; do
             crontab -n $file >/dev/null 2>&1; cron=$?
             dblock crontab --check --strict $file >/dev/null 2>&1; echo $cron $?
         done",
    );

    let statuses = Vec::from_iter(statuses.text().lines());
    assert_eq!(statuses.len(), CASES);
    for (times, pair) in cases.iter().zip(&statuses) {
        let is_right = ["0 0", "0 1", "1 1"].contains(pair);
        assert!(is_right, "{times:?}: cron and the check exit with {pair}");
    }
    for pair in ["0 0", "1 1"] {
        let count = statuses.iter().filter(|it| **it == pair).count();
        assert!(count >= 30, "only {count} cases end with {pair}");
    }
}
