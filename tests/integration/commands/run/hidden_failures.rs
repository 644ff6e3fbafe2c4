//! A working step that fails, fails the run, unless its script has dealt with that failure.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use crate::support::dblock::Output;
use crate::support::fleet::{Fleet, NIGHTLY};

pub(super) const SHELLS: [&str; 3] = ["dash", "bash", "busybox ash"];

/// A host that runs scripts at two in the morning, with some programs in its working directory.
pub(super) struct Host(pub Fleet<'static>);

impl Host {
    pub(super) fn with_programs(programs: &[(&str, &str)]) -> Self {
        let fleet = Fleet::embedded();
        fleet.at("01-05 02:00");
        for (name, script) in programs {
            let file = fleet.store.file(name);
            fs::write(&file, format!("#!/bin/sh\n{script}\n")).expect("a file");
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("a program");
        }
        Self(fleet)
    }

    pub(super) fn new() -> Self {
        Self::with_programs(&[
            ("dump", "[ ! -e broken ] || exit 2; echo rows"),
            ("bad", "exit 3"),
            ("big", "exec seq 1000000"),
            ("big-python", "trap '' PIPE; exec seq 1000000 2>/dev/null"),
            ("tar", "exit $1"),
            ("warn", "exit 1"),
            ("tunnel", "exec sleep 60"),
            ("parent", "cat /proc/$PPID/comm"),
        ])
    }

    /// Runs a command line, in which `$SCRIPT` is the script.
    pub(super) fn start(&self, line: &str, script: &str) -> Output {
        let directory = self.0.store.file("");
        self.0
            .shell(&format!("env PATH=\"$HERE:$PATH\" {line}"))
            .env("HERE", &directory)
            .env("SCRIPT", script)
            .cwd(&directory)
            .run()
    }

    /// Runs a script under a new key.
    pub(super) fn run(&self, options: &str, shell: &str, script: &str) -> Output {
        let key = fastrand::u64(..);
        let line = format!("dblock run --key job-{key} {options} -- {shell} -c \"$SCRIPT\"");
        self.start(&line, script)
    }

    #[track_caller]
    pub(super) fn assert_statuses(&self, scripts: &[&str], expected: i32) {
        for script in scripts {
            for shell in SHELLS {
                let output = self.run(NIGHTLY, shell, script);
                let status = output.exit_status().code();
                assert_eq!(status, Some(expected), "{shell}: {script}: {output:?}");
            }
        }
    }
}

#[test]
fn a_failed_dump_before_a_pipe_is_reported_under_the_original_command() {
    let host = Host::new();
    let script = "dump --password=tulip | gzip >dump.gz";
    let line =
        format!("dblock run --key $K {NIGHTLY} --on-failure 'touch told' -- sh -c \"$SCRIPT\"");
    host.start(&line, script).code(0).quiet();
    host.0.dblock("status --check").code(0);

    fs::write(host.0.store.file("broken"), "").expect("a file");
    host.0.at("01-06 02:00");
    host.start(&line, script)
        .code(2)
        .one_line(&["failed: its step dump exited with 2"]);

    assert!(host.0.store.file("told").exists());
    let status = host.0.at("01-06 04:00").dblock("status --check").fails();
    assert!(status.text().contains("FAILING"), "{status:?}");
    let history = host.0.dblock("history --json $K").code(0);
    for words in ["its step dump exited with 2", "| gzip >dump.gz'"] {
        assert!(history.text().contains(words), "{history:?}");
    }
    for words in ["tulip", "eval"] {
        assert!(!history.text().contains(words), "{history:?}");
    }
}

#[test]
fn a_rerun_without_every_is_observed_but_another_command_is_not() {
    let host = Host::new();
    let script = "dump | gzip >dump.gz";
    let line = |options| format!("dblock run --key $K {options} -- sh -c \"$SCRIPT\"");
    let broken = host.0.store.file("broken");
    fs::write(&broken, "").expect("a file");
    host.start(&line(NIGHTLY), script).code(2);

    host.0.at("01-05 04:00");
    host.start(&line(""), script)
        .code(2)
        .one_line(&["its step dump exited with 2"]);
    host.start(&line(""), "bad | cat").code(0).quiet();
    host.0.dblock("status --check").fails();

    fs::remove_file(broken).expect("the file");
    host.start(&line(""), script).code(0).quiet();
    host.0.dblock("status --check").code(0);
}

#[test]
fn a_hidden_failure_becomes_the_status_of_the_run() {
    let scripts = [
        "bad | gzip >archive",
        "dump | bad | gzip >archive && echo done",
        "set -e; bad | gzip >archive; date",
        "set -e; (cd . && bad; dump) 2>&1 | cat",
        "bad; date",
        "bad; dump # then the dump",
        "bad || echo failed with $?",
        "dump | bad || echo failed",
        "bad &",
        "cd . && sleep 0.1 && bad &",
        "for db in a b; do bad $db | gzip >$db; done",
        "if [ -d . ]; then bad; fi; date",
        "./tar 3 | gzip >archive",
        "bad | gzip >archive\n",
        "bad >archive; ./dump",
        "bad | grep absent | wc -l",
        "bad | gzip >archive || dump",
        "set -e; bad && dump; dump",
        "(set -e; bad; dump); dump",
        "bad; dump; exit $?",
        "bad & dump & wait",
        "bad | gzip >archive & wait",
        "set -e; { bad; dump; } | gzip >archive &",
        "if [ -d . ]; then bad | gzip >archive; fi",
        "case a in a) bad;; esac; date",
        "for try in 1 2; do bad && break; done; date",
        "for job in bad dump; do for try in 1 2; do $job && break; done; done",
        "cd . && timeout 60 nice sh -c 'bad \"$@\" | gzip >archive' >>log 2>&1",
        "flock lock -c 'bad | gzip >archive'",
        "tunnel & p=$!; bad | gzip >archive; kill $p",
        "nohup stdbuf -oL chrt --other 0 sh -c 'bad | gzip >archive'",
        "bad; if [ $? -eq 0 ]; then dump; fi",
        "bad | grep -v noise >rows || echo failed",
    ];
    Host::new().assert_statuses(&scripts, 3);
}

#[test]
fn only_the_last_try_of_a_loop_that_waits_counts() {
    let host = Host::new();
    let healthy = [
        "set -e; try=bad; until $try | $try; do try=dump; done; dump",
        "try=bad\nwhile ! $try | $try; do\n  try=dump\ndone\ndump",
        "set -- bad dump; bad; while [ $? -ne 0 ]; do try=$1; shift; $try; done; dump",
        "try=dump; while { $try || true; } | $try; do try=bad; done; dump",
    ];
    host.assert_statuses(&healthy, 0);

    let failed = [
        "until bad | gzip >archive; do sleep 1; done; dump",
        "for job in bad dump; do while ! $job | gzip >archive; do sleep 1; done; done",
        "try=bad; until $try | $try; do $try; try=dump; done",
        "set -e; for job in bad dump; do ! :; while [ $? -ne 0 ]; do $job | cat; done; done",
        "for job in bad dump; do $job >rows; echo $?; done",
    ];
    host.assert_statuses(&failed, 3);
}

#[test]
fn a_missing_directory_that_keeps_the_work_from_running_counts() {
    let host = Host::new();
    for shell in SHELLS {
        let output = host.run(NIGHTLY, shell, "cd absent && ./dump; echo done");
        output.fails().says(&["step cd"]);
    }
    host.assert_statuses(&["cd . && ./dump; echo done"], 0);
}

#[test]
fn the_1_of_tar_counts_where_it_skips_work() {
    let host = Host::new();
    host.assert_statuses(&["./tar 1 && dump; rm -f archive"], 1);
    host.assert_statuses(&["./tar 1 | gzip >archive && dump; rm archive"], 0);
}

#[test]
fn harmless_failures_do_not_count() {
    let scripts = [
        "big | sed 1q",
        "big-python | cat | head -1",
        "./tar 1 | gzip >archive",
        "(cd . && ./tar 1) | gzip >archive",
        "bad | grep -m1 absent | wc -l",
        "bad; exit 0",
        "bad | gzip >archive; true",
        "bad && exit 0; dump",
        "bad; s=$?; [ $s = 3 ] && s=0; exit $s",
        "grep absent dump | wc -l",
        "([ -e absent ] && dump) | cat",
        "rm absent; dump",
        "dump >new; ls absent-* 2>/dev/null | tail -n +8 | xargs -r rm",
        "bad | gzip >archive || true",
        "bad || true; dump",
        "bad || echo nothing new || true; dump",
        "bad || { echo nothing new; exit 0; }; dump",
        "bad || dump",
        "bad || { sleep 0; dump; }",
        "bad || [ $? = 3 ]",
        "bad; [ $? = 3 ]",
        "! bad; date",
        "for try in bad dump; do $try && break; done",
        "set -e; big | head -1; dump | grep absent | wc -l",
    ];
    Host::new().assert_statuses(&scripts, 0);
}

#[test]
fn the_scripts_own_failure_and_its_descriptors_are_kept() {
    let host = Host::new();
    host.assert_statuses(&["bad | cat; exit 7"], 7);

    let script = "exec 9>lock; (flock -n 9 && bad) | cat; cat lock";
    for shell in SHELLS {
        host.run(NIGHTLY, shell, script).code(3).stdout("");
    }
}

#[test]
fn the_shell_may_have_options_and_arguments() {
    let host = Host::new();
    for shell in ["/bin/sh -eu", "bash --norc -o errexit"] {
        host.run(NIGHTLY, shell, "bad | cat").code(3);
    }
    let line = format!("dblock run --key $K {NIGHTLY} -- sh -ec \"$SCRIPT\" name bad");
    host.start(&line, "$1 | cat; echo $0 $#")
        .code(3)
        .stdout("name 1\n");

    // To dash, this starts a job in the background.
    host.run(NIGHTLY, "dash", "bad &>log").code(3);
    for shell in SHELLS {
        let traced = host.run(NIGHTLY, &format!("{shell} -x"), "bad | cat; bad; date");
        assert!(!traced.code(3).stderr_text().contains("eval"), "{shell}");
    }
}

#[test]
fn success_exit_applies_to_a_step() {
    let host = Host::new();
    let accepting = |status| format!("{NIGHTLY} --success-exit {status}");
    host.run(&accepting(3), "sh", "bad | cat").code(0).quiet();
    host.run(&accepting(1), "sh", "bad | cat; exit 1").code(3);
}

#[test]
fn success_exit_does_not_excuse_a_job_that_never_started() {
    let host = Host::new();
    let options = format!("{NIGHTLY} --success-exit 1,2");
    for shell in SHELLS {
        let run = |script| host.run(&options, shell, script);
        run("cd absent && dump").says(&["its step cd exited"]);
        for script in ["dump >absent/file; date", "dump | gzip >absent/file"] {
            run(script).code(1).says(&["a redirection failed"]);
        }
        run("cd . && warn >file 2>&1; date").code(0).quiet();
        run("cd . && warn >file").code(1).quiet();
    }

    host.run(&options, "bash", "cd . && dump >absent/file")
        .says(&["its step dump was not started"]);
    host.run(NIGHTLY, "bash", "./tar 0 >absent/file; date")
        .code(1);
}

#[test]
fn the_1_that_is_accepted_for_a_final_grep_does_not_excuse_the_job() {
    let host = Host::new();
    let options = format!("{NIGHTLY} --success-exit 1");
    for shell in SHELLS {
        for script in ["JOB | grep -v rows", "JOB >file && grep -v rows file"] {
            let run = |job| host.run(&options, shell, &script.replace("JOB", job));
            run("dump").code(1).quiet();
            run("warn").one_line(&["its step warn exited with 1"]);
        }
    }
}

#[test]
fn a_script_can_still_end_its_background_helper() {
    let host = Host::new();
    let options = format!("{NIGHTLY} --timeout 30s");
    for (shell, script) in [
        ("dash", "trap 'kill $!' EXIT; tunnel & dump | cat"),
        ("busybox ash", "trap 'kill $!' EXIT; tunnel & dump | cat"),
        ("bash", "trap 'kill $(jobs -p)' EXIT; tunnel & dump | cat"),
        ("bash", "tunnel & dump | cat; kill %1"),
    ] {
        host.run(&options, shell, script).code(0).stdout("rows\n");
    }
}

#[test]
fn a_shell_still_replaces_itself_with_its_last_command() {
    let host = Host::new();
    let options = format!("{NIGHTLY} --success-exit 1");
    for (shell, script) in [
        ("bash", "cd . && parent"),
        ("busybox ash", "cd . && parent"),
        ("busybox ash", "cd . && parent 2>errors"),
    ] {
        let output = host.run(&options, shell, script);
        output.code(0).stdout("lock-guard\n");
    }
}

#[test]
fn a_job_that_runs_once_is_repeated_after_a_failed_step() {
    for option in ["--once", "--once-per 1d"] {
        let host = Host::new();
        let line = format!("dblock run --key $K {option} -- nice sh -c \"$SCRIPT\"");
        let start = || host.start(&line, "dump | cat");
        let broken = host.0.store.file("broken");
        fs::write(&broken, "").expect("a file");
        start().code(2).says(&["its step dump exited with 2"]);

        fs::remove_file(broken).expect("the file");
        start().code(0).stdout("rows\n");
        start().stdout("");
    }
}

#[test]
fn the_advice_for_a_step_before_and_keeps_the_next_step_from_running() {
    let host = Host::new();
    let line = format!("dblock run --key $K {NIGHTLY} -- sh -c \"$SCRIPT\"");
    host.start(&line, "bad && echo deleted; date").code(3);

    let status = host.0.at("01-05 04:00").dblock("status $K");
    let text = Vec::from_iter(status.text().split_whitespace()).join(" ");
    assert!(text.contains("after everything that '&&' joins"), "{text}");

    host.0.at("01-06 02:00");
    let output = host.start(&line, "bad && echo deleted || true; date");
    assert!(!output.code(0).text().contains("deleted"));
}

#[test]
fn the_alert_and_the_status_name_the_step_and_their_advice_accepts_it() {
    let host = Host::new();
    let line = |options| format!("dblock run --key $K {NIGHTLY} {options} -- sh -c \"$SCRIPT\"");
    host.start(&line(""), "bad | cat").code(3);

    host.0.at("01-05 04:00");
    for command in ["status $K", "alert"] {
        let output = host.0.dblock(command);
        let text = Vec::from_iter(output.text().split_whitespace()).join(" ");
        for words in [
            "(its step bad exited with 3)",
            "append '|| true' to the pipeline that has bad, or add --success-exit 3",
        ] {
            assert!(text.contains(words), "{output:?}");
        }
    }

    for (day, options, script) in [
        ("01-06", "--success-exit 3", "bad | cat"),
        ("01-07", "", "bad | cat || true"),
    ] {
        host.0.at(&format!("{day} 02:00"));
        host.start(&line(options), script).code(0).quiet();
        host.0.dblock("status --check").code(0);
    }
}

#[test]
fn no_waiver_is_advised_for_a_script_with_a_condition() {
    let host = Host::new();
    let line = format!("dblock run --key $K {NIGHTLY} -- sh -c \"$SCRIPT\"");
    host.start(&line, "if bad | cat; then dump; fi").code(3);

    let output = host.0.at("01-05 04:00").dblock("status $K");
    let text = Vec::from_iter(output.text().split_whitespace()).join(" ");
    assert!(text.contains("add --success-exit 3"), "{output:?}");
    assert!(!text.contains("|| true"), "{output:?}");
}

#[test]
fn the_manual_says_how_to_go_on_after_a_warning_of_tar_and_the_status_gives_no_advice() {
    const CURE: &str = "{ tar czf a d || [ $? = 1 ] || exit; } && upload a";
    assert!(include_str!("../../../../man/sections/run.txt").contains(CURE));
    let start = |script: &str, status: u8| {
        let tar = format!("exit {status}");
        let host = Host::with_programs(&[("tar", &tar), ("upload", "echo uploaded $1")]);
        let line = format!("dblock run --key $K {NIGHTLY} -- sh -c \"$SCRIPT\"");
        let output = host.start(&line, &format!("{script}; rm -f a"));
        (output, host.0.dblock("status $K").text().to_owned())
    };

    let (output, status) = start("tar czf a d && upload a", 1);
    output.code(1).stdout("");
    assert!(
        status.contains("FAILING") && !status.contains("harmless"),
        "{status}"
    );

    start(CURE, 1).0.code(0).stdout("uploaded a\n");
    start(CURE, 2).0.code(1).stdout("");
}

#[test]
fn other_runs_and_uncertain_scripts_are_left_alone() {
    let host = Host::new();
    let leftovers = |mode| format!("{NIGHTLY} --leftovers {mode}");
    for (options, script) in [
        ("", "bad | cat"),
        (&leftovers("kill"), "bad | cat"),
        (&leftovers("leave"), "bad | cat"),
        (NIGHTLY, "bad schedule:run | cat"),
        (NIGHTLY, "f() { :; }\nbad | cat"),
        (NIGHTLY, "[[ -d . && -e absent ]]; bad | cat"),
        (NIGHTLY, "((absent)); bad | cat"),
        (NIGHTLY, "bad & echo $! >pid"),
    ] {
        host.run(options, "bash", script).code(0).quiet();
    }
}

#[test]
fn a_dispatcher_whose_runs_overlap_fails_behind_a_pipe() {
    let host = Host::new();
    let shared = format!("{NIGHTLY} --shared --timeout 1h");
    host.run(&shared, "sh", "bad schedule:run | tee log")
        .code(3);

    let leaving = format!("{shared} --leftovers leave --success-exit 1");
    let magento = |program| format!("{program} cron:run 2>&1 | grep -v rows >>log");
    host.run(&leaving, "sh", &magento("dump")).code(1).quiet();
    let failed = host.run(&leaving, "sh", &magento("warn"));
    failed.one_line(&["its step warn exited with 1"]);

    let verbose = format!("-v {leaving}");
    let output = host.run(&verbose, "sh", "bad cron:run & wait").code(0);
    output.says(&["not observing the script's steps in the background"]);
}

#[test]
fn verbose_says_why_a_script_is_not_observed_without_quoting_it() {
    let host = Host::new();
    let script = "tulip() { bad; }\ntulip | cat";
    let lines_on_observing = |options: &str, script: &str| {
        let output = host.run(&format!("-v {options}"), "sh", script);
        let lines = output.stderr_text().lines();
        Vec::from_iter(lines.filter(|it| it.contains("observ")).map(str::to_owned))
    };

    for options in [NIGHTLY, "--once"] {
        let expected = "dblock: cannot observe the script, because it defines a function; \
                        only its own exit status counts";
        assert_eq!(lines_on_observing(options, script), [expected]);
    }
    let killing = lines_on_observing(&format!("{NIGHTLY} --leftovers kill"), "dump | cat");
    assert!(killing.concat().contains("--leftovers"), "{killing:?}");

    // A plain run is never observed, and this other script is.
    assert!(lines_on_observing("", script).is_empty());
    assert!(lines_on_observing(NIGHTLY, "dump\ndump | cat").is_empty());
}

#[test]
fn verbose_says_that_a_byte_outside_utf_8_prevents_observation() {
    let host = Host::new();
    let run = |key: &str, command: &str| {
        let line =
            format!("dblock run -v --key {key} {NIGHTLY} -- {command} \"$(printf \"$SCRIPT\")\"");
        host.start(&line, "# f\\374r\nbad\ndump").code(0)
    };
    run("script", "sh -c").says(&["cannot observe the script", "not UTF-8"]);

    let output = run("program", "true");
    assert!(!output.stderr_text().contains("observ"), "{output:?}");
}
