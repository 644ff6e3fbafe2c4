//! One case, run with one program on a fresh store and in a fresh home directory.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::case::Case;
use super::{data, rows, shape};
use crate::compat::fresh::Fresh;
use crate::support::{PASSWORD, cleanup};

/// The ages of old history in hours, on both sides of each default retention.
const AGES: [u64; 6] = [3, 2 * 24, 40 * 24, 100 * 24, 1100 * 24, 3653 * 24];

/// Longer than any case; `prelude.sh` limits each call.
const LIMIT: Duration = Duration::from_secs(180);

/// Two calls differ in time if one takes this much longer, and also half as long again.
const NOTICEABLE: Duration = Duration::from_millis(2500);

/// One call of dblock in a case.
struct Call {
    status: i32,
    took: Duration,
    stdout: String,
    stderr: String,
}

pub(super) struct Trial {
    calls: Vec<Call>,
    /// What jobs and hooks have recorded, and the case's own notes.
    jobs: Vec<String>,
    files: Vec<String>,
    rows: Vec<String>,
    /// The TTLs that jobs were given and that rows have. They are an aspect of their own, so that a
    /// changed default hides no difference in the runs or the rows.
    ttls: BTreeSet<String>,
    /// What `weeks.sh` has observed. Each is an aspect of its own, so that a listed difference
    /// in one of them hides none in the others, or in the runs.
    mail: Vec<String>,
    check: Vec<String>,
    metrics: Vec<String>,
}

impl Trial {
    /// Runs a case with `program`, on a store that `release` has set up.
    pub(super) fn run(case: &Case, release: &Path, program: &Path) -> Self {
        let place = cleanup::directory();
        let [home, log, bin] = ["home", "log", "bin"].map(|name| {
            let path = place.path().join(name);
            fs::create_dir(&path).expect("a directory");
            path
        });
        symlink(program, bin.join("dblock")).expect("a link");
        let store = Fresh::new(case.store, release, &home);
        if case.has_history {
            store.fill_history(release, &AGES);
        }

        let path = format!("{}:{}:/usr/bin:/bin", bin.display(), data("bin").display());
        let script = format!("source \"$0\"\n{}\nfinish", case.script);
        let mut bash = store
            .call(Path::new("bash"))
            .args(["--norc", "-c", &script]);
        for (name, value) in store.variables() {
            bash = bash.env(name, value);
        }
        let running = bash
            .arg(data("prelude.sh"))
            .env("PATH", path)
            .env("HOME", &home)
            .env("TMPDIR", place.path())
            .env("LOG", &log)
            .env("RELEASE", release)
            .cwd(&home)
            .may_show_the_secret()
            .start();
        // dblock's output goes to the log, so anything here is a mistake in the script.
        running.wait_within(LIMIT).quiet().code(0);

        let home_text = home.to_string_lossy();
        let portable = |text: &str| text.replace(&*home_text, "~");
        let mut files = files_below(&home);
        // SQLite's helper files come and go, and a file of local state is named after the store's path, which
        // differs in each trial.
        files.retain(|path| {
            let path = path.to_string_lossy();
            let is_state = [
                "-memory-",
                "dblock-metrics-",
                "dblock-undelivered-",
                "dblock-unreached-",
                "dblock-settings-match-",
            ]
            .iter()
            .any(|name| path.contains(name));
            !path.ends_with("-wal") && !path.ends_with("-shm") && !is_state
        });
        let calls = read(&log.join("calls"));
        assert!(!calls.is_empty(), "{} does not call dblock", case.name);
        let (stored_ttls, rows): (Vec<_>, Vec<_>) = rows::read(&store, &files)
            .iter()
            .map(|row| portable(row))
            .partition(|row| row.starts_with("ttl "));
        let names = files.iter().map(|path| portable(&path.to_string_lossy()));
        let logged = |name: &str| read(&log.join(name)).lines().map(portable).collect();
        Self {
            calls: calls.lines().map(|line| Call::read(&log, line)).collect(),
            jobs: logged("jobs"),
            files: names.collect(),
            rows,
            ttls: [stored_ttls, logged("ttls")]
                .into_iter()
                .flatten()
                .collect(),
            mail: logged("mail"),
            check: logged("check"),
            metrics: logged("metrics"),
        }
    }

    /// Returns whether the program rejected a command line or a setting.
    pub(super) fn is_refused(&self) -> bool {
        self.calls.iter().any(|call| matches!(call.status, 64 | 78))
    }

    /// Returns each aspect in which the two differ, and a description of it.
    pub(super) fn differences(&self, new: &Self) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        for ((aspect, before), (_, after)) in self.aspects().into_iter().zip(new.aspects()) {
            if before != after {
                found.push((aspect, describe(aspect, before, after)));
            }
        }

        let calls = self.calls.iter().zip(&new.calls);
        let lost: Vec<_> = calls
            .flat_map(|(before, after)| shape::lost_fields(&before.stdout, &after.stdout))
            .collect();
        if !lost.is_empty() {
            found.push(("json", format!("  json: no longer has {lost:?}\n")));
        }

        let mut times = self
            .calls
            .iter()
            .zip(&new.calls)
            .map(|(a, b)| (a.took, b.took));
        if let Some((a, b)) = times.find(|(a, b)| a.abs_diff(*b) > NOTICEABLE.max(*a.min(b) / 2)) {
            found.push(("time", format!("  time: {a:?}\n    now {b:?}\n")));
        }
        found
    }

    fn aspects(&self) -> [(&'static str, Vec<String>); 11] {
        let each = |fact: fn(&Call) -> String| self.calls.iter().map(fact).collect();
        [
            ("status", each(|call| call.status.to_string())),
            ("stdout", each(|call| loudness(&call.stdout))),
            ("stderr", each(|call| loudness(&call.stderr))),
            ("secret", each(|call| call.shows_password().to_string())),
            ("job", self.jobs.clone()),
            ("files", self.files.clone()),
            ("rows", self.rows.clone()),
            ("ttl", self.ttls.iter().cloned().collect()),
            ("mail", self.mail.clone()),
            ("check", self.check.clone()),
            ("metrics", self.metrics.clone()),
        ]
    }

    /// Returns each call's status and the first line of its messages.
    pub(super) fn transcript(&self) -> String {
        let lines = self.calls.iter().map(|call| {
            let message = call.stderr.lines().next().unwrap_or_default();
            format!("    {} {message}\n", call.status)
        });
        lines.collect::<Vec<_>>().concat()
    }
}

impl Call {
    /// Reads a line that `prelude.sh` has logged: the start, the end and the status.
    fn read(log: &Path, line: &str) -> Self {
        let numbers = line.split(' ').map(|word| word.parse().expect("a number"));
        let [start, end, status] = numbers.collect::<Vec<u64>>()[..] else {
            panic!("not a call: {line}");
        };
        Self {
            status: status.try_into().expect("a status"),
            took: Duration::from_micros(end.saturating_sub(start)),
            stdout: read(&log.join(format!("{start}.out"))),
            stderr: read(&log.join(format!("{start}.err"))),
        }
    }

    fn shows_password(&self) -> bool {
        self.stdout.contains(PASSWORD) || self.stderr.contains(PASSWORD)
    }
}

fn describe(aspect: &str, mut before: Vec<String>, mut after: Vec<String>) -> String {
    if matches!(aspect, "rows" | "mail" | "check" | "metrics") {
        let same: Vec<_> = before
            .iter()
            .filter(|row| after.contains(row))
            .cloned()
            .collect();
        before.retain(|row| !same.contains(row));
        after.retain(|row| !same.contains(row));
    }
    format!("  {aspect}: {before:?}\n    now {after:?}\n")
}

fn loudness(text: &str) -> String {
    if text.is_empty() { "silent" } else { "text" }.to_owned()
}

/// Reads a file of the log, which exists only if something was written to it.
fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let entry = entry.expect("an entry");
        let kind = entry.file_type().expect("a type");
        if kind.is_dir() {
            files.extend(files_below(&entry.path()));
        } else if kind.is_file() {
            files.push(entry.path());
        }
    }
    files.sort();
    files
}
