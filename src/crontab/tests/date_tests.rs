//! Date tests: which of them a conversion puts in front of the lock, and what it says about others.

use super::install::installed;
use super::*;

const LAST_DAY: &str = r#"[ "$(date -d tomorrow +\%d)" = 01 ]"#;
const MONDAY: &str = r"[ $(date +\%u) = 1 ]";

fn expand(text: &str) -> String {
    text.replace("NOT_LAST", &LAST_DAY.replace(" = ", " != "))
        .replace("LAST", LAST_DAY)
        .replace("MONDAY", MONDAY)
}

fn table_of(text: &str) -> Table<'_> {
    Table::read(text, None, &FakeHost).expect(text)
}

fn warnings_on_dates(text: &str) -> Vec<LineNote> {
    let advice = collect_advice(&table_of(text), &FakeHost).into_iter();
    advice
        .map(|advice| advice.note)
        .filter(|note| note.text.contains("tests the date"))
        .collect()
}

#[test]
fn usual_date_test_goes_in_front_of_the_lock() {
    let table = r#"
        0 23 28-31 * * LAST && job                   => LAST && dblock run --every '0 23 L * *' --key job-X -- job
        0 23 28-31 * * NOT_LAST || job               => LAST && dblock run --every '0 23 L * *' --key job-X -- job
        0 23 28-31 * * if LAST; then job; fi         => LAST && dblock run --every '0 23 L * *' --key fi-X -- job
        0 23 28-31 * * LAST || exit 0; job           => LAST && dblock run --every '0 23 L * *' --key exit-X -- job
        0 23 * * * if LAST; then cd /srv; job; fi    => -- /bin/sh -c 'cd /srv; job'
        5 8,20 30,31 3,6,9,12 * LAST && job >log     => '5 8,20 L 3,6,9,12 *' --key job-X -- /bin/sh -c 'job >log'
        @daily test `date +\%-d -d '+1 day'` -eq 1 && job => -eq 1 && dblock run --every '0 0 L * *'
        @daily [[ 01 != $(/bin/date --date=tomorrow '+\%d') ]] || job => '0 0 L * *'
        0 9 1-7 * * MONDAY && job %input             => MONDAY && dblock run --every '0 9 * * MON#1' --key job-X -- job %input
        0 9 1-7 * * [ "$(date +\%a)" = "Sun" ] && job => '0 9 * * SUN#1'
        0 9 1-7 * * [ $(date +\%w) -ne 0 ] || job    => [ $(date +\%w) -eq 0 ] && dblock run --every '0 9 * * SUN#1'
        0 9 * * fri [ $(date +\%d) -le 7 ] && (a && b) => '0 9 * * FRI#1'
        0 9 * 1 7 [ $(date +\%e) -gt 7 ] || job      => -le 7 ] && dblock run --every '0 9 * 1 SUN#1'
        0 9 1-7 * * sleep $((RANDOM\%60)); MONDAY && job => 60)); MONDAY && dblock run --every '0 9 * * MON#1' --key job-X --grace"#;
    for (text, expected) in cases(table) {
        let text = expand(&text);
        let new = round_trip(&text, None);
        assert!(new.contains(&expand(expected)), "{new}");

        let edit = converted(&text, None).expect(&text);
        assert_eq!(edit.undecided, [], "{text}");
        assert_eq!(warnings_on_dates(&edit.text), [], "{text}");
        assert_eq!(review(&table_of(&edit.text), &FakeHost), [], "{text}");
    }
}

#[test]
fn any_other_date_test_stays_under_the_lock_with_a_warning() {
    let table = r#"
        0 23 30,31 * * LAST && job                              =>
        0 23 * * 1-5 LAST && job                                =>
        0 23 28-31 * * LAST && job; other                       =>
        0 23 28-31 * * LAST && job || other                     =>
        0 23 28-31 * * NOT_LAST || job && other                 =>
        0 23 28-31 * * LAST || job                              =>
        0 23 28-31 * * if LAST; then job; else other; fi        =>
        0 23 28-31 * * LAST && MONDAY && job                    =>
        0 23 28-31 * * cd /srv && LAST && job                   =>
        0 23 28-31 * * [ $(date -d tomorrow +\%d) = 1 ] && job  =>
        0 23 28-31 * * [ $(date -u -d tomorrow +\%d) = 01 ] && job =>
        0 23 28-31 * * [ $(TZ=MET-24 date +\%d) = 01 ] && job   =>
        CRON_TZ=Asia/Tokyo\n0 2 28-31 * * LAST && job           =>
        TZ=Asia/Tokyo\n0 2 28-31 * * LAST && job                =>
        0 9 1-6 * * MONDAY && job                               =>
        0 9 8-14 * * MONDAY && job                              =>
        0 9 1-7 * 1 MONDAY && job                               =>
        0 9 * * 1,2 [ $(date +\%d) -le 7 ] && job               =>
        0 9 * * 1 expr `date +\%W` \% 2 >/dev/null || job       =>
        0 9 * * * date +\%d | grep -q 01 && job                 =>
        0 9 * * * day=$(date +\%d); [ $day = 01 ] && job        =>
        0 9 * * * case $(date +\%d) in 01) job;; esac           =>
        0 9 * * * bash -o pipefail -c 'MONDAY && job'           =>"#;
    for (text, _) in cases(table) {
        let text = expand(&text);
        let new = round_trip(&text, None);
        assert!(!new.contains("&& dblock"), "{new}");
        assert_one_note(&warnings_on_dates(&new), "see DATE TESTS", &new);
    }
}

#[test]
fn a_date_that_decides_nothing_is_no_test() {
    for command in [
        "job --day $(date +%F) && other",
        "[ -x /opt/update ] && job >$(date +%F).log",
        "sh -c 'date; job | grep -v fine'",
        "[ $(update --dry-run) = 1 ] && job",
    ] {
        assert!(!has_date_test(command), "{command}");
    }
}

#[test]
fn busybox_gets_the_first_weekday_without_a_hash() {
    assert_eq!(
        round_trip(
            "0 9 1-7 * * [ $(date +%u) = 1 ] && job\n",
            Some(Format::Busybox)
        ),
        "0 9 1-7 * * [ $(date +%u) = 1 ] && dblock run --every '0 9 1-7 * +MON' --key job-X -- job\n"
    );
}

#[test]
fn lines_of_one_job_change_together_and_keep_apart_from_the_untested_job() {
    let again = |text: &str| converted(text, None).expect(text).text;
    let [noon, night, on_30th] = ["0 12 28-31", "0 23 28-31", "0 6 30"]
        .map(|times| expand(&format!("{times} * * if LAST; then job; fi\n")));
    let untested = "0 2 * * * job\n";

    let both = again(&[&*noon, &night, untested].concat());
    assert_eq!(both.matches("'0 12 L * *; 0 23 L * *'").count(), 2);
    assert!(both.ends_with(&again(untested)), "{both}");
    assert_eq!(again(&(again(&noon) + &night + untested)), both);

    assert!(!round_trip(&(noon + &on_30th), None).contains("&& dblock"));
}

#[test]
fn only_install_upgrades_an_entry_of_an_earlier_version() {
    let run = "dblock run --every '0 23 28-31 * *' --key close-835e --tries 2 --";
    let new = "0 23 28-31 * * LAST && dblock run --every '0 23 L * *' --key close-835e --tries 2 -- close\n";
    for script in [
        "! LAST || { close; }",
        "NOT_LAST || close",
        "if LAST; then close; fi",
    ] {
        let old = expand(&format!("0 23 28-31 * * {run} /bin/sh -c '{script}'\n"));
        assert_eq!(converted(&old, None).expect(&old).text, old);
        assert_one_note(&warnings_on_dates(&old), "crontab --install", &old);
        assert_eq!(installed(&old, None), expand(new));

        let with_own_times = format!("# dblock: --every '0 23 28-31 * *'\n{old}");
        assert_eq!(installed(&with_own_times, None), with_own_times);
    }
}

#[test]
fn check_compares_the_time_fields_behind_a_date_test() {
    let table = "
        0 23 * * * LAST && dblock run --every '0 23 L * *' -k k x        =>
        0 22 28-31 * * LAST && dblock run --every '0 23 L * *' -k k x    => change it to '0 22 L * *'
        0 9 1-7 * * MONDAY && dblock run --every '0 9 * * TUE#1' -k k x  => change it to '0 9 * * MON#1'
        0 23 30,31 * * LAST && dblock run --every '0 23 L * *' -k k x    => does not start this entry
        0 9 8-14 * * MONDAY && dblock run --every '0 9 * * MON#2' -k k x =>";
    for (text, words) in cases(table) {
        let text = expand(&text);
        assert_one_note(&find_mistakes(&table_of(&text), &FakeHost), words, &text);
    }
}

#[test]
fn line_for_another_program_has_the_test_in_front_too() {
    let text = expand("#Ansible: close\n0 9 1-7 * * MONDAY && close\n");
    let notes = converted(&text, None).expect(&text).notes;
    let line = expand("0 9 1-7 * * MONDAY && dblock run --every '0 9 * * MON#1' --key close.");
    assert!(notes.iter().any(|note| note.text.contains(&line)));
}
