//! The structure of `src/`: a layer imports only from the layers below it, and no file
//! imports from a file that depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The layers from the ground up.
const LAYERS: &[&str] = &[
    "allocator",
    "problem",
    "system",
    "fuzz",
    "exit",
    "durations",
    "url",
    "masking",
    "lock",
    "records",
    "schedule",
    "cli",
    "script",
    "crontab",
    "store",
    "lease",
    "job",
    "config",
    "output",
    "health",
    "alert",
    "views",
    "client",
    "commands",
    "internal",
    "simulation",
];

const DECISION: &str = "crate::schedule::decision";

/// The code of each module, by its path, such as `crate::store::net`.
#[derive(Default)]
struct Modules(BTreeMap<String, String>);

impl Modules {
    fn of_dblock() -> Self {
        let mut modules = Self::default();
        modules.read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), "crate");
        modules
    }

    fn read(&mut self, folder: &Path, parent: &str) {
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            let module = match &*path.file_stem().expect("a name").to_string_lossy() {
                "lib" | "main" | "tests" | "fuzz" => continue,
                "mod" => parent.to_owned(),
                name => format!("{parent}::{name}"),
            };
            if path.is_dir() {
                self.read(&path, &module);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                self.0
                    .insert(module, code(&fs::read_to_string(path).expect("text")));
            }
        }
    }

    /// Returns the module that defines what `path` names in `module`, following re-exports.
    fn resolve(&self, module: &str, path: &str) -> String {
        let mut at = module.to_owned();
        for (index, name) in path.split("::").enumerate() {
            let child = format!("{at}::{name}");
            at = match name {
                "crate" => name.to_owned(),
                "self" => at,
                "super" => at.rsplit_once("::").expect("a parent").0.to_owned(),
                _ if self.0.contains_key(&child) => child,
                _ => {
                    let code = self.0.get(&at).map_or("", String::as_str);
                    let uses = code.split(';').filter_map(|part| part.split_once("use "));
                    let source = uses.flat_map(|(_, tree)| paths(tree)).find(|source| {
                        source.ends_with(&format!("::{name}"))
                            && (index > 0 || !source.starts_with(&format!("{name}::")))
                    });
                    match source.map(|source| self.resolve(&at, &source)) {
                        Some(found) if found.ends_with(&format!("::{name}")) => found,
                        found => return found.unwrap_or(at),
                    }
                }
            };
        }
        at
    }

    /// Returns each pair of a module and one that it uses. Re-exports do not count, nor does a
    /// module's name without an item.
    fn imports(&self) -> BTreeSet<(String, String)> {
        let mut imports = BTreeSet::new();
        for (module, code) in &self.0 {
            let is_export = |part: &&str| part.contains("pub use ") || part.contains(") use ");
            for path in code
                .split(';')
                .filter(|part| !is_export(part))
                .flat_map(paths)
            {
                let source = self.resolve(module, &path);
                if source != *module && source.rsplit("::").next() != path.rsplit("::").next() {
                    imports.insert((module.clone(), source));
                }
            }
        }
        imports
    }

    /// Returns each pair of a module and one whose method of `Job` or `ScheduledStart` it calls. Those methods
    /// are spread over many files, and need no import. The text does not show a receiver's type, so a call goes to
    /// the lowest function of that name that the caller can see.
    fn calls(&self) -> BTreeSet<(String, String)> {
        let mut functions = BTreeMap::<&str, Vec<Function<'_>>>::new();
        for (module, code) in &self.0 {
            for function in Function::all_in(module, code) {
                functions.entry(function.name).or_default().push(function);
            }
        }

        let mut calls = BTreeSet::new();
        for (module, code) in &self.0 {
            for name in called_names(code) {
                let lowest = functions
                    .get(name)
                    .into_iter()
                    .flatten()
                    .filter(|function| function.is_visible_in(module))
                    .min_by_key(|it| (floor(it.module), !it.module.starts_with(DECISION)));
                // A module below `records` cannot have a job, so it calls a library's function of that name.
                if let Some(function) = lowest
                    && function.is_of_job_or_start
                    && floor(module) >= floor("crate::records")
                {
                    calls.insert((module.clone(), function.module.to_owned()));
                }
            }
        }
        calls
    }

    fn imports_and_calls(&self) -> BTreeSet<(String, String)> {
        &self.imports() | &self.calls()
    }

    /// Returns the imports that lead back to their own module.
    fn cycles(&self) -> Vec<String> {
        let imports = self.imports();
        let leads_back = |(from, to): &&(String, String)| {
            let (mut seen, mut next) = (BTreeSet::new(), vec![to]);
            while let Some(at) = next.pop() {
                if seen.insert(at) {
                    let onward = imports.range((at.clone(), String::new())..);
                    next.extend(onward.map_while(|(user, used)| (user == at).then_some(used)));
                }
            }
            seen.contains(from)
        };
        let cycles = imports.iter().filter(leads_back);
        cycles
            .map(|(from, to)| format!("{from} -> {to}").replace("crate::", ""))
            .collect()
    }
}

/// A function in an `impl` block.
struct Function<'a> {
    name: &'a str,
    module: &'a str,
    is_private: bool,
    is_of_job_or_start: bool,
}

impl<'a> Function<'a> {
    fn all_in(module: &'a str, code: &'a str) -> Vec<Self> {
        let mut functions = Vec::new();
        let mut block = "";
        for line in code.lines() {
            if line.starts_with("impl") || line == "}" {
                block = line;
            } else if block.starts_with("impl")
                && let Some((qualifiers, signature)) = line.split_once(" fn ")
            {
                functions.push(Self {
                    name: signature.split(['(', '<']).next().unwrap_or_default(),
                    module,
                    is_private: !qualifiers.contains("pub") && !block.contains(" for "),
                    is_of_job_or_start: ["records", "schedule"].contains(&layer(module))
                        && ["impl Job {", "impl ScheduledStart {"].contains(&block),
                });
            }
        }
        functions
    }

    fn is_visible_in(&self, module: &str) -> bool {
        !self.is_private || module.starts_with(self.module)
    }
}

/// Returns the names in `value.name(…)`, `Job::name`, `ScheduledStart::name` and `Self::name`.
fn called_names(code: &str) -> impl Iterator<Item = &str> {
    [".", "Job::", "ScheduledStart::", "Self::"]
        .into_iter()
        .flat_map(move |prefix| {
            code.split(prefix).skip(1).filter_map(move |rest| {
                let end = rest.find(|c: char| !c.is_alphanumeric() && c != '_')?;
                (prefix != "." || rest[end..].starts_with('(')).then_some(&rest[..end])
            })
        })
}

/// Returns a file without its tests and comments.
fn code(text: &str) -> String {
    let lines = text
        .lines()
        .take_while(|line| !line.ends_with("mod tests {"));
    let lines = lines.filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the paths in some code, with `a::{b, c}` spelled out.
fn paths(code: &str) -> Vec<String> {
    let is_separator = |c: char| !(c.is_alphanumeric() || c == '_' || c == ':');
    let (mut found, mut prefixes) = (Vec::new(), Vec::<String>::new());
    for piece in code.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        if piece.ends_with("::{") {
            prefixes.push(word.to_owned());
        } else if !word.is_empty() {
            let path = prefixes.concat() + word;
            found.extend(path.contains("::").then(|| path.replace("::self", "")));
        }
        if piece.ends_with('}') {
            prefixes.pop();
        }
    }
    found
}

fn layer(module: &str) -> &str {
    module.split("::").nth(1).unwrap_or(module)
}

fn floor(module: &str) -> usize {
    let layer = layer(module);
    let floor = LAYERS.iter().position(|name| *name == layer);
    floor.unwrap_or_else(|| panic!("{layer} is not a layer: add it to this test's list"))
}

#[test]
fn layers_import_only_from_those_below_them() {
    let imports = Modules::of_dblock().imports_and_calls();
    assert!(imports.len() > 500, "only {} imports", imports.len());
    for (from, to) in imports {
        assert!(floor(&to) <= floor(&from), "{from} uses {to}");
    }
}

/// Whether a job runs must not depend on the guesses of the advice.
#[test]
fn the_decision_of_a_schedule_knows_nothing_of_the_advice() {
    let modules = Modules::of_dblock();
    let mut imports = modules.imports_and_calls();
    imports.retain(|(from, _)| from.starts_with(DECISION));
    assert!(imports.len() > 20, "only {} imports", imports.len());
    for (from, to) in imports {
        let is_outside = layer(&to) == "schedule" && !to.starts_with(DECISION);
        assert!(!is_outside, "{from} uses {to}");
    }
    // The advice's own records, and its facts in the journal.
    let evidence = [
        "Origins",
        "Variants",
        ".evidence",
        ".advice(",
        ".dropped",
        ".is_first_start_intended",
    ];
    for (module, code) in modules.0.iter().filter(|it| it.0.starts_with(DECISION)) {
        for word in evidence {
            assert!(!code.contains(word), "{module} uses {word}");
        }
    }
}

/// A rule gets a job as a plain value. How that is stored is the business of `records/format/`.
#[test]
fn the_rules_of_a_schedule_see_no_rows() {
    let is_about_storage = |word: &str| {
        ["Row", "Rows", "change_job", "revision"].contains(&word) || word.ends_with("_SLOT")
    };
    let is_test = |module: &str| {
        ["::fixtures", "_tests", "_stories"]
            .iter()
            .any(|end| module.ends_with(end))
    };

    let mut modules = Modules::of_dblock().0;
    modules.retain(|module, _| layer(module) == "schedule" && !is_test(module));
    assert!(modules.len() > 30, "only {} modules", modules.len());
    for (module, code) in modules {
        for word in code.split(|c: char| !c.is_alphanumeric() && c != '_') {
            assert!(!is_about_storage(word), "{module} uses {word}");
        }
    }
}

#[test]
fn only_the_format_of_the_records_names_their_slots() {
    let mut modules = Modules::of_dblock().0;
    modules.retain(|module, _| {
        layer(module) == "records" && !module.starts_with("crate::records::format")
    });
    assert!(modules.len() > 10, "only {} modules", modules.len());
    for (module, code) in modules {
        for word in ["_SLOT", "ROW_CHARS", "fits_in_row"] {
            assert!(!code.contains(word), "{module} uses {word}");
        }
    }
}

/// A simulation runs whole rounds in virtual time, so every effect and the time have to be passed in.
#[test]
fn the_alert_layer_and_its_words_are_pure() {
    const DATA: [&str; 6] = ["lock", "records", "schedule", "health", "alert", "views"];
    // Some other phrases of `output/` read the clock.
    const PHRASES: &str = "format_duration format_end_time format_missed_times format_time_with_zone \
        list_first_names note_suffix rfc3339 sanitize sentences shortened_to_bytes shown_command \
        split_within user_at_host";
    const TYPES: [&str; 4] = ["clock::Tick", "StoreError", "ConfigError", "output::Screen"];
    const STD: [&str; 4] = ["cmp", "collections", "mem", "time::Duration"];
    let is_within = |path: &str, root: &str, parts: &[&str]| {
        parts
            .iter()
            .any(|part| path.starts_with(&format!("{root}::{part}")))
    };
    let mut modules = Modules::of_dblock().0;
    modules.retain(|module, _| is_within(module, "crate", &["alert", "views::alert"]));
    assert!(modules.len() > 15, "only {} modules", modules.len());
    for (module, code) in modules {
        for path in paths(&code) {
            let is_pure = match path.split("::").next() {
                Some("std") => is_within(&path, "std", &STD),
                Some("crate") => {
                    is_within(&path, "crate", &DATA)
                        || path.starts_with("crate::system::moment")
                        || PHRASES
                            .split(' ')
                            .any(|name| path.ends_with(&format!("::{name}")))
                        || TYPES.iter().any(|name| path.ends_with(name))
                }
                Some("sentences") => path.ends_with("::describe_restart"),
                Some("nix" | "libc" | "fastrand" | "jiff") => false,
                _ => true,
            };
            assert!(is_pure, "{module} uses {path}");
        }
    }
}

/// A run and `--check` have to reach the same verdict from the same text.
#[test]
fn the_script_layer_is_pure() {
    const ALLOWED: [&str; 6] = [
        "crate::script::",
        "crate::system::launchers::",
        "crate::system::shell::is_among",
        "crate::system::shell::skip_substitution",
        "nix::libc::SIGPIPE",
        "std::ops::",
    ];
    let mut modules = Modules::of_dblock().0;
    modules.retain(|module, _| layer(module) == "script");
    assert!(modules.len() > 10, "only {} modules", modules.len());
    for (module, code) in modules {
        for path in paths(&code) {
            let root = path.split("::").next().unwrap_or_default();
            let is_outside = ["crate", "std", "nix", "libc", "fastrand", "jiff"].contains(&root);
            let is_allowed = ALLOWED.iter().any(|start| path.starts_with(start));
            assert!(!is_outside || is_allowed, "{module} uses {path}");
        }
    }
}

/// A guess may give advice, but never decides whether a job has worked.
#[test]
fn the_verdict_on_a_script_uses_no_guess() {
    for (from, to) in Modules::of_dblock().imports() {
        let is_advice = ["crate::script::roles", "crate::script::nesting"].contains(&&*to);
        let decides =
            from.starts_with("crate::script::verdict") || from.starts_with("crate::commands::run");
        assert!(!(decides && is_advice), "{from} imports from {to}");
    }
}

/// The key generator shares the shell's grammar with `script/`, but no list of programs.
#[test]
fn generated_keys_depend_on_no_word_list_of_the_script_layer() {
    const GENERATOR: [&str; 6] = [
        "read::command",
        "read::key_words",
        "read::naming",
        "read::passwords",
        "write::keys",
        "write::wrapper",
    ];
    const WITHOUT_LISTS: [&str; 7] = [
        "shell",
        "syntax",
        "steps::is_among",
        "steps::parse_steps_behind",
        "steps::Launcher",
        "steps::ShellStep",
        "steps::Starters",
    ];
    let modules = Modules::of_dblock().0;
    for module in GENERATOR {
        for path in paths(&modules[&format!("crate::crontab::{module}")]) {
            if let Some(item) = path.strip_prefix("crate::script::") {
                let has_no_list = WITHOUT_LISTS.iter().any(|start| item.starts_with(start));
                assert!(has_no_list, "{module} uses {path}");
            }
        }
    }
}

/// Stored checksums depend on this code, so no change elsewhere may reach it.
#[test]
fn the_frozen_masking_imports_only_its_own_files() {
    let is_frozen = |module: &str| module.starts_with("crate::masking::frozen");
    let modules = Modules::of_dblock();
    let frozen = Vec::from_iter(modules.0.iter().filter(|(module, _)| is_frozen(module)));
    assert!(!frozen.is_empty(), "the frozen masking has moved");
    for (module, code) in frozen {
        for path in paths(code) {
            let source = modules.resolve(module, &path);
            assert!(is_frozen(&source), "{module} imports {path}");
        }
    }
}

/// Looks at the paths as they are written, so that even a re-export of `cli` counts.
#[test]
fn the_library_and_the_stores_do_not_import_the_command_line() {
    for (module, code) in Modules::of_dblock().0 {
        if matches!(layer(&module), "client" | "store") {
            for path in paths(&code) {
                let names_cli = path.split("::").any(|name| name == "cli");
                assert!(!names_cli, "{module} imports {path}");
            }
        }
    }
}

#[test]
fn imports_form_no_cycle() {
    let cycles = Modules::of_dblock().cycles();
    assert!(cycles.is_empty(), "these form cycles: {cycles:#?}");
}

#[test]
fn a_cycle_through_a_re_export_is_found() {
    let modules = [
        ("crate::layer", "pub use a::A; pub use b::B;"),
        ("crate::layer::a", "use super::{B, c::C};"),
        ("crate::layer::b", "use crate::layer; fn f(a: layer::A) {}"),
        ("crate::layer::c", "use std::fs;"),
    ];
    let modules = Modules(
        modules
            .map(|(name, code)| (name.into(), code.into()))
            .into(),
    );
    assert_eq!(
        modules.cycles(),
        ["layer::a -> layer::b", "layer::b -> layer::a"]
    );
}

#[test]
fn a_call_of_a_method_of_a_job_is_found_without_an_import() {
    let modules = [
        (
            "crate::schedule::a",
            "impl Job {\n    pub(crate) fn is_late(&self) {}\n}",
        ),
        ("crate::schedule::decision::b", "job.is_late();"),
        ("crate::schedule::decision::c", "run.is_late;"),
        ("crate::records::d", "jobs.any(Job::is_late);"),
    ];
    let modules = Modules(
        modules
            .map(|(name, code)| (name.into(), code.into()))
            .into(),
    );

    let callers: Vec<_> = modules.calls().into_iter().map(|(from, _)| from).collect();
    assert_eq!(
        callers,
        ["crate::records::d", "crate::schedule::decision::b"]
    );
}
