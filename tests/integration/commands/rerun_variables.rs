//! A suggested rerun has the `PATH` of the job's crontab, and does not start without its variables.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use crate::support::dblock::{Dblock, PROGRAM, search_path};
use crate::support::store::TestStore;

/// Prints its target, and fails until there is a file `fixed`.
const PURGE: &str = "#!/bin/sh\necho \"${APP_ENV:-staging}\"; test -e fixed\n";

struct Job {
    store: TestStore<'static>,
}

impl Job {
    /// Fails once, with cron's variables and these.
    fn failed_with(variables: &[(&str, &str)]) -> Self {
        let job = Self {
            store: TestStore::embedded(),
        };
        job.write_program("purge", PURGE);
        job.fail("./purge", variables);
        job
    }

    fn write_program(&self, name: &str, text: &str) {
        let path = self.store.file(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        fs::write(&path, text).expect("a file");
        fs::set_permissions(path, Permissions::from_mode(0o755)).expect("its mode");
    }

    fn fail(&self, program: &str, variables: &[(&str, &str)]) {
        let entry = format!("'{PROGRAM}' run -k purge --every 1d --trigger manual -- {program}");
        let mut call = self.store.shell(&entry).cwd(&self.store.file(""));
        let of_cron = [("PATH", "/usr/bin:/bin"), ("LANG", "C"), ("MAILTO", "")];
        for (name, value) in of_cron.iter().chain(variables) {
            call = call.env(name, value);
        }
        call.run().code(1);
    }

    fn fix(&self) {
        fs::write(self.store.file("fixed"), "").expect("a file");
    }

    fn card(&self) -> String {
        let status = self.store.dblock().args(["status", "purge"]).run();
        status.text().to_owned()
    }

    fn suggestion(&self) -> String {
        let card = self.card();
        let mut lines = card.lines().map(str::trim);
        let step = lines.find_map(|line| line.strip_prefix("do now"));
        step.expect(&card).trim().to_owned()
    }

    /// Returns the suggestion as a person pastes it into a shell.
    fn paste(&self, shell: &str) -> Dblock {
        let call = self.store.shell("exec \"$0\" -c \"$1\"");
        // fish creates directories in its home.
        call.args([shell, &self.suggestion()])
            .env("HOME", self.store.file(""))
            .env("TERM", "xterm")
    }
}

#[test]
fn rerun_refuses_to_start_without_the_crontabs_variables() {
    for shell in ["bash", "dash", "zsh", "fish"] {
        let job = Job::failed_with(&[("APP_ENV", "production")]);
        job.fix();
        assert!(job.card().contains("APP_ENV as in"), "{}", job.card());

        job.paste(shell).run().fails().stdout("").says(&["APP_ENV"]);
        assert!(job.card().contains("FAILING"));

        let with_variable = job.paste(shell).env("APP_ENV", "production");
        with_variable.run().code(0).stdout("production\n");
    }
}

#[test]
fn values_are_not_stored_and_earlier_versions_get_no_directory() {
    let job = Job::failed_with(&[("APP_ENV", "production")]);
    let rows = job
        .store
        .query("SELECT coalesce(directory, 'none'), details FROM dblock_history");
    let stored = format!("{rows:?}");
    assert!(
        stored.contains("\"none\"") && stored.contains("APP_ENV"),
        "{stored}"
    );
    assert!(!stored.contains("production"), "{stored}");
}

#[test]
fn variables_are_still_required_after_a_rerun_has_failed() {
    let job = Job::failed_with(&[("APP_ENV", "production")]);
    job.paste("sh").env("APP_ENV", "production").run().code(1);
    job.paste("sh").run().fails().stdout("").says(&["APP_ENV"]);

    // The crontab no longer has the variable.
    job.fail("./purge", &[]);
    assert!(!job.card().contains("export"), "{}", job.card());
    job.fix();
    job.paste("sh").run().code(0).stdout("staging\n");
}

#[test]
fn rerun_has_the_crontabs_path_even_if_that_lacks_dblock() {
    for shell in ["bash", "dash", "zsh", "fish"] {
        let job = Job::failed_with(&[]);
        let script = "#!/bin/sh\necho \"$PATH\"; test -e fixed\n";
        job.write_program("new bin/report", script);
        job.write_program("old/report", "#!/bin/sh\necho old\n");
        let path = format!("{}:/usr/bin", job.store.file("new bin").display());
        job.fail("report", &[("PATH", &path)]);
        job.fix();

        let old = job.store.file("old");
        let own_path = format!("{}:{}", old.display(), search_path().display());
        let rerun = job.paste(shell).env("PATH", own_path);
        rerun.run().code(0).stdout(path + "\n");
    }
}

#[test]
fn no_rerun_is_suggested_with_more_than_eight_variables_or_an_old_release_in_its_path() {
    let variables = ["A", "B", "C", "D", "E", "F", "G", "H", "I"].map(|name| (name, "1"));
    assert!(
        Job::failed_with(&variables[..8])
            .suggestion()
            .contains("${H?}")
    );

    let old_release = [("PATH", "/srv/releases/20270101120000/bin:/usr/bin")];
    for variables in [&variables[..], &old_release] {
        let step = Job::failed_with(variables).suggestion();
        assert_eq!(step, "run its crontab line with --trigger manual");
    }
}

#[test]
fn variables_of_a_login_a_service_or_a_script_are_not_recorded() {
    for sign in [("TERM", "xterm"), ("INVOCATION_ID", "7"), ("SHLVL", "2")] {
        let job = Job::failed_with(&[("APP_ENV", "production"), sign]);
        let card = job.card();
        assert!(
            !card.contains("APP_ENV") && card.contains("first export"),
            "{card}"
        );
    }
}
