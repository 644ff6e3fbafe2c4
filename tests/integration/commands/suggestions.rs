//! Each command that dblock suggests works as described, in any shell and from any directory.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use crate::support::dblock::{Dblock, Output};
use crate::support::faketime::FalseClock;
use crate::support::store::TestStore;
use crate::support::{sample, wait};

const KEYS: [&str; 10] = [
    "plain",
    "=ls",
    "-x",
    "it's  two",
    "~",
    "%self",
    r"a\\b\'c\d",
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
        for shell in ["bash", "dash", "zsh", "fish"] {
            for key in sample(KEYS) {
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
        // fish creates directories in its home.
        call.env("HOME", self.store.file(""))
            .env_remove("XDG_CONFIG_HOME")
            .env_remove("XDG_DATA_HOME")
            .run()
            .code(0)
    }
}

#[test]
fn sampled_suggestion_unblocks_its_key() {
    AwkwardJob::each(|job| {
        job.dblock("block", &[]).code(0);
        job.paste("to end it");
        job.dblock("run", &["true"]).code(0);
    });
}

#[test]
fn sampled_suggestion_runs_the_job_again_in_its_directory() {
    AwkwardJob::each(|job| {
        let names = ["=ls", "a*", "%self", r"b\\c\'\"];
        job.dblock("run", &[&["--every=1h", "cat"], &names[..]].concat())
            .code(1);
        let home = job.store.file("job's  home");
        for name in names {
            fs::write(home.join(name), name).expect("a file");
        }
        job.paste("do now").stdout(names.concat());
        let check = job.dblock("status", &["--check"]).code(0);
        assert!(check.text().contains("no problems"), "{}", check.text());
    });
}

#[test]
fn block_says_when_no_job_has_the_key() {
    let store = TestStore::embedded();
    store.run("etl-orders").job("true").run().code(0);
    let block = |key| store.dblock().args(["block", key]).run().code(0);
    block("etl-ordres").one_line(&["no job is known to use", "did you mean etl-orders?"]);
    block("etl-*").one_line(&["no job is known to use", "needs --match"]);
    assert!(
        !block("etl-orders")
            .stderr_text()
            .contains("no job is known")
    );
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
        "run its crontab line with --trigger manual"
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
    history(&["db"])
        .stdout("no history found\n\ndb: dblock has never seen this key; did you mean db-0c1d?\n");
    assert_eq!(history(&["db", "--json"]).json(), serde_json::json!([]));
}

#[test]
fn no_command_is_suggested_that_would_do_something_else() {
    let store = TestStore::embedded();
    for (key, line) in [
        (
            "variable",
            "dblock run -k $K --every 1h --tries 2 -- sh -c 'ls $CACHE/old; false'",
        ),
        (
            "input",
            "dblock run -k $K --every 1h --tries 2 -- grep other <<END\ntext\nEND",
        ),
        (
            "status",
            "dblock run -k $K --every 1h --tries 2 --success-exit 24 -- false",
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

/// Returns the directory in the command that repeats the failed job of the key `k`.
fn suggested_directory(store: &TestStore<'_>) -> String {
    let status = store.dblock().args(["status", "k"]).run();
    let (_, rest) = status.text().split_once(" cd ").expect("a command");
    rest.split(" && ").next().expect("a directory").to_owned()
}

#[test]
fn suggestion_keeps_a_link_that_a_deployment_moves_during_the_wait() {
    let store = TestStore::embedded();
    store
        .shell(&format!(
            "cd {} && mkdir 1 2 && ln -s 1 current",
            store.file("").display()
        ))
        .run()
        .code(0);
    let current = store.file("current");
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let entry = format!(
        "cd {} && dblock run -k k --every 1h -- false",
        current.display()
    );
    let job = store.shell(&entry).start();
    wait::until("the job to wait", || {
        let status = store.dblock().args(["status", "k"]).run();
        wait::check(
            status.text().contains("waiting   "),
            status.text().to_owned(),
        )
    });
    fs::remove_file(&current).expect("a link");
    symlink("2", &current).expect("a link");
    gate.open();
    holder.wait().code(0);
    job.wait().code(1);
    assert_eq!(Path::new(&suggested_directory(&store)), current);
}

#[test]
fn suggestion_ignores_a_pwd_that_would_lead_elsewhere() {
    for name in ["/", "/missing", ".", "/proc/self/cwd", "HOME/../home", ""] {
        let store = TestStore::embedded();
        let home = store.file("home");
        fs::create_dir_all(&home).expect("a directory");
        let name = name.replace("HOME", home.to_str().expect("text"));
        let run = store.run("k").args(["--every=1h", "false"]);
        run.cwd(&home).env("PWD", &name).run().code(1);
        let real = home.canonicalize().expect("a directory");
        assert_eq!(Path::new(&suggested_directory(&store)), real, "{name}");
    }
}

#[test]
fn no_command_is_suggested_that_would_run_an_old_release_again() {
    let store = TestStore::embedded();
    let release = store.file("releases/20270101120000");
    std::fs::create_dir_all(&release).expect("a folder");
    let release = release.display();

    for (key, line) in [
        ("inside", format!("$RUN sh -c 'cd {release} && false'")),
        ("before", format!("cd {release} && $RUN false")),
    ] {
        let run = format!("dblock run --every 1d --key {key} --");
        store.shell(&line).env("RUN", run).run().code(1);

        let card = store.dblock().args(["status", key]).run();
        assert!(
            card.text()
                .contains("run its crontab line with --trigger manual"),
            "{card:?}"
        );
        assert!(!card.text().contains("dblock run"), "{card:?}");
    }
}

#[test]
fn no_command_is_suggested_that_would_make_up_for_another_due_time() {
    const TEN_TO_TWO: i64 = 22_000 * 86_400 + 110 * 60;
    let store = TestStore::embedded();
    let clock = FalseClock::new();
    let call_at = |minutes: i64, script: &str| {
        clock.set_to(TEN_TO_TWO + minutes * 60);
        let shell = store.shell(script).env("TZ", "UTC");
        clock.on_the_host_of(shell).run()
    };

    let declare = |times: &str| {
        format!(
            "echo '{times} dblock run -k k --every \"{times}\" -- false' | dblock crontab --declare"
        )
    };
    call_at(0, &declare("0 2 * * *")).code(0);
    call_at(1, &declare("0 5 * * *")).code(0);
    call_at(10, "dblock run -k k --every '0 2 * * *' -- false").code(1);

    let card = call_at(40, "dblock status k");
    assert!(card.text().contains("'0 5 * * *'"), "{card:?}");
    assert!(
        card.text().contains("crontab line with --trigger manual"),
        "{card:?}"
    );
}
