//! The entries that have a key, in the form in which `dblock rerun` runs them.

use super::read::arguments::parse_run_options;
use super::read::command::{random_delay, simple_commands};
use super::read::dated_job::DatedJob;
use super::read::directives::NamedKeys;
use super::read::expansion::expanded_arguments;
use super::read::job_line::JobLine;
use super::read::launch::Launch;
use super::read::locked::{LockedCommand, calls_of_dblock};
use super::read::percent;
use super::read::table::{NameLookup, Table};
use super::read::tested_days::has_date_test;
use crate::cli::{CrontabFormat as Format, StoreArgs, parse_every};
use crate::lock::Key;
use crate::records::Calendar;
use crate::schedule::Every;
use crate::script::skips::find_skip_hazards;
use crate::system::launchers::{changes_user_or_host, keeps_user_and_files};
use crate::system::shell::quote;

/// The cron programs whose entries can be run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cron {
    Debian,
    Cronie,
}

/// An entry that starts `dblock run` with a certain key.
#[derive(Clone, Debug)]
pub(crate) struct KeyedEntry {
    pub line: usize,
    /// `None` is the user whose crontab it is.
    pub user: Option<String>,
    /// The command as it is written.
    pub command: String,
    pub variables: Vec<(String, String)>,
    pub is_scheduled: bool,
    pub is_service: bool,
    /// Whether the job might do nothing today, and still count as a success.
    pub tests_date_under_lock: bool,
    /// The value of `--every`, unless only the shell can tell what it is.
    pub every: Option<Every>,
    /// The due times of a scheduled job. An interval names none, so these are then the entry's own times.
    pub times: Option<Calendar>,
    pub is_at_most_once: bool,
    pub is_shared: bool,
    /// The keys of `--after`, as far as they are known before the line runs.
    pub after: Vec<Key>,
    pub has_note: bool,
    /// Whether a further `--report` would reach dblock's caller.
    pub can_report: bool,
    /// Whether a program that might do the same is in front of dblock.
    pub has_unknown_launcher: bool,
    /// The options for the store, unless they are known only once the line runs.
    pub store: Option<StoreArgs>,
    /// Whether the line would empty a file, or feed a program with nothing, if dblock skipped the job.
    pub is_skip_harmful: bool,
    /// The rest of the line up to the word `run`, and after it.
    around_options: [String; 2],
    variables_digest: u64,
}

/// Returns a crontab without the comments and the commands that dblock cannot read. Cron doesn't mind those,
/// and runs the other entries. Each line keeps its number.
pub(crate) fn without_unreadable_lines(
    text: &str,
    format: Format,
    host: &dyn NameLookup,
) -> String {
    let is_harmless = |line: &str| {
        let start = line.trim_start_matches([' ', '\t']);
        let is_job = start.starts_with(|c: char| c.is_ascii_digit() || "*@".contains(c));
        start.starts_with('#') || (is_job && Table::read(line, Some(format), host).is_err())
    };
    text.split_inclusive('\n')
        .map(|line| {
            if line.ends_with('\n') && is_harmless(line) {
                "\n"
            } else {
                line
            }
        })
        .collect()
}

/// Returns the entries of a crontab that have a key.
pub(crate) fn entries_with_key(table: &Table<'_>, key: &Key) -> Vec<KeyedEntry> {
    table
        .jobs
        .iter()
        .filter(|job| key_of(job).as_ref() == Some(key))
        .filter_map(|job| KeyedEntry::from_job(job, key))
        .collect()
}

fn key_of(job: &JobLine<'_>) -> Option<Key> {
    let locked = LockedCommand::parse(job)?;
    let written = locked.value("key")?;
    if !written.contains('$') {
        return Key::new(written).ok();
    }

    let calls = calls_of_dblock(job, &NamedKeys::new());
    let arguments = expanded_arguments(job, calls.first()?);
    let (options, _) = parse_run_options(arguments.get(1..)?).ok()?;
    let key = options.into_iter().find(|option| option.name == "key")?;
    Key::new(&key.value?).ok()
}

impl KeyedEntry {
    fn from_job(written: &JobLine<'_>, key: &Key) -> Option<Self> {
        let command = without_date_test(written, without_random_delay(written));
        let job = written.with_command(&command)?;
        let locked = LockedCommand::parse(&job)?;

        let after_run = job.tokens[locked.before.len() + 1].span.end;
        let mut rest = command[after_run..].to_owned();
        if let Some(trigger) = locked.option("trigger") {
            let span = trigger.span.start - after_run..trigger.span.end - after_run;
            rest.replace_range(span, "");
        }
        rest += job.tail.trim_end_matches('\n');

        let launchers = simple_commands(&job.tokens[..=locked.before.len()]).last()?;
        let is_out_of_reach = launchers
            .iter()
            .any(|word| changes_user_or_host(word.file_name()));
        let first = launchers
            .iter()
            .find(|word| !word.text.contains('='))?
            .file_name();
        let has_unknown_launcher = first != "dblock" && !keeps_user_and_files(first);

        let script = percent::unescape(percent::split(&command).0);
        let hazards = find_skip_hazards(&["sh", "-c", &script], key.as_str());

        let every = locked.value("every");
        let job_span = locked.command.first()?.span.start..locked.command.last()?.span.end;
        let variables = Launch::from_store_options(written, &[])?.variables();

        Some(Self {
            line: job.line,
            user: job.user.map(str::to_owned),
            command: written.command.to_owned(),
            variables: variables
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            is_scheduled: locked.option("every").is_some(),
            is_service: locked.option("service").is_some(),
            tests_date_under_lock: has_date_test(&command[job_span]),
            every: every.and_then(|text| parse_every(text).ok()),
            times: every.and_then(|text| parse_calendar(text).or(parse_calendar(&job.fields))),
            is_at_most_once: locked.option("at-most-once").is_some(),
            is_shared: locked.option("shared").is_some(),
            after: locked.leaders().unwrap_or_default(),
            has_note: locked.option("note").is_some(),
            can_report: locked.option("report").is_none() && !is_out_of_reach,
            has_unknown_launcher,
            store: Launch::from_locked(&job, &locked).map(|launch| launch.store),
            is_skip_harmful: hazards.is_some_and(|it| it.output.is_some()),
            around_options: [command[..after_run].to_owned(), rest],
            variables_digest: job.variables.digest(),
        })
    }

    /// Returns whether two entries do the same, whatever their times and their users.
    pub(crate) fn runs_like(&self, other: &Self, cron: Cron) -> bool {
        let script_and_input = |entry: &Self| {
            let (script, input) = entry.script_and_input(cron, &[]);
            (script.trim_end().to_owned(), input)
        };
        self.variables_digest == other.variables_digest
            && script_and_input(self) == script_and_input(other)
    }

    /// Returns what cron would give to the shell and to its standard input, if `run` also had these options.
    pub(crate) fn script_and_input(&self, cron: Cron, options: &[String]) -> (String, String) {
        let [mut line, rest] = self.around_options.clone();
        for word in options {
            line += &format!(" {}", percent::escape(&quote(word)));
        }
        line += &rest;

        let (command, input) = percent::split(&line);
        let script = match cron {
            Cron::Debian => percent::unescape(command).replace(r"\\", r"\"),
            Cron::Cronie => percent::unescape(command),
        };
        (script, percent::input(input))
    }
}

fn parse_calendar(text: &str) -> Option<Calendar> {
    match parse_every(text) {
        Ok(Every::Calendar(calendar)) => Some(calendar),
        Ok(Every::Interval(_)) | Err(_) => None,
    }
}

fn without_random_delay<'a>(job: &JobLine<'a>) -> &'a str {
    match random_delay(&job.tokens) {
        Some(delay) => &job.command[job.tokens[delay.token_count].span.start..],
        None => job.command,
    }
}

/// Removes one of the usual date tests from the beginning of a job's command.
fn without_date_test(job: &JobLine<'_>, command: &str) -> String {
    if let Some(dated) = DatedJob::parse(command) {
        return dated.job;
    }

    // In `TEST && dblock run …; other`, the test decides only about dblock.
    if let Some(job) = job.with_command(command)
        && let Some(locked) = LockedCommand::parse(&job)
        && locked.date_test().is_some()
    {
        return command[locked.program.span.start..].to_owned();
    }
    command.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct NoNames;

    impl NameLookup for NoNames {
        fn has_user(&self, _: &str) -> bool {
            false
        }

        fn finds_program(&self, _: &str, _: &str) -> bool {
            false
        }
    }

    fn entries(text: &str) -> Vec<KeyedEntry> {
        let table = Table::read(text, Some(Format::User), &NoNames).expect(text);
        entries_with_key(&table, &Key::new("k").expect("a key"))
    }

    fn entry(command: &str) -> KeyedEntry {
        entries(&format!("0 2 * * * {command}\n")).remove(0)
    }

    #[test]
    fn a_delay_a_date_test_and_the_trigger_are_dropped_and_all_else_stays() {
        let test = r#"[ "$(date -d tomorrow +\%d)" = 01 ]"#;
        for (command, script) in [
            (
                r"sleep $((RANDOM \% 60)); cd a && dblock run -k k job >log || true",
                "cd a && dblock run X -k k job >log || true",
            ),
            (
                &format!("{test} && dblock run -k k job; b"),
                "dblock run X -k k job; b",
            ),
            (
                &format!("if {test}; then cd a && dblock run -k k job; fi"),
                "cd a && dblock run X -k k job",
            ),
            (
                "sleep 5; dblock run --trigger scheduled -k k job --trigger x",
                "sleep 5; dblock run X  -k k job --trigger x",
            ),
        ] {
            let (found, _) = entry(command).script_and_input(Cron::Debian, &["X".to_owned()]);
            assert_eq!(found, script);
        }
    }

    #[test]
    fn a_percent_sign_in_an_added_option_stays_text() {
        let options = ["50% 'sure'".to_owned()];
        let (script, input) =
            entry(r"dblock run -k k job a\%b %x%y\%z").script_and_input(Cron::Debian, &options);
        assert_eq!(script, r"dblock run '50% '\''sure'\''' -k k job a%b ");
        assert_eq!(input, "x\ny%z\n");
    }

    #[test]
    fn only_debians_cron_makes_one_backslash_of_two() {
        let entry = entry(r"dblock run -k k job a\\b c\d \\\% \\%e\\f");
        let scripts = [Cron::Debian, Cron::Cronie].map(|cron| entry.script_and_input(cron, &[]));
        let expected = [r"a\b c\d \% \", r"a\\b c\d \\% \\"].map(|words| {
            (
                format!("dblock run -k k job {words}"),
                "e\\\\f\n".to_owned(),
            )
        });
        assert_eq!(scripts, expected);
    }

    #[test]
    fn a_key_may_come_from_a_variable_of_the_crontab() {
        let text = "NAME=k\n@daily dblock run --key $NAME job\nNAME=l\n@daily dblock run --key $NAME job\n";
        assert_eq!(Vec::from_iter(entries(text).iter().map(|it| it.line)), [2]);
    }

    #[test]
    fn entries_are_alike_unless_their_commands_or_variables_differ() {
        let text = "@daily dblock run -k k job\nMAILTO=x\n@reboot sleep $RANDOM && dblock run -k k job\n\
                    @daily dblock run -k k job 2\nSTAGE=test\n@daily dblock run -k k job\n";
        let all = entries(text);
        let are_alike = Vec::from_iter(
            all.iter()
                .map(|other| all[0].runs_like(other, Cron::Debian)),
        );
        assert_eq!(are_alike, [true, true, false, false]);
    }

    #[test]
    fn an_interval_is_due_at_the_times_of_its_entry() {
        let times = |rest: &str| {
            let calendar = entry(&format!("dblock run -k k {rest}")).times;
            calendar.map(|it| it.fields().to_owned())
        };
        assert_eq!(
            times("--every '0 2 * * 1' job").as_deref(),
            Some("0 2 * * 1")
        );
        assert_eq!(times("--every 1d job").as_deref(), Some("0 2 * * *"));
        assert_eq!(times("job"), None);
    }

    #[test]
    fn no_report_is_added_behind_sudo_or_beside_another() {
        assert!(entry("sudo true; flock -n f dblock run -k k sudo job").can_report);
        assert!(!entry("cd a && sudo -u app dblock run -k k job").can_report);
        assert!(!entry("dblock run -k k --report r job").can_report);
    }
}
