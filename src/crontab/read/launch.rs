//! How cron starts the `dblock run` of a line: as whom, and with which variables and options.

use clap::FromArgMatches as _;

use super::command::simple_commands;
use super::job_line::JobLine;
use super::locked::LockedCommand;
use super::table::Table;
use super::tested_days::TestedDays;
use super::variables::Variables;
use crate::cli::{self, CrontabFormat as Format, RunOptions, StoreArgs};
use crate::lock::Ttl;
use crate::script::shell::ShellToken;
use crate::script::steps::is_among;
use crate::system::launchers::keeps_user_and_files;

/// The beginnings of the variables from which dblock takes settings.
const SETTINGS: [&str; 7] = [
    "DBLOCK_", "HOME", "MARIADB_", "MYSQL_", "PATH", "PG", "XDG_",
];

/// The only variables of a crontab that BusyBox's crond passes on to a job.
const PASSED_ON_BY_BUSYBOX: [&str; 2] = ["PATH", "SHELL"];

/// The passwords of a database's own clients, which dblock may take for its own.
const PASSWORDS: [&str; 2] = ["PGPASSWORD", "MYSQL_PWD"];

#[derive(Clone, Debug)]
pub(crate) struct Launch<'a> {
    /// `None` is the user whose crontab it is.
    pub user: Option<&'a str>,
    /// The word that names dblock.
    pub program: String,
    pub store: StoreArgs,
    /// `None` is the default, which every store supports.
    pub ttl: Option<Ttl>,
    /// Whether the line has `--once`, `--order` or `--at-most-once`.
    pub needs_durable_record: bool,
    variables: Variables<'a>,
    pub format: Format,
}

impl<'a> Launch<'a> {
    /// Returns `None` if the user or the settings are known only when cron runs the line.
    pub(in crate::crontab) fn from_locked(
        job: &JobLine<'a>,
        locked: &LockedCommand<'_>,
    ) -> Option<Self> {
        if may_change_settings(locked.before) || locked.program.has_substitution() {
            return None;
        }

        // After a `cd`, a relative path does not begin in the user's home.
        let has_moved = locked.before.iter().any(|word| word.text == "cd");
        let is_unknown_path = |path: &str| has_moved && !path.starts_with('/');
        if locked.program.text.contains('/') && is_unknown_path(&locked.program.text) {
            return None;
        }

        let mut words = Vec::new();
        for option in locked.options.iter().filter(|option| option.is_connection) {
            let value = option.value.as_deref();
            let path = match option.name {
                "url" => value.and_then(|url| url.strip_prefix("sqlite:")),
                _ => value,
            };
            if value.is_some_and(needs_shell) || path.is_some_and(is_unknown_path) {
                return None;
            }
            words.push(format!("--{}", option.name));
            if let Some(value) = value {
                words.push(value.to_owned());
            }
        }
        if let Some(ttl) = locked.value("ttl")
            && !needs_shell(ttl)
        {
            words.push(format!("--ttl={ttl}"));
        }

        let is_scheduled = locked.option("every").is_some();
        let mut launch = Self::with_options(job, &locked.program.text, words, is_scheduled)?;
        launch.needs_durable_record = ["once", "order", "at-most-once"]
            .iter()
            .any(|name| locked.option(name).is_some());
        Some(launch)
    }

    /// Returns the launch that a job would have with these options for the store.
    pub(in crate::crontab) fn from_store_options(
        job: &JobLine<'a>,
        store_options: &[ShellToken],
    ) -> Option<Self> {
        let words = store_options.iter().map(|word| word.text.clone());
        Self::with_options(job, "dblock", words.collect(), true)
    }

    /// Returns the launch that a job at the end of a crontab would have.
    pub(crate) fn for_job_at_end_of(table: &Table<'a>, store: &StoreArgs) -> Self {
        Self {
            user: table.jobs.last().and_then(|job| job.user),
            program: "dblock".to_owned(),
            store: store.clone(),
            ttl: None,
            needs_durable_record: false,
            variables: table.variables.clone(),
            format: table.format,
        }
    }

    fn with_options(
        job: &JobLine<'a>,
        program: &str,
        options: Vec<String>,
        is_scheduled: bool,
    ) -> Option<Self> {
        let mut store = StoreArgs::default();
        let mut ttl = None;
        // Most lines have no such options, and parsing with clap takes longer than everything else.
        if !options.is_empty() {
            let has_own_ttl = options.iter().any(|word| word.starts_with("--ttl="));
            let start = ["dblock", "run", "--key=any"].map(str::to_owned);
            let words = start.into_iter().chain(options).chain(["job".to_owned()]);
            let matches = cli::command_for("run").try_get_matches_from(words).ok()?;
            let args = RunOptions::from_arg_matches(matches.subcommand_matches("run")?).ok()?;
            store = args.store;
            // A scheduled job's default adapts to the store.
            if has_own_ttl || !is_scheduled {
                ttl = Some(args.lock.ttl);
            }
        }

        Some(Self {
            user: job.user,
            program: program.to_owned(),
            store,
            ttl,
            needs_durable_record: false,
            variables: job.variables.clone(),
            format: job.format,
        })
    }

    /// Returns the crontab's variables that reach dblock.
    pub(crate) fn variables(&self) -> Vec<(&'a str, &'a str)> {
        self.passed_on_variables(&[""])
    }

    /// Returns the crontab's variables that reach dblock and may affect its settings.
    pub(crate) fn settings(&self) -> Vec<(&'a str, &'a str)> {
        self.passed_on_variables(&SETTINGS)
    }

    fn passed_on_variables(&self, prefixes: &[&'static str]) -> Vec<(&'a str, &'a str)> {
        prefixes
            .iter()
            .flat_map(|prefix| self.variables.starting_with(prefix))
            .filter(|(name, _)| {
                self.format != Format::Busybox || PASSED_ON_BY_BUSYBOX.contains(name)
            })
            .collect()
    }

    /// Returns a text that is equal for lines which reach the same store in the same way. A
    /// `password-command` may read any variable, so with `has_password_command` the other variables
    /// count too.
    pub(crate) fn store_identity(&self, has_password_command: bool) -> String {
        let others = has_password_command.then(|| self.variables.digest());
        let settings = self.settings();
        let identity = (self.user, &self.program, &self.store, settings, others);
        format!("{identity:?}")
    }

    /// Returns the database clients' password variables, such as `PGPASSWORD`, that reach dblock.
    /// If the crontab also gives dblock its own password, dblock uses none of them.
    pub(in crate::crontab) fn password_variables(&self) -> Vec<&'a str> {
        if !self.passed_on_variables(&["DBLOCK_PASSWORD"]).is_empty() {
            return Vec::new();
        }

        self.passed_on_variables(&PASSWORDS)
            .into_iter()
            .map(|(name, _)| name)
            .filter(|name| PASSWORDS.contains(name))
            .collect()
    }

    /// Returns a setting of dblock that the crontab has, and that its cron does not pass on.
    pub(in crate::crontab) fn setting_dropped_by_cron(&self) -> Option<&'a str> {
        if self.format != Format::Busybox {
            return None;
        }

        self.variables
            .starting_with("DBLOCK_")
            .into_iter()
            .find(|(name, value)| !value.is_empty() && !self.has_option_in_place_of(name))
            .map(|(name, _)| name)
    }

    fn has_option_in_place_of(&self, variable: &str) -> bool {
        match variable {
            "DBLOCK_URL" => self.store.url.is_some() || self.store.local,
            "DBLOCK_CONFIG" => self.store.config.is_some(),
            _ => false,
        }
    }
}

/// Returns whether only the shell can tell what a value is.
fn needs_shell(value: &str) -> bool {
    value.contains(['$', '`'])
}

/// Returns whether the commands before dblock may change its user or its variables.
pub(super) fn may_change_settings(before: &[ShellToken]) -> bool {
    !simple_commands(before).all(keeps_settings)
}

fn keeps_settings(command: &[ShellToken]) -> bool {
    let name = command[0].file_name();
    let is_harmless_program = (is_among("cd sleep", name) || keeps_user_and_files(name))
        && !command.iter().any(changes_user_or_variables);
    is_harmless_program || TestedDays::from_test(command).is_some()
}

fn changes_user_or_variables(word: &ShellToken) -> bool {
    word.is_assignment() || is_among("doas env runuser su sudo", word.file_name())
}
