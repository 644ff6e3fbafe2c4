//! Which steps are observed. `tests/integration/commands/run/` runs the wrapped scripts.

use super::*;

fn plan(words: &[&str], accepted: &[u8]) -> Option<Observation> {
    let setting = Setting {
        is_minutely: false,
        accepted,
        login_shell: "/bin/sh",
        is_dash: &|_| false,
    };
    Observation::plan(words, &setting)
}

fn observed_names(words: &[&str], accepted: &[u8]) -> String {
    let steps = plan(words, accepted).map_or(Vec::new(), |it| it.steps);
    let names: Vec<_> = steps.into_iter().map(|step| step.name).collect();
    names.join(" ")
}

/// Each line of the table is `SCRIPT => NAMES`.
#[track_caller]
fn assert_observed(shell: &str, accepted: &[u8], table: &str) {
    for line in table.trim().lines() {
        let (script, names) = line.rsplit_once("=>").expect(line);
        let observed = observed_names(&[shell, "-c", script.trim()], accepted);
        assert_eq!(observed, names.trim(), "{script}");
    }
}

#[test]
fn a_step_is_observed_unless_its_status_is_the_scripts() {
    let table = "
        cd /srv && a && b                          =>
        if c; then a; else (b); fi                 =>
        exec a; b                                  =>
        a; /opt/b                                  => a
        /opt/is-a | b                              => /opt/is-a
        /opt/export; /bin/echo; b                  => /opt/export
        set -e; a && b; c                          => a b
        a || exit 1; b; exit $?                    => a b
        a | grep -v x | b                          => a
        for x in 1 2; do a; done                   => a
        if a | b; then c | d; fi                   => a c
        case $x in 1) a;; 2|3) ;; *) b | c;; esac  => b
        python3 -c 'import x; y()'; b              => python3";
    assert_observed("sh", &[], table);
}

#[test]
fn some_steps_are_no_work() {
    let table = "
        date; [ -f x ] && a; flock -n 9; b              => a
        cd x; cd y && a; . z || exit; b                 => cd a .
        cat x | a | tee y | cat | logger                => cat a
        mkdir x; rm y; ls | tail | xargs rm; a          =>
        find . -delete; find . | xargs rm; a            =>
        find . -exec gzip {} + -delete; a               => find
        rm x; date                                      => rm
        curl u >/dev/null; a                            =>
        curl u >x; curl u | b; curl -T x u; a           => curl curl b curl
        wget -q $URL; wget http://h/ping; a             => wget
        curl u; date                                    => curl
        a | head; b | grep -m1 x; c | grep -iq x; date  => head";
    assert_observed("sh", &[], table);
}

#[test]
fn a_script_may_deal_with_a_failure() {
    let table = "
        if a && b; then :; fi; until c; do :; done; ! d; e  =>
        a && exit 0; b | grep x || c                        =>
        a | b || true; (c; d) || exit 0; e                  =>
        { a | b; :; } | c; d                                => c
        a; b; exit 0                                        =>
        a; : >log                                           => a
        a & true                                            => a
        a | b || c                                          => a
        set -o pipefail; a | b || c                         =>
        (a || exit 1; b; c) || d                            => b
        a || echo failed || true                            => a
        a || curl u                                         => a
        a || cat log | mail ops                             => a cat
        curl u || curl v                                    =>
        rm x || curl u                                      => rm
        a || [ $? = 3 ]; b                                  =>
        a; b; [ $? = 3 ]                                    => a
        a; [ $? = 0 ] || echo failed                        => a
        a; s=$?; b; exit $s                                 => b
        for x in 1 2; do a || s=$?; done; [ $s = 3 ]        =>
        (a; s=$?); exit $s                                  => a
        a; s=$?; echo $s                                    => a";
    assert_observed("bash", &[], table);
}

#[test]
fn a_background_helper_is_left_alone() {
    let table = "
        a & b & wait; c               => a b
        a & echo started              => a
        a & b; wait                   => b
        (a &); . ./b                  =>
        a & p=$!; b | c; kill $p      => b c
        trap x EXIT; a &              =>
        sh -c 'a &'; pkill a          => a
        (sleep 9; pkill -P $$) & a | b =>";
    assert_observed("sh", &[], table);
}

#[test]
fn only_plain_launchers_are_looked_through() {
    for (launcher, names) in [
        ("nice -n 5 ionice -c3 env A=1 timeout -k 5 1h sh", "a"),
        ("flock -w 5 lock", "a"),
        ("flock lock busybox ash", "a"),
        ("env SHELL=/bin/fish flock lock", ""),
        ("flock lock job", ""),
        ("sudo sh", ""),
        ("ssh host sh", ""),
        ("zsh", ""),
    ] {
        let words: Vec<_> = launcher.split(' ').chain(["-c", "a | b"]).collect();
        assert_eq!(observed_names(&words, &[]), names, "{launcher}");
    }

    let table = r#"
        cd x && nice bash -c 'a | b' >>log       => a
        bash -o pipefail -c 'a | b'; c           => a bash
        sh -c 'sed "s/\t//" x | b'               => sed
        sh -c "a $X | b"                         =>
        sh -c "sed 's/\t//' x | b"               =>"#;
    assert_observed("sh", &[], table);
}

#[test]
fn accepted_statuses_make_more_steps_worth_observing() {
    let table = "
        cd x && a               => cd
        a >x && grep y x        => a
        a >x                    => a
        a >/dev/null 2>&1       =>
        a * >x                  =>
        (a) >x                  =>
        set -x; a >x            =>";
    assert_observed("bash", &[1], table);
    // This shell may replace itself with its last command.
    assert_observed("sh", &[1], "a >x && b >y => a");
}

#[test]
fn only_the_last_try_of_each_run_of_a_loop_counts() {
    let retry = "for try in 1 2; do a && break; done";
    for (ending, notes, has_failed) in [
        (";", "1 loop,0 3,0 0,1 loop,0 0", false),
        (";", "1 loop,0 3,0 3,1 loop,0 0", true),
        (" &", "1 loop,0 3,1 loop,0 3,0 0,0 0", false),
        (" &", "1 loop,1 loop,0 3,0 3,0 3,0 0", true),
    ] {
        let script = format!("for db in x y; do {retry}{ending} done; wait");
        let observation = plan(&["sh", "-c", &script], &[]).expect("an observation");
        let failure = observation.first_failure(&notes.replace(',', "\n"));
        assert_eq!(failure.is_some(), has_failed, "{script}: {notes}");
    }
}

#[test]
fn a_script_beyond_the_size_limits_runs_unchanged() {
    let is_observed = |script: String| plan(&["sh", "-c", &script], &[]).is_some();
    assert!(is_observed("a;".repeat(128) + "b"));
    assert!(!is_observed("a;".repeat(129) + "b"));
    assert!(!is_observed("a | b ".to_owned() + &"x".repeat(16 << 10)));
}
