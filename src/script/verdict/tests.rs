//! Which steps are observed. `tests/integration/commands/run/` runs the wrapped scripts.

use super::*;

fn setting(accepted: &[u8]) -> Setting<'_> {
    Setting {
        is_minutely: false,
        may_overlap: false,
        leaves_leftovers: false,
        runs_once: false,
        accepted,
        login_shell: "/bin/sh",
        is_dash: &|_| false,
    }
}

fn plan(words: &[&str], accepted: &[u8]) -> Option<Observation> {
    Observation::plan(words, &setting(accepted))
}

fn observed_names(words: &[&str], accepted: &[u8]) -> String {
    let steps = plan(words, accepted).map_or(Vec::new(), |it| it.steps);
    let names: Vec<_> = steps.into_iter().map(|step| step.name).collect();
    names.join(" ")
}

/// Each line of the table is `SCRIPT => NAMES`, with a `¶` for each newline of the script.
#[track_caller]
fn assert_observed(shell: &str, accepted: &[u8], table: &str) {
    for line in table.trim().lines() {
        let (script, names) = line.rsplit_once("=>").expect(line);
        let observed = observed_names(&[shell, "-c", &script.trim().replace('¶', "\n")], accepted);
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
fn after_a_test_for_0_only_the_other_branch_is_a_remedy() {
    let table = r#"
        a; if [ $? -eq 0 ]; then b; fi                        => a
        a; if test "$?" = 0; then b; else echo failed; fi     => a
        a; if [[ 0 == $? ]] && [ -s x ]; then b || c; fi      => a
        a; if [ $? -eq 0 ]; then b; exit 0; fi                => a
        a; [ $? -eq 0 ] && b || echo failed                   => a b
        a; s=$?; if [ $s -eq 0 ]; then b; fi                  => a
        a; case $? in 0) b;; *) echo failed;; esac            => a
        a; if [ $? -eq 0 ]; then b; else c; fi                =>
        a; if [ $? -eq 0 ]; then b; else exit 1; fi           =>
        a; [ $? -eq 0 ] || b                                  =>
        a; [ $? -eq 0 ]                                       =>
        a; if [ $? -ne 0 ]; then b; fi                        =>
        a; if ! [ $? -eq 0 ]; then b; fi                      =>
        a; s=$?; if [ $s = 0 ] || [ $s = 3 ]; then b; fi      =>
        a; case $? in 0|3) b;; esac                           =>"#;
    assert_observed("bash", &[], table);
}

#[test]
fn a_grep_that_writes_a_file_does_not_waive_its_pipeline() {
    let table = "
        a | grep -v x >f && b          => a
        a | grep -v x >>f || echo no   => a
        if a | grep x >f; then b; fi   => a
        a | grep x >/dev/null && b     =>
        a | grep x 2>f && b            =>
        a | grep -v x >f || true       =>";
    assert_observed("sh", &[], table);
}

#[test]
fn a_waiver_reaches_back_only_over_printed_messages() {
    let table = "
        a || echo failed || true                    =>
        a && b || { echo x; printf y; } >>log || :  =>
        a || curl u || true                         => a
        a || echo x | mail ops || true              => a
        a || logger x || true                       => a
        a || echo x && true                         => a
        a | b || { curl u; exit 0; }; c             =>
        a || { echo x && exit 0; }; c               =>
        a || { [ -e x ] && exit 0; }; c             => a";
    assert_observed("sh", &[], table);
}

#[test]
fn the_1_of_tar_counts_only_where_it_skips_work() {
    for (script, counts) in [
        ("tar c && b; rm x", true),
        ("(cd x && tar c) && b; rm x", true),
        ("set -o pipefail; tar c | gzip && b; rm x", true),
        ("(set -e; tar c; b) | logger", true),
        ("tar c; if [ $? = 0 ]; then b; fi", true),
        ("tar c; b", false),
        ("tar c && echo done; b", false),
        ("(tar c; echo done) && b; rm x", false),
        ("tar c | gzip && b; rm x", false),
        ("set -e; (cd x && tar c) | gzip && b; b", false),
    ] {
        let observation = plan(&["bash", "-c", script], &[]).expect(script);
        let tar = observation.steps.iter().find(|step| step.name == "tar");
        assert_eq!(!tar.expect(script).excused.contains(&1), counts, "{script}");
    }
}

#[test]
fn a_script_of_several_lines_is_observed_with_more_tolerance() {
    let table = r#"
        a¶# b; c¶d |¶e¶                                 => a d
        if a¶then¶b¶fi¶for x¶do¶c¶done¶{¶d¶}¶(¶e¶)¶f    => b c d e
        case $x in¶1)¶;;¶2)¶a¶;;¶esac¶b                 => a
        a <<E¶b; c¶E¶d                                  => a
        a || echo exists¶b && c || logger failed¶d      =>
        a | b || echo failed¶c                          => a
        a¶b¶echo "status=$?"¶c                          => a
        a¶if¶[ $? = 0 ]; then b; fi                     =>
        a¶cat <<E¶$?¶E¶b¶cat <<'E'¶$?¶E                 => b
        a¶set +e¶b | c¶set -eu¶d | e                    => a d
        set +o errexit¶if x; then set -e; fi¶a | b      =>
        if x; then set +ex; a; fi¶b | c                 =>
        (set +e; a; b)¶c | d                            => c
        set +e; a; b                                    => a
        date¶sh -c 'a || echo exists; b | c'            => b
        sh -c 'echo¶a'; b                               => sh"#;
    assert_observed("sh", &[], table);
}

#[test]
fn a_test_for_0_on_a_later_line_does_not_excuse_a_step_that_replaces_a_file() {
    let table = "
        a >f¶if [ $? -eq 0 ]; then b; fi                   => a
        a >f 2>>log¶[ $? = 0 ] && b || echo failed¶c       => a
        a && b >f && c¶if test $? = 0; then d; fi          => b
        a | b >f¶if [ $? -eq 0 ]; then c; fi               => a b
        { a >f; }¶if [ $? -eq 0 ]; then b; fi              => a
        a >>log¶if [ $? -eq 0 ]; then b; fi                =>
        a >/dev/null 2>f¶if [ $? -eq 0 ]; then b; fi       =>
        a >f¶if [ $? -eq 0 ]; then b; else c; fi¶d         => b c
        a >f¶if [ $? -ne 0 ]; then echo failed; fi         =>
        a >f¶if [ $? -eq 0 ]; then exit 0; fi¶b >f         =>
        a >f¶[ $? -eq 0 ] && exit 0¶b >f                   =>
        a >f¶if [ $? -eq 0 ]; then up=yes; fi              =>
        a >f¶case $? in 0) b;; esac                        =>
        a >f || b¶if [ $? -eq 0 ]; then c; fi              =>
        a >f¶echo $?                                       =>";
    assert_observed("sh", &[], table);
}

#[test]
fn a_job_that_runs_once_is_only_warned_of_failures_that_later_lines_hide() {
    let setting = Setting {
        runs_once: true,
        ..setting(&[])
    };
    for (script, expected) in [
        ("a\nb | c\nd &\nwait", &[true, false, true, false][..]),
        ("{\na\nb\n} 2>&1 | cat", &[true, false]),
        ("(\na\nb\n) &\nwait", &[true, false]),
        ("set -e\n{\na\nb\n} | cat", &[false, false]),
        ("a; b", &[false]),
    ] {
        let observation = Observation::plan(&["sh", "-c", script], &setting).expect(script);
        let only_warn: Vec<_> = observation.steps.iter().map(|it| it.only_warns).collect();
        assert_eq!(only_warn, expected, "{script}");
    }
}

#[test]
fn the_construct_that_keeps_a_script_from_being_observed_is_named() {
    let deep_groups = format!("{}a{}", "{ ".repeat(9), "; }".repeat(9));
    for (script, obstacle) in [
        ("f() {\n a\n}", Obstacle::Function),
        ("if a; then f () ( b ); fi", Obstacle::Function),
        ("function f {\n a\n}", Obstacle::Function),
        ("x=(1 2)", Obstacle::Array),
        ("diff <(a) x", Obstacle::ProcessSubstitution),
        ("[[ a && b ]]", Obstacle::CompoundTest),
        ("[[ a =~ (b) ]]", Obstacle::CompoundTest),
        ("((x++))", Obstacle::Arithmetic),
        ("x=$(\n# why\na)", Obstacle::CommentInSubstitution),
        ("alias a='b; c'", Obstacle::Alias),
        ("set -ev", Obstacle::Verbose),
        ("trap x ERR", Obstacle::CommandTrap),
        ("a artisan schedule:run", Obstacle::Dispatcher),
        ("a >", Obstacle::UnknownSyntax),
        (&deep_groups, Obstacle::TooManyGroups),
        (&"a\n".repeat(128), Obstacle::TooManyOperators),
    ] {
        let words = ["bash", "-c", &format!("{script}\na | b")];
        assert!(plan(&words, &[]).is_none(), "{script}");
        let spots = find_blind_spots(&words, &setting(&[]));
        assert_eq!(spots, [BlindSpot::Script(obstacle)], "{script}");
    }
}

#[test]
fn the_parts_of_a_script_that_are_not_observed_are_named() {
    let inner = |obstacle| vec![BlindSpot::InnerScript(obstacle)];
    for (script, expected) in [
        ("a | b", vec![]),
        ("# nothing\n", vec![]),
        ("set +e\na\nb", vec![BlindSpot::AfterSetPlusE]),
        ("sudo sh -c 'a | b'", inner(Obstacle::UnknownShell)),
        ("sh -c \"a $X | b\"", inner(Obstacle::ExpandedByOuterShell)),
        ("sh -c 'sh -c \"sh -c a\"'", inner(Obstacle::TooManyShells)),
    ] {
        let spots = find_blind_spots(&["sh", "-c", script], &setting(&[]));
        assert_eq!(spots, expected, "{script}");
    }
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
fn a_dispatcher_whose_runs_overlap_is_observed_but_its_leftovers_are_not() {
    for (leaves_leftovers, script, names) in [
        (false, "a schedule:run | b", "a"),
        (false, "a schedule:run & wait", "a"),
        (true, "a cron:run | b; c &", "a b"),
        (true, "a | b & wait", ""),
        (true, "sh -c 'a; b' &", ""),
        (true, "sh -c 'a & wait; b | c'", "b"),
    ] {
        let setting = Setting {
            may_overlap: true,
            leaves_leftovers,
            ..setting(&[])
        };
        let observation = Observation::plan(&["sh", "-c", script], &setting);
        let steps = observation.map_or(Vec::new(), |it| it.steps);
        let observed = Vec::from_iter(steps.into_iter().map(|step| step.name));
        assert_eq!(observed.join(" "), names, "{script}");
    }
}

#[test]
fn only_plain_launchers_are_looked_through() {
    for (launcher, names) in [
        ("nice -n 5 ionice -c3 env A=1 timeout -k 5 1h sh", "a"),
        ("nohup chrt -i 0 taskset -c 0-3 stdbuf -oL -e 0 sh", "a"),
        ("chrt -d -T 9 -P 99 0 stdbuf --output L bash", "a"),
        ("nice --adjustment 5 ionice --class 2 --classdata 7 sh", "a"),
        ("exec -a name env --argv0 name -iuLC sh", "a"),
        ("flock --conflict-exit-code 0 lock sh", "a"),
        ("flock -w 5 lock", "a"),
        ("setsid sh", ""),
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
fn a_loop_deals_with_the_failures_that_end_it_or_make_it_try_again() {
    let table = "
        while a | b; do c; done                        => a c
        while { a || true; } | b; do c; done           => c
        until a | b; do c; done                        => a c
        while¶! a | b; do c; done                      => a c
        while [ $i -lt 3 ] && ! a | b; do c; done      => a c
        while a | b; [ $? -ne 0 ]; do c; done          => a b c
        while a | b; [ $? -eq 0 ]; do c; done          => c
        until a; [ $? -gt 0 ]; do c; done              => c
        while a; [ 0 = $? ]; do c; done                => c
        while a; ! [ $? -eq 0 ]; do c; done            => a c
        while a; [ ! $? -eq 0 ]; do c; done            => a c
        while a; [ $? -ne 0 ]; do¶c¶done               => a c
        a; while [ $? -ne 0 ]; do b; done; c           => b
        a | b; until [ $? = 0 ]; do sleep 1; done; c   => a
        a; while [ -e x ] && [ $? = 1 ]; do :; done    => a";
    assert_observed("sh", &[], table);

    for (script, is_retried) in [
        ("until a | b; do c; done", &[true, false][..]),
        ("while ! a | b; do c; done", &[true, false]),
        ("while [ $? -ne 0 ]; do a; b; done", &[true, true]),
        ("for db in x y; do a; echo $?; done", &[false]),
        ("while a | b; do c; done", &[false, false]),
        ("while [ $? -eq 0 ]; do a; done", &[false]),
        ("while ! [ $? -eq 0 ]; do a; done", &[true]),
        ("until [ -s f ]; do a >f; done", &[true]),
        ("while [ $i -lt 3 -a ! -e f ]; do a f; done", &[true]),
        ("while ! [ ! -s f ]; do a f; done", &[false]),
        ("until [ -s f ]; do a >g; done", &[false]),
        ("until [ -e f ]; do a; touch f; done", &[false, false]),
    ] {
        let steps = plan(&["sh", "-c", script], &[]).expect(script).steps;
        let retries: Vec<_> = steps.iter().map(|step| step.retry.is_some()).collect();
        assert_eq!(retries, is_retried, "{script}");
    }
}

#[test]
fn only_the_status_that_a_loop_retries_is_excused_before_it() {
    for (script, is_excused) in [
        ("a; while [ $? -eq 75 ]; do b; done", true),
        ("a\nuntil test $? != 75; do b; done", true),
        ("a; while ! [ $? -ne 75 ]; do b; done", true),
        ("a | c; while [ $? -eq 75 ]; do b; done", false),
        ("{ a; c; }; while [ $? -eq 75 ]; do b; done", false),
        (
            "for x in 1 2; do a; done; while [ $? = 75 ]; do b; done",
            false,
        ),
    ] {
        let steps = plan(&["sh", "-c", script], &[]).expect(script).steps;
        assert_eq!(steps[0].name, "a", "{script}");
        assert_eq!(steps[0].excused.contains(&75), is_excused, "{script}");
        assert!(!steps[0].excused.contains(&1), "{script}");
    }
}

#[test]
fn a_script_beyond_the_size_limits_runs_unchanged() {
    let is_observed = |script: String| plan(&["sh", "-c", &script], &[]).is_some();
    assert!(is_observed("a;".repeat(128) + "b"));
    assert!(!is_observed("a;".repeat(129) + "b"));
    assert!(!is_observed("a | b ".to_owned() + &"x".repeat(16 << 10)));
}
