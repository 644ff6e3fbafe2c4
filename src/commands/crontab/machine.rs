//! What cron would find on this machine.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::ffi::{CString, OsString};
use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{Gid, User, geteuid, getgrouplist};

use super::busybox::{self, has_busybox};
use crate::cli::{CrontabFormat as Format, StoreArgs};
use crate::commands::local::programs::{can_send_mail, find_in_path, is_program};
use crate::commands::shared::settings_check;
use crate::config::{self, ConfigError, FileCache, Sources};
use crate::crontab::{
    self, BusyBoxCron, CronHost, Launch, LineNote, NameLookup, StoreSetting, Table,
};
use crate::job::child;
use crate::lock::Key;
use crate::store::{self, Requirement};

const READ: u32 = 0o4;
const ENTER: u32 = 0o1;

/// How much of a script is read, in bytes.
const SCRIPT_MAX: u64 = 64 << 10;

pub(in crate::commands) struct Machine {
    store: StoreArgs,
    name: String,
    files: FileCache,
    busybox: OnceCell<BusyBoxCron>,
    /// The user that runs lines without a user field, if different from the caller.
    pub(super) owner: Option<String>,
}

/// The user of a line.
pub(in crate::commands) struct Account {
    pub name: String,
    pub home: PathBuf,
    /// `None` for a caller who is not in /etc/passwd.
    pub user: Option<User>,
}

impl Account {
    /// Returns the environment of a job, given the variables of its crontab.
    pub(in crate::commands) fn variables<'a>(
        &self,
        own: Vec<(&'a str, impl Into<OsString>)>,
    ) -> Vec<(&'a str, OsString)> {
        let mut variables = vec![
            ("HOME", self.home.clone().into()),
            ("LOGNAME", self.name.clone().into()),
            ("PATH", crontab::DEFAULT_PATH.into()),
            ("SHELL", crontab::DEFAULT_SHELL.into()),
        ];
        variables.retain(|(name, _)| own.iter().all(|(other, _)| other != name));
        variables.extend(own.into_iter().map(|(name, value)| (name, value.into())));
        variables
    }
}

impl Machine {
    pub(in crate::commands) fn new(store: &StoreArgs) -> Self {
        Self {
            store: store.clone(),
            name: config::claimant(&[], None).host,
            files: FileCache::default(),
            busybox: OnceCell::new(),
            owner: None,
        }
    }

    /// Returns the mistakes, warnings and advice for the caller's crontab, if it mentions dblock.
    pub(in crate::commands) fn check_own_crontab(
        &self,
        reported_errors: BTreeSet<String>,
    ) -> Vec<LineNote> {
        let text = child::output_of("crontab", &["-l"]).unwrap_or_default();
        if !text.contains("dblock") {
            return Vec::new();
        }

        let format = if has_busybox() {
            Format::Busybox
        } else {
            Format::User
        };
        let table = match Table::read(&text, Some(format), self) {
            Ok(table) => table,
            Err(problem) => return vec![problem],
        };

        let mut notes = crontab::find_mistakes(&table, self);
        notes.extend(crontab::review(&table, self));
        for advice in crontab::collect_advice(&table, self) {
            notes.push(advice.to_line_note());
        }
        notes.extend(crontab::advice_on_settings(&table, self, reported_errors));
        notes
    }

    /// Returns the account of a line's user, if this machine has it.
    pub(super) fn account(&self, name: Option<&str>) -> Option<Account> {
        let user = match name.or(self.owner.as_deref()) {
            Some(name) => Some(User::from_name(name).ok().flatten()?),
            None => User::from_uid(geteuid()).ok().flatten(),
        };

        // Use the caller's HOME, unless sudo has kept another user's HOME.
        let is_caller = user.as_ref().is_none_or(|user| user.uid == geteuid());
        let home = match std::env::home_dir() {
            Some(home) if is_caller && belongs_to_caller(&home) => home,
            _ => user.as_ref()?.dir.clone(),
        };

        let name = match &user {
            Some(user) => user.name.clone(),
            None => geteuid().to_string(),
        };
        Some(Account { name, home, user })
    }

    /// Returns the variables that cron gives to a line, apart from those of its account.
    pub(super) fn variables_of<'a>(&'a self, launch: &Launch<'a>) -> Vec<(&'a str, &'a str)> {
        let mut variables = launch.variables();
        if launch.format == Format::Busybox {
            let path_line = variables.extract_if(.., |(name, _)| *name == "PATH").last();
            let path = self.busybox().path_of_job(path_line.map(|(_, path)| path));
            variables.push(("PATH", path));
        }
        variables
    }

    /// Returns the sources of the settings that a line's dblock would have.
    fn sources(&self, launch: &Launch<'_>) -> Option<Sources> {
        // The crontab may be meant for another machine, which has other users.
        let account = self.account(launch.user).or_else(|| self.account(None))?;
        let variables = account.variables(launch.settings());
        Some(Sources::with_variables(&launch.store, variables).with_file_from(&self.files))
    }

    /// Returns where the shell of a user with this `PATH` would look for a file.
    fn locate_script(&self, file: &str, user: Option<&str>, path: &str) -> Option<PathBuf> {
        if file.starts_with('/') {
            return Some(file.into());
        }
        if !file.contains('/')
            && let Some(program) = find_in_path(file, path)
        {
            return Some(program);
        }

        // Cron starts a job in its user's home, so a relative path begins there too.
        let in_home = ["~/", "$HOME/", "${HOME}/"]
            .into_iter()
            .find_map(|home| file.strip_prefix(home))
            .unwrap_or(file);
        Some(self.account(user)?.home.join(in_home))
    }
}

pub(super) fn belongs_to_caller(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|metadata| metadata.uid() == geteuid().as_raw())
}

impl NameLookup for Machine {
    fn has_user(&self, name: &str) -> bool {
        matches!(User::from_name(name), Ok(Some(_)))
    }

    fn finds_program(&self, program: &str, path: &str) -> bool {
        if program.contains('/') {
            // A relative path begins in the home of the line's user.
            return !program.starts_with('/') || is_program(Path::new(program));
        }
        find_in_path(program, path).is_some()
    }
}

impl CronHost for Machine {
    fn name(&self) -> &str {
        &self.name
    }

    fn has_debian_cron(&self) -> bool {
        // Debian's daemon is named cron. Those of cronie and BusyBox are named crond.
        Path::new("/etc/debian_version").exists() && !is_program(Path::new("/usr/sbin/crond"))
    }

    fn can_send_mail(&self) -> bool {
        can_send_mail()
    }

    fn busybox(&self) -> &BusyBoxCron {
        self.busybox.get_or_init(busybox::inspect)
    }

    fn is_dash(&self, shell: &str, path: &str) -> bool {
        self.locate_script(shell, None, path)
            .is_some_and(|file| crate::system::shell::is_dash(&file))
    }

    fn read_script(&self, file: &str, user: Option<&str>, path: &str) -> Option<String> {
        let file = self.locate_script(file, user, path)?;
        // Opening a pipe or a device may block, or have an effect.
        if !fs::metadata(&file).ok()?.is_file() {
            return None;
        }

        let mut bytes = Vec::new();
        let mut beginning = File::open(file).ok()?.take(SCRIPT_MAX);
        beginning.read_to_end(&mut bytes).ok()?;

        let is_text = !bytes.is_empty() && !bytes.contains(&0);
        is_text.then(|| String::from_utf8_lossy(&bytes).into_owned())
    }

    fn store_setting(&self, launch: &Launch<'_>) -> StoreSetting {
        let Some(sources) = self.sources(launch) else {
            return StoreSetting::Unknown;
        };
        let settings = match sources.settings() {
            Ok(Some(settings)) => settings,
            Ok(None) => return StoreSetting::Missing,
            Err(ConfigError::Usage(why)) => return StoreSetting::Refused(why.to_string()),
            Err(ConfigError::Config(_)) => return StoreSetting::Unknown,
        };

        let mut needs = Vec::new();
        if let Some(ttl) = launch.ttl {
            needs.push(("--ttl", Requirement::Ttl(ttl)));
        }
        match store::refusal(&*settings.endpoint, &needs) {
            Some(why) => StoreSetting::Refused(why.to_string()),
            None => StoreSetting::Found {
                hidden: config::credential_variables(Some(&settings)),
                has_password_command: settings.password_command.is_some(),
            },
        }
    }

    fn why_settings_fail(&self, launch: &Launch<'_>, options: &[String]) -> Option<String> {
        // The line's user may be able to read what this one cannot.
        let sources = self.sources(launch).filter(Sources::has_readable_file)?;
        settings_check::settings_error(&sources, options)
    }

    fn has_any_default(&self, launch: &Launch<'_>, key: &str, options: &[&str]) -> bool {
        let (Some(sources), Ok(key)) = (self.sources(launch), Key::new(key)) else {
            return false;
        };
        let Ok(file) = sources.file() else {
            return false;
        };

        options
            .iter()
            .any(|name| config::has_default(file, &key, name).unwrap_or(false))
    }

    fn file_for_settings(&self, user: Option<&str>) -> &'static str {
        let user = self.account(user).and_then(|account| account.user);
        if user.is_some_and(|user| user.uid == geteuid()) {
            config::writable_file_for_cron()
        } else {
            config::SYSTEM_FILE
        }
    }

    fn why_password_is_unreadable(
        &self,
        launch: &Launch<'_>,
        password_file: Option<&str>,
        config_file: Option<&str>,
    ) -> Option<String> {
        let user = self.account(launch.user)?.user?;

        let mut store = self.store.clone();
        if let Some(file) = config_file {
            store.config = Some(PathBuf::from(file));
        }
        let given = match password_file {
            Some(file) => PathBuf::from(file),
            None => Sources::new(&store)
                .with_file_from(&self.files)
                .password_file()?,
        };
        if self.sources(launch)?.overrides_password_files() {
            return None;
        }
        let path = user.dir.join(given.strip_prefix("~").unwrap_or(&given));

        let name = &user.name;
        let shown = path.display();
        match fs::canonicalize(&path) {
            Ok(real) if can_read(&user, &real) => None,
            Ok(_) => Some(format!(
                "user {name} cannot read the password file {shown}; change the file's owner"
            )),
            Err(error) => Some(format!("cannot find the password file {shown}: {error}")),
        }
    }
}

/// Checks only the permission bits, and ignores access control lists.
fn can_read(user: &User, path: &Path) -> bool {
    if user.uid.is_root() {
        return true;
    }

    let name = CString::new(&*user.name).unwrap_or_default();
    let groups = getgrouplist(&name, user.gid).unwrap_or_default();

    let mut directories = path.ancestors().skip(1);
    has_permission(user, &groups, path, READ)
        && directories.all(|directory| has_permission(user, &groups, directory, ENTER))
}

/// Tests `bit` in the part of the file's mode that applies to the user: owner, group or others.
fn has_permission(user: &User, groups: &[Gid], path: &Path, bit: u32) -> bool {
    let Ok(metadata) = fs::metadata(path) else {
        return false;
    };

    let shift = if metadata.uid() == user.uid.as_raw() {
        6
    } else if groups.iter().any(|group| group.as_raw() == metadata.gid()) {
        3
    } else {
        0
    };
    metadata.mode() & (bit << shift) != 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzz::proportion;

    #[test]
    fn a_crontab_and_its_settings_are_checked_in_linear_time() {
        proportion::assert_linear("a crontab with a section for each line", 8, |count| {
            let file = settings_check::tests::file_with_sections(count);
            let mut text = format!("DBLOCK_CONFIG={}\n", file.path().display());
            text.extend((0..count).map(|job| format!("0 * * * * dblock run -k job-{job} job\n")));

            let machine = Machine::new(&StoreArgs::default());
            let table = Table::read(&text, Some(Format::User), &machine).expect("a crontab");
            crontab::find_mistakes(&table, &machine);
            assert!(crontab::advice_on_settings(&table, &machine, BTreeSet::new()).is_empty());
        });
    }
}
