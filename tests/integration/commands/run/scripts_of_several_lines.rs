//! The steps of a script of several lines are observed too, with more tolerance.

use std::fs;

use super::hidden_failures::{Host, SHELLS};
use crate::support::fleet::NIGHTLY;

#[test]
fn a_hidden_failure_fails_a_scheduled_run() {
    let scripts = [
        "# Don't stop.\nbad >rows\ndump\n",
        "set -e\nbad shop | \\\n  gzip >archive\necho finished",
        "bad <<END | gzip >archive\nit's $HOME\nEND\n",
        "bad >rows\nif [ $? -eq 0 ]; then\n  dump\nfi",
        "set +e\nwarn\nset -e\nbad | cat",
        "nice sh -c 'echo first\n  bad' | cat",
    ];
    let host = Host::new();
    host.assert_statuses(&scripts, 3);

    // In bash, this gives the same 1 as tar's harmless warning.
    host.assert_statuses(&["./tar 0 >absent/file\ndate"], 1);
}

#[test]
fn a_step_whose_status_answers_a_question_does_not_fail_the_run() {
    let scripts = [
        "bad >/dev/null 2>&1\nif [ $? -eq 0 ]; then\n  dump\nfi",
        "bad && dump >rows\nif [ $? -eq 0 ]; then\n  dump\nfi",
    ];
    Host::new().assert_statuses(&scripts, 0);
}

#[test]
fn a_comment_may_follow_a_continued_line() {
    let host = Host::new();
    for (program, status) in [("dump", 0), ("bad", 3)] {
        let step = format!("{program} --all \\\n  # --dry-run\n");
        let scripts = [
            format!("{step}date"),
            format!("sh -c '{step}date'"),
            format!(
                "for db in a b; do for try in 1 2; do {program} && break; done \\\n# end\ndone"
            ),
        ];
        host.assert_statuses(&scripts.each_ref().map(String::as_str), status);
    }
}

#[test]
fn the_shell_reports_the_same_lines_as_without_dblock() {
    let script = r#"echo $LINENO
        absent \
          | cat
        absent \
          --option \
          value; echo $LINENO
        ./tar 0 >absent/file
        ./tar 0 >absent/file; cat <<END
END
        if true; then
          ./tar 0 >absent/file
          ./tar \
            0 >absent/file
          ./tar 0 <<END >absent/file
$LINENO
END
          for word in $LINENO; do absent $word; done
        fi
        sh -c echo\
\ inner\;absent\;date\>/dev/null
        echo $LINENO"#;

    let host = Host::new();
    for shell in SHELLS {
        let plain = host.run("", shell, script).code(0);
        let observed = host.run(NIGHTLY, shell, script).fails();
        assert_eq!(observed.text(), plain.text(), "{shell}");

        let (messages, _) = observed.stderr_text().split_once("dblock: ").expect(shell);
        assert_eq!(messages, plain.stderr_text(), "{shell}");
    }
}

#[test]
fn under_once_a_failure_that_a_later_line_hides_only_warns() {
    for option in ["--once", "--once-per 1d"] {
        let host = Host::new();
        let line = format!("dblock run --key $K {option} -- sh -c \"$SCRIPT\"");
        let start = || host.start(&line, "bad\nwarn\ndump");

        start()
            .code(0)
            .stdout("rows\n")
            .one_line(&["warning", "counts as done, but its step bad exited with 3"]);
        start().stdout("");

        for command in ["history $K", "history --json $K"] {
            let history = host.0.dblock(command).code(0);
            let warning = "counts as done, but its step bad exited with 3";
            assert!(history.text().contains(warning), "{history:?}");
        }
        host.0.dblock("status --check").code(0);
    }
}

#[test]
fn under_once_a_failure_before_a_pipe_or_in_the_background_fails_the_run() {
    for script in ["warn\ndump | cat", "warn\ndump &\nwait"] {
        let host = Host::new();
        let start = || host.start("dblock run --key $K --once -- sh -c \"$SCRIPT\"", script);
        let broken = host.0.store.file("broken");
        fs::write(&broken, "").expect("a file");
        start()
            .code(2)
            .one_line(&["failed: its step dump exited with 2"]);

        fs::remove_file(broken).expect("the file");
        start().code(0).stdout("rows\n");
    }
}

#[test]
fn a_script_after_a_double_dash_is_observed() {
    for shell in ["dash", "bash", "busybox sh"] {
        let line = format!("dblock run --key $K --every 1d -- {shell} -c -- \"$SCRIPT\"");
        let output = Host::new().start(&line, "bad\ntrue\ndate");
        output.code(3).one_line(&["its step bad exited with 3"]);
    }
}

#[test]
fn each_script_in_the_manual_begins_with_set_e() {
    let docs = concat!(env!("CARGO_MANIFEST_DIR"), "/docs");
    let mut scripts = 0;
    for file in fs::read_dir(docs).expect("the manual").flatten() {
        // Folders and pictures have no text.
        let page = fs::read_to_string(file.path()).unwrap_or_default();
        for script in page.split("\n#!/bin/").skip(1) {
            let first_command = script.lines().nth(1).expect("a command");
            assert!(
                first_command.starts_with("set -e"),
                "{file:?}: {first_command}"
            );
            scripts += 1;
        }
    }
    assert!(scripts > 0, "the manual has moved");
}
