//! Each command that dblock suggests works as described, in any shell and from any directory.

use std::fs;

use crate::support::dblock::{Dblock, Output};
use crate::support::store::TestStore;

const KEYS: [&str; 8] = [
    "plain",
    "=ls",
    "-x",
    "it's  two",
    "~",
    "a*$(false)!b\\",
    "team-\u{1f469}\u{200d}\u{1f3a8}",
    "-\u{200c}%s",
];

/// A key, in a store that only a relative `--url` names, with a job in an awkward directory.
struct AwkwardJob {
    store: TestStore<'static>,
    key: &'static str,
    shell: &'static str,
}

impl AwkwardJob {
    fn each(test: impl Fn(&Self)) {
        for shell in ["bash", "dash", "zsh"] {
            for key in KEYS {
                let store = TestStore::embedded();
                fs::create_dir(store.file("job's  home")).expect("a directory");
                test(&Self { store, key, shell });
            }
        }
    }

    fn dblock(&self, command: &str, rest: &[&str]) -> Output {
        let call = Dblock::unconfigured().args([command, "--url", "sqlite:../own.db"]);
        let call = call.arg(format!("--key={}", self.key)).args(rest);
        call.cwd(&self.store.file("job's  home")).run()
    }

    /// Pastes the command that `status` shows after a label.
    #[track_caller]
    fn paste(&self, label: &str) -> Output {
        let status = self.dblock("status", &[]);
        let mut lines = status.text().lines();
        let command = lines.find_map(|line| line.trim_start().strip_prefix(label));
        let command = command.unwrap_or_else(|| panic!("no {label} in {}", status.text()));
        let call = Dblock::program(self.shell).args(["-c", command.trim_start()]);
        call.run().code(0)
    }
}

#[test]
fn suggestion_unblocks_its_key() {
    AwkwardJob::each(|job| {
        job.dblock("block", &[]).code(0);
        job.paste("to end it");
        job.dblock("run", &["true"]).code(0);
    });
}

#[test]
fn suggestion_runs_the_job_again_in_its_directory() {
    AwkwardJob::each(|job| {
        job.dblock("run", &["--every=1h", "cat", "=ls", "a*"])
            .code(1);
        let home = job.store.file("job's  home");
        for name in ["=ls", "a*"] {
            fs::write(home.join(name), name).expect("a file");
        }
        job.paste("do now").stdout("=lsa*");
        let check = job.dblock("status", &["--check"]).code(0);
        assert!(check.text().contains("no problems"), "{}", check.text());
    });
}

#[test]
fn block_says_when_no_job_has_the_key() {
    let store = TestStore::embedded();
    store.run("etl-orders").job("true").run().code(0);
    let block = |key| store.dblock().args(["block", key]).run().code(0);
    block("etl-ordres").one_line(&["unknown", "did you mean etl-orders?"]);
    block("etl-*").one_line(&["unknown", "needs --match"]);
    assert!(!block("etl-orders").stderr_text().contains("unknown"));
}

#[test]
fn suggestion_runs_a_script_again_unless_its_newline_was_lost() {
    let store = TestStore::embedded();
    let step = |key: &str, script: &str| {
        let call = store.run(key).arg("--every=1h").job(script);
        call.cwd(&store.file("")).run().code(1);
        let status = store.dblock().args(["status", key]).run();
        let mut lines = status.text().lines();
        let step = lines.find_map(|line| line.trim_start().strip_prefix("do now"));
        step.expect("a next step").trim().to_owned()
    };
    let rerun = step("one-line", "test -e fixed && echo \"it's  done\"");
    fs::write(store.file("fixed"), "").expect("a file");
    store.shell(&rerun).run().code(0).stdout("it's  done\n");
    assert_eq!(
        step("two-lines", "true\nfalse"),
        "run its crontab line by hand"
    );
}

#[test]
fn commands_name_the_near_key_for_an_unknown_one() {
    let store = TestStore::embedded();
    for key in ["shop-report-5a19", "shop-report-5a20", "db-0c1d"] {
        store.run(key).job("true").run().code(0);
    }
    for command in [&["force-release", "--yes"][..], &["retire"], &["unblock"]] {
        let call = |key| store.dblock().args(command).arg(key).run().code(77);
        call("report").one_line(&["did you mean shop-report-5a"]);
        call("db").one_line(&["did you mean db-0c1d?"]);
        for key in ["shop-report-5a19", "unrelated"] {
            assert!(!call(key).stderr_text().contains("did you mean"), "{key}");
        }
    }
    let history = |words: &[&str]| {
        store
            .dblock()
            .arg("history")
            .args(words)
            .run()
            .code(0)
            .quiet()
    };
    history(&["db"]).stdout("nothing is recorded\n\ndb: never seen; did you mean db-0c1d?\n");
    assert_eq!(history(&["db", "--json"]).json(), serde_json::json!([]));
}

#[test]
fn no_command_is_suggested_that_would_do_something_else() {
    let store = TestStore::embedded();
    for (key, line) in [
        (
            "variable",
            "dblock run -k $K --every 1h -- sh -c 'ls $CACHE/old; false'",
        ),
        (
            "input",
            "dblock run -k $K --every 1h -- grep other <<END\ntext\nEND",
        ),
        (
            "status",
            "dblock run -k $K --every 1h --success-exit 24 -- false",
        ),
        ("once", "dblock run -k $K --once -- false"),
        ("order", "dblock run -k $K --order 7 -- false"),
        ("shared", "dblock run -k $K --shared -- false"),
    ] {
        // Without a schedule, only a second failure is a trouble.
        for _ in 0..2 {
            store.shell(line).env("K", key).run().code(1);
        }
        let status = store.dblock().args(["status", key]).run();
        assert!(status.text().contains("FAILING"), "{status:?}");
        assert!(!status.text().contains("dblock run"), "{status:?}");
    }
}
