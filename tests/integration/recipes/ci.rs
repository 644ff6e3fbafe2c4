//! The recipes for CI, and the GitHub action, which is called as a runner calls it.

use std::fs;
use std::process::Command;

use nix::sys::signal::Signal;

use super::{Host, recipe};
use crate::support::dblock::{Dblock, PROGRAM};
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
        let step = step.replace(" -- ", " --verbose -- ");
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
        let folder = &self.0.programs;
        // A shell drops variables with a dash in their names.
        let call = self
            .0
            .call(&format!("exec env {input} node \"$0\""))
            .arg(script);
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
        self.node("post.js", input).env("STATE_lease", lease)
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
