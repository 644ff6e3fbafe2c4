//! Finds a `SHELL` that cron cannot start. No entry below it runs, not even the one for alerts.

use crate::cli::CrontabFormat as Format;
use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::{DEFAULT_SHELL, SYSTEM_PATH};
use crate::crontab::read::table::Table;

pub(super) fn check_shells(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut shells = table.variables.all_values("SHELL").to_vec();
    if table.format == Format::Busybox {
        shells = shells
            .into_iter()
            .filter_map(|(line, _)| Some((line, shell_for_busybox(table.lines[line - 1])?)))
            .collect();
    }

    let mut notes = Vec::new();
    for (at, &(line, shell)) in shells.iter().enumerate() {
        let next_line = shells.get(at + 1).map_or(usize::MAX, |(next, _)| *next);
        let jobs_below = &table.jobs[table.jobs.partition_point(|job| job.line < line)..];
        let is_used = jobs_below.first().is_some_and(|job| job.line < next_line);

        if is_used && let Some(why) = why_cannot_start(shell, table.format, host) {
            let text = format!(
                "{why}, so the entries below this line will not run; {}",
                remedy(shell, host)
            );
            notes.push(LineNote::new(line, text));
        }
    }
    notes
}

/// BusyBox takes the rest of the line's first word, with any quotes. It ignores `SHELL = …`.
fn shell_for_busybox(line: &str) -> Option<&str> {
    let first_word = line.trim().split([' ', '\t', '#']).next()?;
    first_word.strip_prefix("SHELL=")
}

fn why_cannot_start(shell: &str, format: Format, host: &dyn CronHost) -> Option<&'static str> {
    let is_busybox = format == Format::Busybox;
    if is_busybox && shell.starts_with(['"', '\'']) {
        return Some("BusyBox's crond takes the quotes for part of the shell's name");
    }
    if shell.starts_with(['$', '~']) {
        return Some("cron does not expand variables or ~ in SHELL");
    }
    // Only BusyBox searches a PATH for the shell.
    if !is_busybox && !shell.contains('/') {
        return Some("cron needs the full path of a shell");
    }

    let path = if is_busybox {
        &host.busybox().inherited_path
    } else {
        ""
    };
    if !host.finds_program(shell, path) {
        return Some("this host has no program with the name that SHELL gives");
    }
    None
}

/// Names the shell that was meant, if this host has it: /bin/bash for `bash` or `/bin/bash -l`.
fn remedy(shell: &str, host: &dyn CronHost) -> String {
    let meant = shell
        .split([' ', '\t', '"', '\''])
        .find(|word| word.ends_with("sh"))
        .unwrap_or(DEFAULT_SHELL);
    let name = meant.rsplit('/').next().unwrap_or_default();

    let in_usual_places = SYSTEM_PATH
        .rsplit(':')
        .map(|directory| format!("{directory}/{name}"));
    let installed = [meant.to_owned()]
        .into_iter()
        .chain(in_usual_places)
        .find(|file| file.starts_with('/') && host.finds_program(file, ""));
    match installed {
        Some(file) => format!("write SHELL={file} instead"),
        None => format!("install that shell, or write SHELL={DEFAULT_SHELL} instead"),
    }
}
