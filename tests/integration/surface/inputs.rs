//! What dblock accepts: its command line and `config.toml`.

use std::fs;

use clap::{Arg, ArgAction, Command};

use super::call;
use super::snapshot::assert_unchanged;
use crate::support::store::TestStore;

#[test]
fn options() {
    let mut dblock = dblock::internal::cli::command().disable_help_subcommand(true);
    dblock.build();
    assert_unchanged("options", &of_command("dblock", &dblock));
}

fn of_command(path: &str, command: &Command) -> Vec<String> {
    let mut facts = vec![path.to_owned()];
    for alias in command.get_all_aliases() {
        facts.push(format!("{path}: alias {alias}"));
    }
    for argument in command.get_arguments() {
        let name = match (argument.get_long(), argument.get_index()) {
            (Some(long), _) => format!("--{long}"),
            (None, Some(index)) => format!("argument {index}"),
            (None, None) => argument.to_string(),
        };
        for fact in of_argument(argument) {
            facts.push(format!("{path} {name}: {fact}"));
        }
    }
    for below in command.get_subcommands() {
        facts.extend(of_command(&format!("{path} {}", below.get_name()), below));
    }
    facts
}

fn of_argument(argument: &Arg) -> Vec<String> {
    let mut facts = vec![form(argument)];
    let shorts = argument.get_all_short_aliases().unwrap_or_default();
    for short in shorts.into_iter().chain(argument.get_short()) {
        facts.push(format!("short -{short}"));
    }
    for alias in argument.get_all_aliases().unwrap_or_default() {
        facts.push(format!("alias --{alias}"));
    }
    for value in argument.get_possible_values() {
        facts.extend(
            value
                .get_name_and_aliases()
                .map(|name| format!("accepts {name}")),
        );
    }
    if argument.get_action().takes_values() {
        for value in argument.get_default_values() {
            facts.push(format!("default {}", value.display()));
        }
    }
    if argument.is_ignore_case_set() {
        facts.push("ignores case".to_owned());
    }
    if matches!(argument.get_action(), ArgAction::Append | ArgAction::Count) {
        facts.push("may be repeated".to_owned());
    }
    facts
}

/// Restrictions are part of this one line, so that a new one shows as a removal.
fn form(argument: &Arg) -> String {
    let values = argument.get_num_args().expect("the command is built");
    let mut form = String::from(match (values.min_values(), values.max_values()) {
        (_, 0) => "flag",
        (0, _) => "may take a value",
        _ => "takes a value",
    });
    if argument.is_require_equals_set() {
        form += " after =";
    }
    if argument.is_required_set() {
        form += ", required";
    }
    form
}

#[test]
fn settings() {
    let store = TestStore::embedded();
    let show = |text: &str| {
        let file = store.file("config.toml");
        fs::write(&file, text).expect("a file");
        call(&store, "config show --json --config").arg(file).run()
    };
    let mut facts = Vec::new();
    for (section, head) in [
        ("top level", ""),
        ("[run]", "[run]"),
        ("[[key]]", "[[key]]\nmatch = '*'"),
    ] {
        // dblock lists all names when it meets one that resembles none of them.
        let refused = show(&format!("{head}\n0 = 0")).code(78);
        let (_, names) = refused
            .stderr_text()
            .split_once("supported names are ")
            .expect("a list of names");
        facts.extend(
            names
                .trim_end()
                .split(", ")
                .map(|name| format!("{section}: {name}")),
        );
    }
    let in_force = show("").code(0).json();
    for setting in in_force.as_array().expect("an array") {
        let from = setting["from"].as_str().expect("a source");
        if from.split(';').next() == Some("default") {
            let name = setting["name"].as_str().expect("a name");
            facts.push(format!("default: {name} = {}", setting["value"]));
        }
    }
    assert_unchanged("settings", &facts);
}
