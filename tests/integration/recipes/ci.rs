//! The recipes for CI, and the GitHub action, which is called as a runner calls it.

use std::fs;
use std::process::Command;

use nix::sys::signal::Signal;

use super::{Host, recipe};
use crate::support::dblock::{Dblock, Output, PROGRAM};
use crate::support::process::Process;
use crate::support::skip::skipped;
use crate::support::{PASSWORD, wait};

/// Returns the command of the step that calls `dblock run`.
fn step(pipeline: &str) -> &str {
    let line = pipeline.lines().find(|line| line.contains("dblock run"));
    let line = line.expect("a step with dblock").trim();
    let step = line.trim_start_matches("- ").trim_start_matches("run: ");
    step.trim_start_matches("sh '").trim_end_matches('\'')
}

#[test]
fn a_deploy_lock_in_ci() {
    let host = Host::new(&["deploy.sh"]);
    let pipelines = recipe("A deploy lock");
    for pipeline in &pipelines {
        host.call(step(pipeline)).run().code(0);
    }
    assert_eq!(host.calls(), "deploy.sh \n".repeat(pipelines.len()));

    // The jobs are paused, and a server that the deployment starts holds nothing up.
    host.call("dblock run --every 1d --key report true")
        .run()
        .code(0);
    let steps = "dblock run --key report true; echo $?; sleep 600 >/dev/null 2>&1 & echo $!";
    host.program("deploy.sh", &format!("#!/bin/sh\n{steps}\n"));
    for pipeline in &pipelines {
        let output = host.call(step(pipeline)).run().code(0);
        let (status, server) = output.text().trim().split_once('\n').expect("two lines");
        let server = Process::printed(server);
        assert!(server.is_alive());
        server.destroy();
        assert_eq!(status, "75");
    }
}

#[test]
fn status_shows_the_build_unless_there_is_a_note() {
    let host = Host::new(&[]);
    let url = format!("https://ci:{PASSWORD}@ci.test/jobs/7?token={PASSWORD}");
    for (option, shown) in [("", "https://ci.test/jobs/7"), ("--note mine", "mine")] {
        let status = "dblock status deploy --json";
        let run = format!("dblock run --key deploy --pass-credentials {option} -- {status}");
        let rows = host.call(&run).env("CI_JOB_URL", &url).run().code(0).json();
        assert_eq!(rows[0]["note"], shown);
    }
}

/// GitHub writes a step into a file for `bash -e`. To cancel it, it sends that one process
/// SIGINT, and later SIGTERM.
#[test]
fn a_cancelled_github_step_deploys_only_without_exec() {
    let written = step(recipe("A deploy lock")[0]);
    let without = written.strip_prefix("exec ").expect("it has exec");
    for (step, deployed) in [(written, ""), (without, "deploy.sh \n")] {
        let host = Host::new(&["deploy.sh"]);
        let holder = host.call("dblock acquire --key deploy --ttl 1h").run();
        let release = format!("dblock release deploy --owner {}", holder.code(0).text());
        let step = step.replacen(" -- ", " --verbose -- ", 1);
        fs::write(host.programs.join("step"), step + "\n").expect("a file");
        let shell = host.call("exec bash -e step").start();
        wait::until("the step to wait", || {
            wait::check(shell.facts().contains("waiting"), shell.facts())
        });
        let pid = shell.pid();
        let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
        let children = children.expect("the kernel lists them");
        let children: Vec<_> = children.split_whitespace().map(Process::printed).collect();
        shell.signal(Signal::SIGINT);
        shell.signal(Signal::SIGTERM);
        shell.wait().fails();
        host.call(&release).run().code(0);
        wait::until("the rest of the step to end", || {
            let is_over = !children.iter().any(|child| child.is_alive());
            wait::check(is_over, format!("{children:?}"))
        });
        assert_eq!(host.calls(), deployed);
    }
}

/// A job on a runner, which this process stands in for, with a mirror of the releases.
struct Job(Host);

impl Job {
    /// Returns `None` on a machine without Node.js.
    fn new() -> Option<Self> {
        if Command::new("/usr/bin/node").arg("-v").output().is_err() {
            skipped("the GitHub action needs /usr/bin/node");
            return None;
        }
        let host = Host::new(&[]);
        // The layout of packaging/build, with a script in place of the large program.
        let pack = r#"set -e; mkdir -p "v$V" "dblock-$V/bin"
            printf '#!/bin/sh\nexec "%s" "$@"\n' "$PROGRAM" >"dblock-$V/bin/dblock"
            chmod +x "dblock-$V/bin/dblock"
            tar -czf "v$V/dblock-$V-linux-$(uname -m).tar.gz" "dblock-$V"
            cd "v$V"; sha256sum -- *.gz >SHA256SUMS"#;
        let call = host.call(pack).env("V", env!("CARGO_PKG_VERSION"));
        call.env("PROGRAM", PROGRAM).run().code(0);
        Some(Self(host))
    }

    fn node(&self, file: &str, input: &str) -> Dblock {
        let script = format!("{}/action/{file}", env!("CARGO_MANIFEST_DIR"));
        // A shell drops variables with a dash in their names.
        let call = self
            .0
            .call(&format!("exec env {input} node \"$0\""))
            .arg(script);
        self.with_runner_variables(call)
    }

    fn with_runner_variables(&self, call: Dblock) -> Dblock {
        let folder = &self.0.programs;
        let files = ["GITHUB_PATH", "GITHUB_STATE", "GITHUB_OUTPUT"].into_iter();
        files
            .fold(call, |call, name| call.env(name, folder.join(name)))
            .env("RUNNER_TEMP", folder)
            .env("INPUT_RELEASES", format!("file://{}", folder.display()))
            .env("INPUT_WAIT", "0")
    }

    fn main(&self, key: &str) -> Dblock {
        self.node("main.js", "").env("INPUT_KEY", key)
    }

    fn post(&self) -> Dblock {
        self.post_with("")
    }

    fn post_with(&self, input: &str) -> Dblock {
        let state = self.written("GITHUB_STATE");
        let lease = state.trim_start_matches("lease=");
        // In a session of its own, it cannot take the processes of other tests for steps.
        self.node("post.js", &format!("{input} setsid --wait"))
            .env("STATE_lease", lease)
    }

    fn written(&self, name: &str) -> String {
        fs::read_to_string(self.0.programs.join(name)).unwrap_or_default()
    }
}

#[test]
fn the_action_installs_only_what_matches_its_checksum() {
    let Some(job) = Job::new() else { return };
    job.main("").run().code(0);
    let path = job.written("GITHUB_PATH");
    let version = format!("{}/dblock --version", path.trim_end());
    job.0.call(&version).run().code(0);
    job.post().run().code(0).stdout("");

    job.0.call("echo | tee -a v*/*.gz").run().code(0);
    let refused = job.main("").run().code(1);
    assert!(refused.text().contains("does not match"), "{refused:?}");
    assert_eq!(job.written("GITHUB_PATH"), path);
}

#[test]
fn the_action_holds_a_lock_until_its_post_step() {
    let Some(job) = Job::new() else { return };
    let store = &job.0.store;
    job.main("staging").env("INPUT_TTL", "3s").run().code(0);
    let row = store.wait_for_renewal("staging");
    let outputs = format!("owner={}\ntoken={}\n", row.owner, row.token);
    assert_eq!(job.written("GITHUB_OUTPUT"), outputs);
    let mut lines = recipe("A lock for a whole")[0].lines();
    let check = lines.find_map(|line| line.split_once("run: dblock"));
    let check = check.expect("a step with dblock").1;
    let check = check.replace("${{ steps.lock.outputs.owner }}", &row.owner);
    job.0.call(&format!("dblock{check}")).run().code(0);

    let second = job.main("staging").env("INPUT_VERSION", "installed");
    second.run().code(1).says(&["has been held"]);
    job.post().run().code(0).stdout("");
    store.assert_free("staging");
}

#[test]
fn the_action_keeps_its_lock_while_a_cancelled_step_still_runs() {
    for (status, launcher, is_kept) in [
        ("cancelled", "env", true),
        // An agent, which has a session of its own.
        ("cancelled", "setsid --wait env", false),
        ("success", "env", false),
    ] {
        let Some(job) = Job::new() else { return };
        let (store, id) = (&job.0.store, format!("github_{}", fastrand::u64(..)));
        let of_job = |call: Dblock| call.env("RUNNER_TRACKING_ID", &id);
        of_job(job.main("staging")).run().code(0);
        let step =
            format!("exec {launcher} RUNNER_TRACKING_ID={id} sh -c 'echo $$; exec sleep 60'");
        let mut step = job.0.call(&step).start();
        let process = step.job();
        let post = job.post_with(&format!("INPUT_JOB-STATUS={status}"));
        of_job(post).run().code(0);
        assert_eq!(
            !store.rows("staging").is_empty(),
            is_kept,
            "{status} {launcher}"
        );
        process.signal(Signal::SIGKILL);
        step.wait();
        of_job(job.post()).run();
        store.assert_free("staging");
    }
}

#[test]
fn the_action_fails_a_job_that_has_lost_its_lock() {
    let Some(job) = Job::new() else { return };
    job.main("staging").env("INPUT_TTL", "3s").run().code(0);
    let force = "dblock force-release staging --yes --reason hotfix";
    job.0.call(force).run().code(0);
    let failed = job.post().run().code(1);
    let text = failed.text();
    assert!(
        text.starts_with("::error::") && text.contains("hotfix"),
        "{failed:?}"
    );
}

#[test]
fn a_cancelled_action_stops_waiting() {
    let Some(job) = Job::new() else { return };
    let store = &job.0.store;
    let holder = store.shell("dblock acquire --key staging --ttl 1h");
    holder.run().code(0);
    let config = store.file("config.toml");
    fs::write(&config, "[run]\nverbose = true\n").expect("a file");
    let main = job.main("staging").env("INPUT_WAIT", "1m");
    let main = main.env("DBLOCK_CONFIG", config).start();
    wait::until("the action to wait", || {
        wait::check(main.facts().contains("waiting"), main.facts())
    });
    main.signal(Signal::SIGINT);
    let ended = main.wait().code(1);
    ended.stdout("::error::no lock: dblock ended with SIGINT\n");
}

#[test]
fn an_action_that_is_cancelled_just_as_dblock_starts_stops_it() {
    const SIGNAL_AFTER_SPAWN: &str = r#"
        const processes = require("node:child_process");
        const { spawn } = processes;
        processes.spawn = (...args) => {
          const child = spawn(...args);
          process.kill(process.pid, "SIGTERM");
          return child;
        };"#;
    let Some(job) = Job::new() else { return };
    let store = &job.0.store;
    let holder = store.shell("dblock acquire --key staging --ttl 1h");
    holder.run().code(0);
    let preload = store.file("cancel.js");
    fs::write(&preload, SIGNAL_AFTER_SPAWN).expect("a file");
    let main = job.main("staging").env("INPUT_WAIT", "1m");
    let main = main.env("NODE_OPTIONS", format!("--require {}", preload.display()));
    let ended = main.run().code(1);
    ended.stdout("::error::no lock: dblock ended with SIGTERM\n");
}

/// A runner that cancels a step, and ends after the post step. Like GitHub's, it signals only the
/// step's shell. The step leaves a file when it begins and when it ends.
const CANCELLING_RUNNER: &str = r#"
    export RUNNER_TRACKING_ID=github_$$
    node "$ACTION/main.js" || exit
    sh -c "$STEP; true" >/dev/null 2>&1 &
    until [ -e began ]; do sleep 0.05; done
    kill $! 2>/dev/null
    wait $!
    env "STATE_$(cat "$GITHUB_STATE")" INPUT_JOB-STATUS=cancelled node "$ACTION/post.js"
"#;

impl Job {
    /// Returns the call of a runner, in a session of its own.
    fn cancelled_in(&self, step: &str) -> Dblock {
        self.with_runner_variables(self.0.call("exec setsid --wait sh -c \"$RUNNER\""))
            .env("RUNNER", CANCELLING_RUNNER)
            .env("ACTION", concat!(env!("CARGO_MANIFEST_DIR"), "/action"))
            .env("INPUT_KEY", "staging")
            .env("STEP", step)
    }
}

/// `env -i` removes the runner's variable, as sudo does.
#[test]
fn the_lock_lasts_as_long_as_a_cancelled_step_that_the_runner_cannot_find() {
    let Some(job) = Job::new() else { return };
    let store = &job.0.store;
    let gate = store.gate();
    let deploy = format!("#!/bin/sh\n: >began\n{}", gate.wait());
    job.0.program("deploy.sh", &deploy);

    let runner = job.cancelled_in("env -i PATH=\"$PATH\" deploy.sh");
    let ended = runner.env("INPUT_TTL", "9s").run().code(0);
    assert!(ended.text().contains("stays locked until"), "{ended:?}");

    // By its next renewal, the lease would have ended with the runner.
    let renewals = store.rows("staging")[0].renewals;
    wait::until("a renewal", || {
        let rows = store.rows("staging");
        wait::check(rows[0].renewals > renewals, format!("{rows:?}"))
    });

    gate.open();
    wait::until("the release", || {
        let rows = store.rows("staging");
        wait::check(rows.is_empty(), format!("{rows:?}"))
    });
}

#[test]
fn a_cancelled_job_that_leaves_no_process_releases_its_lock_at_once() {
    let Some(job) = Job::new() else { return };
    let ended = job.cancelled_in(": >began").run().code(0);
    assert!(!ended.text().contains("stays locked"), "{ended:?}");
    job.0.store.assert_free("staging");
}

/// Returns the commands that the runner finds in a step's output, without those that turn them off and on.
fn runner_commands(output: &Output) -> Vec<String> {
    let mut commands = Vec::new();
    for stream in [output.text(), output.stderr_text()] {
        let mut lines = stream.lines();
        while let Some(line) = lines.next() {
            if let Some(token) = line.strip_prefix("::stop-commands::") {
                let resume = format!("::{token}::");
                assert!(lines.any(|line| line == resume), "{output:?}");
            } else if line.trim_start().starts_with("::") || line.contains("##[") {
                commands.push(line.to_owned());
            }
        }
    }
    commands
}

#[test]
fn the_runner_reads_no_command_in_a_key_and_decodes_nothing() {
    const KEY: &str = "##[error]50%0Aoff";
    let Some(job) = Job::new() else { return };
    let first = job.main(KEY).run().code(0);
    assert!(first.text().contains(KEY), "{first:?}");
    assert_eq!(runner_commands(&first), [""; 0]);

    // This time it is dblock that prints the key.
    let second = job.main(KEY).run().code(1);
    assert!(second.text().contains(KEY), "{second:?}");
    assert_eq!(
        runner_commands(&second),
        ["::error::no lock: dblock ended with 75"]
    );

    let owner = &job.0.store.rows(KEY)[0].owner;
    let release = format!("dblock release --key '{KEY}' --owner {owner}");
    job.0.call(&release).run().code(0);
    assert_eq!(
        runner_commands(&job.post().run().code(1)),
        ["::error::\"##[error]50%250Aoff\" is lost; another job may have run at the same time"]
    );
}
