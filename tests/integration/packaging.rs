//! The files that `packaging/` uses exist, and its examples work.

use std::fs;
use std::path::Path;

use crate::support::cleanup;
use crate::support::dblock::Dblock;

fn read(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn the_packages_hold_all_pages_and_completions() {
    let build = read("packaging/build");
    assert!(build.contains("for page in man/*.1;"));
    let completions = Path::new(env!("CARGO_MANIFEST_DIR")).join("completions");
    for entry in fs::read_dir(completions).expect("the folder is there") {
        let name = entry.expect("an entry").file_name();
        let line = format!("\nadd completions/{} ", name.display());
        assert!(build.contains(&line), "packaging/build lacks{line}");
    }
}

#[test]
fn the_packages_hold_the_manual() {
    let pages = "for page in README.md SECURITY.md docs/*.* docs/{development,reference}/*;";
    assert!(read("packaging/build").contains(pages));

    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let folders = [
        docs.clone(),
        docs.join("development"),
        docs.join("reference"),
    ];
    for folder in &folders {
        for entry in fs::read_dir(folder).expect("the folder is there") {
            let path = entry.expect("an entry").path();
            let is_page = path.is_file() && path.extension().is_some();
            assert!(
                is_page || folders.contains(&path),
                "packaging/build leaves out {}",
                path.display()
            );
        }
    }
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
fn a_release_needs_the_tests_for_a_merge_and_the_nightly_ones() {
    let workflow = read(".github/workflows/release.yml");
    let (_, publish) = workflow.split_once("\n  publish:").expect("the job");
    assert!(publish.trim_start().starts_with("needs: [test, long, "));
    assert!(read(".github/workflows/long.yml").contains("schedule:"));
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
