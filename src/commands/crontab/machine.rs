//! What cron would find on this machine.

use std::ffi::CString;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{User, geteuid, getgrouplist};

use crate::cli::{CrontabFormat as Format, StoreArgs};
use crate::config::Sources;
use crate::crontab::{self, Host, Note, Table};
use crate::job::child;

const READ: u32 = 0o4;
const ENTER: u32 = 0o1;

pub(in crate::commands) struct Machine {
    store: StoreArgs,
}

impl Machine {
    pub(in crate::commands) fn new(store: &StoreArgs) -> Self {
        Self {
            store: store.clone(),
        }
    }

    /// Checks the caller's crontab, if there is one with dblock in it.
    pub(in crate::commands) fn check_own_crontab(&self) -> Vec<Note> {
        let text = child::output_of("crontab", &["-l"]).unwrap_or_default();
        let format = if has_busybox() {
            Format::Busybox
        } else {
            Format::User
        };
        match Table::read(&text, Some(format), self) {
            _ if !text.contains("dblock") => Vec::new(),
            Ok(table) => crontab::check(&table, self),
            Err(problem) => vec![problem],
        }
    }
}

/// Returns whether the machine's cron is that of BusyBox.
pub(super) fn has_busybox() -> bool {
    fs::canonicalize("/usr/sbin/crond").is_ok_and(|path| path.ends_with("busybox"))
}

impl Host for Machine {
    fn has_user(&self, name: &str) -> bool {
        matches!(User::from_name(name), Ok(Some(_)))
    }

    fn finds(&self, program: &str, path: &str) -> bool {
        let is_program = |file: PathBuf| {
            fs::metadata(file).is_ok_and(|facts| facts.is_file() && facts.mode() & 0o111 != 0)
        };
        if program.contains('/') {
            // A relative path begins in the home of the line's user.
            return !program.starts_with('/') || is_program(program.into());
        }
        let mut directories = path.split(':').filter(|it| it.starts_with('/'));
        directories.any(|directory| is_program(Path::new(directory).join(program)))
    }

    fn password_fault(
        &self,
        user: Option<&str>,
        [file, config]: [Option<&str>; 2],
    ) -> Option<String> {
        let user = user
            .map_or_else(|| User::from_uid(geteuid()), User::from_name)
            .ok()??;
        let mut store = self.store.clone();
        store.config = config.map(PathBuf::from).or(store.config);
        let path = file
            .map(PathBuf::from)
            .or_else(|| Sources::new(&store).password_file())?;
        let path = user.dir.join(path.strip_prefix("~").unwrap_or(&path));
        let (name, shown) = (&user.name, path.display());
        match fs::canonicalize(&path) {
            Ok(real) if can_read(&user, &real) => None,
            Ok(_) => Some(format!(
                "{name} cannot read the password file {shown}; change its owner"
            )),
            Err(error) => Some(format!("cannot find the password file {shown}: {error}")),
        }
    }
}

/// Judges by the modes alone, without access control lists.
fn can_read(user: &User, path: &Path) -> bool {
    let name = CString::new(&*user.name).unwrap_or_default();
    let groups = getgrouplist(&name, user.gid).unwrap_or_default();
    let allows = |path: &Path, bit: u32| {
        fs::metadata(path).is_ok_and(|facts| {
            let shift = if facts.uid() == user.uid.as_raw() {
                6
            } else if groups.iter().any(|group| group.as_raw() == facts.gid()) {
                3
            } else {
                0
            };
            facts.mode() & (bit << shift) != 0
        })
    };
    user.uid.is_root() || allows(path, READ) && path.ancestors().skip(1).all(|it| allows(it, ENTER))
}
