//! A throwaway server of any kind, with its own data directory. It ends with the test process.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use super::cleanup::Shell;

/// Makes the data directory, starts a command there, then obeys `start`, `kill`, `freeze`
/// and `thaw`. The program comes from the folder `root`, into which Debian's packages were
/// unpacked, or from the system.
const SERVE: &str = r#"
temp=$1 root=$2
shift 2
export root
data=$(mktemp -d "$temp/dblock-server-XXXXXX") || exit 1
echo "$data"
cd "$data" || exit 1
PATH=$PATH:/usr/sbin
if [ -n "$root" ]; then
    PATH=$root/usr/bin:$root/usr/sbin:$PATH
    for libraries in "$root"/usr/lib/*-linux-gnu; do export LD_LIBRARY_PATH="$libraries"; done
fi
run() {
    "$@" </dev/null >>log 2>&1 &
    server=$!
}
# Once it has ended, another process may get its number.
stop() {
    if [ -n "$server" ]; then
        kill -KILL "$server"
        wait "$server"
        server=
    fi
}
run "$@"
while read -r order; do
    case $order in
        kill) stop ;;
        start) run "$@" ;;
        freeze)
            kill -STOP "$server"
            # Some of its threads work on for a moment.
            while [ -n "$(grep -L 'T (stopped)' /proc/"$server"/task/*/status)" ]; do
                sleep 0.01
            done
            ;;
        thaw) kill -CONT "$server" ;;
    esac
    echo done
done
stop
cd / && rm -rf "$data"
"#;

/// A running server.
#[derive(Debug)]
pub(crate) struct Daemon {
    place: PathBuf,
    shell: Shell,
}

impl Daemon {
    /// Starts a command in a new directory. The variable `root` may say where `tests/run`
    /// has unpacked its program.
    #[track_caller]
    pub(crate) fn start(root: &str, command: &[&str]) -> Self {
        let data = env::var_os("DBLOCK_TEST_DATA");
        let temp = data.map_or_else(env::temp_dir, PathBuf::from);
        let temp = temp.to_str().expect("the path is UTF-8");
        let root = env::var(root).unwrap_or_default();
        let shell = Shell::start(SERVE, &[&[temp, &root], command].concat());
        let place = PathBuf::from(shell.answer());
        Self { place, shell }
    }

    /// Returns the data directory.
    pub(crate) fn place(&self) -> &Path {
        &self.place
    }

    /// Returns what the server has printed.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.place.join("log")).unwrap_or_default()
    }

    /// Kills the server.
    #[track_caller]
    pub(crate) fn kill(&self) {
        self.shell.ask("kill");
    }

    /// Starts the killed server again, on the same data.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        self.shell.ask("start");
    }

    /// Stops the server without closing a connection.
    #[track_caller]
    pub(crate) fn freeze(&self) {
        self.shell.ask("freeze");
    }

    /// Continues the server.
    #[track_caller]
    pub(crate) fn thaw(&self) {
        self.shell.ask("thaw");
    }
}
