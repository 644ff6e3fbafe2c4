//! The advice on a check with which one host can use up the run of all.

use super::*;

fn notes_on_checks(text: &str) -> Vec<LineNote> {
    let on_checks = advice_for(text).into_iter().filter(is_on_host_check);
    Vec::from_iter(on_checks.map(|it| it.note))
}

/// Each row has a command, and words of its advice if it is to have any.
fn assert_advice(table: &'static str) {
    for (command, words) in cases(table) {
        let text = format!(
            "# dblock: --key n\n0 2 * * * {}\n",
            command.replace("JOB", "/opt/job")
        );
        let text = converted(&text, Some(Format::User)).expect(&text).text;
        assert_one_note(&notes_on_checks(&text), words, &text);
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_eq!(check(&table, &FakeHost), [], "{text}");
        assert_eq!(review(&table, &FakeHost), [], "{text}");
    }
}

#[test]
fn a_check_that_skips_the_job_with_status_0_is_pointed_out() {
    let table = r#"
        ./check || exit 0; JOB                           => check seems to decide
        ./check || exit 0; rsync a b | logger            => check seems to decide
        ./check || exit 0; JOB || true                   => check seems to decide
        ./check || exit 0; curl -f u                     => check seems to decide
        ./standby && exit; JOB                           => standby seems to decide
        ! ./check || JOB                                 => check seems to decide
        if ./check; then JOB; fi                         => check seems to decide
        ./check; [ $? = 0 ] || exit 0; JOB               => check seems to decide
        /opt/pre; ./check $(date +\%F) || exit 0; JOB    => check seems to decide
        (./check || exit 0; JOB) 2>&1 | logger           => check seems to decide
        flock /l -c './check || exit 0; JOB'             => check seems to decide
        docker exec db sh -c './check || exit 0; JOB'    => check seems to decide
        curl -f u || exit 0; JOB                         => curl seems to decide
        curl -f u || { echo standby; exit 0; }; JOB      => curl seems to decide
        curl -f u/replica && exit 0; JOB                 => curl seems to decide
        curl -f u || { date | logger; exit 0; }; JOB     => curl seems to decide
        if ./check; then JOB || true; fi                 => check seems to decide
        if ./check; then JOB; echo done; fi              => check seems to decide
        if ./check; then curl -f https://a/cron.php; fi  => check seems to decide
        /opt/pre; ./check || exit 0; psql -c x           => check seems to decide
        echo x | ./check || exit 0; JOB                  => check seems to decide
        A=db1; /opt/is-primary $A || exit 0; JOB         => is-primary seems to decide
        [ "$(hostname)" = db1 ] || exit 0; JOB           => a test seems to decide
        A=db1; [ "$(hostname)" = $A ] || exit 0; JOB     => a test seems to decide
        if ./standby; then :; else JOB; fi               => standby seems to decide
        test -f /active && JOB || true                   => a test seems to decide
        if JOB; then /opt/upload; fi                     => if that is only a check
        ./check; case $? in 0) JOB;; esac                => check seems to decide
        case $(hostname) in db1) JOB;; esac              => a 'case' seems to decide
        cd /srv || exit 0; JOB                           => cd seems to decide
        [ -f /etc/standby ] || JOB                       => a test seems to decide
        f=/etc/active; [ -f $f ] || exit 0; JOB          => a test seems to decide
        r=$(./role); [ "$r" = active ] || exit 0; JOB    => a test seems to decide
        [ -f /in/$(date +\%F) ] || exit 0; JOB           => a test seems to decide"#;
    assert_advice(table);
}

#[test]
fn a_request_for_the_role_of_the_host_is_pointed_out_with_any_status() {
    let table = "
        curl -f http://db:8008/primary && JOB            => curl seems to decide
        curl -f u/primary && JOB || true                 => curl seems to decide
        curl -f db:8008/leader?lag=1 && curl -f u/run    => curl seems to decide
        wget -qO- u/is_master/ || exit; JOB              => wget seems to decide
        set -e; curl -f u/primary; JOB                   => curl seems to decide
        curl -f u/isLeader | jq -e . && JOB              => jq seems to decide
        bash -o pipefail -c 'curl -f u/primary && JOB | ts' => curl seems to decide
        curl u/master-backup/start && JOB                =>
        curl -f https://primary && JOB                   =>
        curl -f u/sync-master-data && curl u             =>
        curl -fo a.tgz u/tarball/master && JOB           =>
        curl u/primary || true; JOB                      =>
        JOB && { curl u/primary || true; }               =>";
    assert_advice(table);
}

#[test]
fn other_conditions_are_not_taken_for_checks_of_the_host() {
    let table = r"
        cd /srv && JOB                                   =>
        set -e; cd /srv && JOB; echo done                =>
        sleep 5; JOB                                     =>
        bash -o pipefail -c 'JOB | gzip >f'              =>
        JOB; s=$?; case $s in 0) /opt/b;; esac; exit $s  =>
        case $(date +\%u) in 7) JOB;; esac               =>
        cd /srv && JOB || true                           =>
        cd /srv && JOB || exit 0                         =>
        /opt/pre || exit; JOB                            =>
        JOB && /opt/upload || true                       =>
        (flock -n 9 || exit 0; JOB) 9>/l                 =>
        JOB || /opt/notify                               =>
        JOB && exit; sleep 9; JOB                        =>
        JOB && exit; /opt/notify; exit 1                 =>
        if JOB; then curl u; fi                          =>
        JOB || exit; [ -f old ] || exit 0; rm old        =>
        JOB; s=$?; [ $s = 0 ] || exit $s; /opt/upload    =>
        e=0; JOB || e=1; [ $e = 0 ] || exit $e; /opt/b   =>
        [ $(date +\%u) = 7 ] && JOB                      =>
        d=$(date +\%u); [ $d = 7 ] || exit 0; JOB        =>
        date +\%u | grep -q 7 || exit 0; JOB             =>
        for f in *; do [ -f $f ] || continue; JOB || exit; done =>";
    assert_advice(table);
}

#[test]
fn a_check_is_pointed_out_once_and_not_after_the_user_has_answered() {
    let with_test = converted_entry("test -f /active || exit 0; JOB");
    let table = Table::read(&with_test, None, &FakeHost).expect(&with_test);
    assert_one_note(&review(&table, &FakeHost), "test of its own", &with_test);
    assert_eq!(notes_on_checks(&with_test), []);

    let key = with_test[START.len()..].split(' ').next().expect("a key");
    assert_eq!(
        notes_on_checks(&format!("# dblock: --key {key}\n{with_test}")),
        []
    );

    let by_hand = with_test.replace(key, "report");
    for text in [by_hand, converted_entry("./check || exit 0; JOB")] {
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_one_note(&notes_on_checks(&text), "without dblock", &text);
    }
}

#[test]
fn an_entry_that_would_run_more_often_without_dblock_is_not_advised_to_drop_it() {
    for options in ["--once", "--once-per 1d", "--every 02:00 --grace 6h"] {
        let text =
            format!("0 * * * * dblock run -k k {options} -- sh -c './check || exit 0; ./job'");
        assert_one_note(&notes_on_checks(&text), "use up the run; see CHECKS", &text);
    }
}

#[test]
fn the_advice_to_skip_a_converted_job_says_if_it_would_then_run_more_often() {
    for (start, would_run_more_often) in [
        ("0 * * * * dblock run --every 02:00 --grace 6h", true),
        ("0 2 * * * dblock run --every 7d", true),
        ("0 2 * * * dblock run --every 1d", false),
        ("0 2 * * * dblock run --every 02:00", false),
        ("@daily dblock run --every @daily", false),
        ("0 2 * * * dblock run --every '0 2 * * *; 0 9 * * 1'", false),
    ] {
        let text = format!("{start} --key job-6289 -- /bin/sh -c 'if ./check; then ./job; fi'\n");
        let notes = review(
            &Table::read(&text, None, &FakeHost).expect(&text),
            &FakeHost,
        );
        assert_one_note(&notes, "put '# dblock: skip' above it", &text);
        let warns = notes[0].text.contains("correct its time fields first");
        assert_eq!(warns, would_run_more_often, "{text}");
    }
}

#[test]
fn a_check_in_front_of_dblock_is_never_sent_under_the_lock() {
    let table = "
        if ./check; then RUN x; fi                 =>
        cd /srv && if ! ./standby; then RUN x; fi  =>
        if sh -c 'ip a | grep -q v'; then RUN x; fi =>
        if ip a | grep -q v; then RUN x; fi        => unless a part of it checks the host
        ./check && RUN x                           => unless a part of it checks the host
        ./check || exit 0; RUN x                   => unless a part of it checks the host
        if ./check; then RUN x | gzip; fi          => unless a part of it checks the host";
    for (command, words) in cases(table) {
        let text = format!("0 2 * * * {command}");
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_one_note(&check(&table, &FakeHost), words, &text);
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_eq!(advice(&table, &FakeHost), [], "{text}");
    }
}
