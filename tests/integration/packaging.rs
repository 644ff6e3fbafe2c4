//! `make install` works, the files that `packaging/` uses exist, and its examples work.

use std::fs;
use std::path::{Path, PathBuf};

use crate::manual::dead_links;
use crate::support::cleanup;
use crate::support::dblock::{Dblock, PROGRAM};
use crate::support::store::TestStore;

fn read(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns a call of make that installs the program of the tests, so that nothing is compiled.
fn make(target: &str, destination: &Path) -> Dblock {
    Dblock::shell("umask 077 && exec make -s \"$@\"")
        .args(["sh", target, &format!("PROGRAM={PROGRAM}")])
        .arg(format!("DESTDIR={}", destination.display()))
        .env_remove("PREFIX")
        .cwd(Path::new(env!("CARGO_MANIFEST_DIR")))
}

/// Runs a script in the repository, with the path of an installation in `$0`.
fn inspect(installation: &Path, script: &str) -> Dblock {
    let call = Dblock::shell(script).arg(installation);
    call.cwd(Path::new(env!("CARGO_MANIFEST_DIR")))
}

#[test]
fn an_installed_program_runs_a_job_is_replaced_meanwhile_and_uninstalls_without_the_settings() {
    let store = TestStore::embedded();
    let root = store.file("a root");
    make("install", &root).run().code(0).quiet();

    let gate = store.gate();
    let run = store.shell("exec \"$0\" run --key k -- sh -c \"$1\"");
    let run = run.arg(root.join("usr/bin/dblock"));
    let mut job = run.arg(format!("echo started; {}", gate.wait())).start();
    job.lines(1);
    make("install", &root).run().code(0).quiet();
    gate.open();
    job.wait().code(0).stdout("started\n").quiet();

    let configure = "install -D packaging/examples/config.toml \"$0/etc/dblock/config.toml\"";
    inspect(&root, configure).run().code(0);
    make("uninstall", &root).run().code(0).quiet();
    let left = inspect(&root, "cd \"$0\" && find . ! -type d -o -path '*/doc/*'").run();
    left.code(0).stdout("./etc/dblock/config.toml\n");
}

#[test]
fn everybody_can_read_the_installed_manual_examples_and_completions() {
    let root = cleanup::directory();
    make("install", root.path())
        .arg("PREFIX=/opt/tools")
        .run()
        .code(0);

    let compare = r#"set -e
        diff -r docs "$0/share/doc/dblock/docs"
        diff -r packaging/examples "$0/share/doc/dblock/examples"
        diff -r -x sections man "$0/share/man/man1"
        cmp README.md "$0/share/doc/dblock/README.md"
        cat "$0"/share/bash-completion/*/* "$0"/share/fish/*/* "$0"/share/zsh/*/* | sort >"$0/../all"
        cat completions/* | sort | cmp - "$0/../all"
        find "$0" ! -perm -444 -o -type d ! -perm -111"#;
    let differences = inspect(&root.path().join("opt/tools"), compare).run();
    differences.code(0).stdout("");
}

#[test]
fn the_installed_manual_has_no_dead_link() {
    let root = cleanup::directory();
    make("install", root.path()).run().code(0);

    let found = inspect(root.path(), "find \"$0\" -name '*.md'")
        .run()
        .code(0);
    assert!(found.text().contains("/docs/setup.md\n"), "{found:?}");
    let read_page = |path| (PathBuf::from(path), fs::read_to_string(path).expect(path));

    let broken = dead_links(found.text().lines().map(read_page));
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_prefix_may_be_given_in_lower_case() {
    let root = cleanup::directory();
    let make_with_prefix = |target| make(target, root.path()).arg("prefix=/opt/tools");
    let programs = || inspect(root.path(), "cd \"$0\" && find . -path '*/bin/*'").run();

    make_with_prefix("install").run().code(0);
    programs().code(0).stdout("./opt/tools/bin/dblock\n");
    make_with_prefix("uninstall").run().code(0);
    programs().code(0).stdout("");
}

#[test]
fn on_debian_the_completions_go_where_zsh_looks_for_them() {
    let root = cleanup::directory();
    let debian = "install -D /dev/null \"$0/etc/debian_version\"";
    inspect(root.path(), debian).run().code(0);
    make("install", root.path()).run().code(0);
    assert!(
        root.path()
            .join("usr/share/zsh/vendor-completions/_dblock")
            .exists()
    );
}

#[test]
fn installing_before_building_compiles_nothing_and_says_what_to_do() {
    let root = cleanup::directory();
    let install = make("install", root.path()).arg("PROGRAM=target/missing");
    install
        .run()
        .code(2)
        .says(&["run make first, without sudo"]);
    assert_eq!(fs::read_dir(root.path()).expect("a folder").count(), 0);
}

/// `packaging/build` and the workflow of a release look for lines of this form.
#[test]
fn the_packages_get_their_fields_from_the_manifest() {
    let manifest = read("Cargo.toml");
    let package = manifest.split("\n\n").next().expect("a section");
    for (name, value) in [
        ("version", env!("CARGO_PKG_VERSION")),
        ("description", env!("CARGO_PKG_DESCRIPTION")),
        ("license", env!("CARGO_PKG_LICENSE")),
    ] {
        let line = format!("{name} = \"{value}\"");
        assert!(package.lines().any(|found| found == line), "no line {line}");
    }
}

#[test]
fn the_example_of_a_configuration_is_valid() {
    let folder = cleanup::directory();
    let (config, password) = (folder.path().join("config"), folder.path().join("password"));
    fs::write(&password, "").expect("the file can be written");
    let text = read("packaging/examples/config.toml");
    let text = text.replace("/etc/dblock/password", &password.display().to_string());
    fs::write(&config, text).expect("the file can be written");
    let call = Dblock::unconfigured().args(["config", "show", "--config"]);
    call.arg(&config).run().code(0);
}

#[test]
fn the_example_of_a_service_is_a_valid_command() {
    let unit = read("packaging/examples/report.service");
    let mut lines = unit.lines();
    let command = lines.find_map(|line| line.strip_prefix("ExecStart=/usr/bin/"));
    // Every second part is in quotes.
    let parts = command.expect("a command").split('\'').enumerate();
    let words = parts.flat_map(|(place, part)| match place % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part],
    });
    let parsed = dblock::internal::cli::command().try_get_matches_from(words);
    assert!(parsed.is_ok(), "{parsed:?}");
}

#[test]
fn a_release_needs_the_tests_of_each_merge_night_and_week() {
    let workflow = read(".github/workflows/release.yml");
    let (_, publish) = workflow.split_once("\n  publish:").expect("the job");
    assert!(
        publish
            .trim_start()
            .starts_with("needs: [test, long, weekly, ")
    );

    let scheduled = ["long", "weekly"].map(|name| read(&format!(".github/workflows/{name}.yml")));
    assert!(scheduled.iter().all(|it| it.contains("schedule:")));

    let script = read("tests/release");
    let left_out: Vec<_> = script
        .lines()
        .filter_map(|line| line.strip_prefix("part ")?.split(' ').next())
        .filter(|part| !scheduled.concat().contains(&format!("\"{part}\"")))
        .collect();
    assert_eq!(left_out, ["ci", "matrix-platforms"]);
}

#[test]
fn the_token_of_a_release_goes_to_a_registry_only_on_request() {
    let workflow = read(".github/workflows/release.yml");
    let (_, image) = workflow.split_once("\n  image:").expect("the job");
    let on_request = "(vars.REGISTRY_IS_GITHUB == 'true' && github.token)";
    assert!(image.contains(on_request));
    assert!(!image.replace(on_request, "").contains("github.token"));
}

#[test]
fn a_private_repository_is_released_without_an_attestation() {
    let workflow = read(".github/workflows/release.yml");
    let (_, rest) = workflow.split_once("actions/attest-").expect("the step");
    let (step, _) = rest.split_once("\n      - ").expect("a step after it");
    assert!(step.contains("continue-on-error: ${{ github.event.repository.private }}"));
}

#[test]
fn a_release_that_is_started_by_hand_publishes_nothing() {
    let workflow = read(".github/workflows/release.yml");
    assert!(workflow.contains("\n  workflow_dispatch:"));

    for publication in ["actions/attest-", "gh release ", "buildah manifest push "] {
        let mut steps = workflow.split("\n      - ");
        let step = steps.find(|step| step.contains(publication));
        let step = step.expect(publication);
        assert!(step.contains("if: github.event_name == 'push'\n"), "{step}");
    }
}

#[test]
fn the_packages_are_built_with_the_rust_of_the_tests() {
    let [tests, release] = ["test", "release"].map(|name| {
        let workflow = read(&format!(".github/workflows/{name}.yml"));
        let (_, rest) = workflow.split_once("image: rust:").expect("an image");
        rest.lines().next().expect("a version").to_owned()
    });
    assert_eq!(release, tests);
}
