//! The scripts that a job starts, as far as this machine has them.

use std::collections::HashSet;

use super::probably_local;
use crate::crontab::host::CronHost;
use crate::crontab::read::job_line::JobLine;
use crate::script::shell;
use crate::script::steps::{ShellStep, parse_steps};

/// How scripts in the usual languages refer to their own name.
const OWN_NAME: [&str; 6] = [
    "$0",
    "${0",
    "BASH_SOURCE",
    "__FILE__",
    "__file__",
    "argv[0]",
];

/// The longest path that Linux opens, in bytes.
const PATH_MAX: usize = 4096;

pub(super) struct ScriptFile {
    /// The file name without its extension.
    stem: String,
    text: String,
}

pub(super) fn read_scripts(
    job: &JobLine<'_>,
    steps: &[ShellStep],
    host: &dyn CronHost,
) -> Vec<ScriptFile> {
    let mut scripts = Vec::new();
    let mut directory = "";
    let mut seen = HashSet::new();
    for step in steps {
        if step.program() == "cd" {
            directory = step.operands().next().unwrap_or_default();
        }

        let path = match step.script() {
            file if file.starts_with(['/', '~', '$']) || directory.is_empty() => file.to_owned(),
            _ if directory.len() > PATH_MAX => continue,
            file => format!("{directory}/{file}"),
        };
        if !seen.insert(path.clone()) {
            continue;
        }

        let name = path.rsplit('/').next().unwrap_or_default();
        let stem = name.split('.').next().unwrap_or_default().to_owned();
        if let Some(text) = host.read_script(&path, job.user, job.path()) {
            scripts.push(ScriptFile { stem, text });
        }
    }
    scripts
}

impl ScriptFile {
    fn code_lines(&self) -> impl Iterator<Item = &str> {
        self.text
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'))
    }

    /// Returns the part of the host that the script maintains, such as "logs".
    pub(super) fn maintained_host_part(&self) -> Option<&'static str> {
        self.code_lines()
            .filter_map(shell::tokenize)
            .find_map(|tokens| {
                probably_local::host_part_maintained_in_script(&parse_steps(&tokens))
            })
    }

    /// Returns the program, `pgrep` or `ps`, with which the script looks for a running copy of
    /// itself.
    pub(super) fn program_checking_for_own_copy(&self) -> Option<&'static str> {
        // The name may be in a variable, so it need not be on the line of the search.
        let uses_own_name = self
            .code_lines()
            .any(|line| OWN_NAME.iter().any(|form| line.contains(form)));

        self.code_lines().find_map(|line| {
            let program = process_search_program(line)?;
            // `grep '[n]ightly'` is the usual way to keep grep from finding itself.
            let names_script = line.replace(['[', ']'], "").contains(&self.stem);
            let may_name_script = uses_own_name && line.contains('$');
            (names_script || may_name_script).then_some(program)
        })
    }
}

/// Returns the program with which a line of a script searches the processes.
fn process_search_program(line: &str) -> Option<&'static str> {
    let words: Vec<_> = line.split(|c: char| !c.is_alphanumeric()).collect();
    if words.contains(&"pgrep") {
        Some("pgrep")
    } else if words.contains(&"ps") && line.contains('|') {
        Some("ps")
    } else {
        None
    }
}
