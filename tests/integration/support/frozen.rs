//! A frozen file system. A process that writes to it is stuck in the kernel, and survives SIGKILL
//! until the thaw. Any sync(2) on the machine blocks meanwhile, so these tests are kept short.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use nix::unistd::geteuid;

use super::cleanup::Shell;
use super::process::Process;
use super::wait;

/// Creates a small file system in a file, mounts and freezes it, and thaws it on command or when
/// stdin closes.
const SERVE: &str = r#"
PATH=$PATH:/usr/sbin:/sbin
place=$(mktemp -d "$1/dblock-frozen-XXXXXX") || exit 1
echo "$place"
exec 2>"$place/log"
mkdir "$place/mounted"
truncate -s 2M "$place/image" && mkfs.ext4 -q -F "$place/image" >&2 &&
    mount -o loop "$place/image" "$place/mounted" && fsfreeze -f "$place/mounted" &&
    echo frozen || echo failed
while read -r order; do
    fsfreeze -u "$place/mounted"
    echo thawed
done
fsfreeze -u "$place/mounted"
# Who was stuck in it needs a moment to die.
for attempt in 1 2 3 4 5 6 7 8 9 10; do
    mountpoint -q "$place/mounted" || break
    umount "$place/mounted" || sleep 0.2
done
mountpoint -q "$place/mounted" && umount -l "$place/mounted"
rm -rf "$place"
"#;

/// A frozen file system. However the test ends, it is thawed and removed.
#[derive(Debug)]
pub(crate) struct Frozen {
    shell: Shell,
    place: PathBuf,
}

impl Frozen {
    /// Freezes a new file system, if this machine allows it.
    pub(crate) fn new() -> Result<Self, String> {
        if !geteuid().is_root() {
            return Err("only root can freeze a file system".to_owned());
        }
        let temporary = env::temp_dir();
        let shell = Shell::start(SERVE, &[temporary.to_str().expect("the path is UTF-8")]);
        let place = PathBuf::from(shell.answer());
        if shell.answer() == "frozen" {
            return Ok(Self { shell, place });
        }
        let log = fs::read_to_string(place.join("log"));
        Err(format!("no file system can be frozen here: {log:?}"))
    }

    /// Returns a file whose writers get stuck.
    pub(crate) fn file(&self) -> PathBuf {
        self.place.join("mounted/file")
    }

    /// Releases all stuck processes.
    #[track_caller]
    pub(crate) fn thaw(&self) {
        assert_eq!(self.shell.ask("thaw"), "thawed");
    }
}

/// Waits until the process is stuck in the kernel.
#[track_caller]
pub(crate) fn wait_until_stuck(process: Process) {
    let path = Path::new("/proc").join(process.pid().to_string());
    wait::until("the process to be stuck", || {
        // It is also briefly in this state whenever it waits for a disk.
        let wait = fs::read_to_string(path.join("wchan")).unwrap_or_default();
        let stat = fs::read_to_string(path.join("stat")).unwrap_or_default();
        wait::check(
            stat.contains(") D ") && wait.contains("rwsem"),
            format!("{stat} in {wait}"),
        )
    });
}
