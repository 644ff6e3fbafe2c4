//! A throwaway MariaDB or MySQL with its own data directory, socket and port. It ends with the test
//! process.

use std::env;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use mysql::prelude::Queryable as _;
use mysql::{Conn, OptsBuilder, Value};

use super::cleanup::Shell;
use super::cluster::{Cluster, Kind, TIMEOUT};
use super::faketime::FalseClock;
use super::ports::free_port;
use super::process::Process;
use super::{PASSWORD, wait};

/// Creates the data directory, starts the server, and then obeys `start` and `kill`. The arguments
/// after the sixth are server flags; if two conflict, the last wins.
///
/// The server is durable, as dblock requires, and otherwise as small as possible: with a buffer
/// pool of 16 MB and four purge threads, MariaDB 10.11 sometimes stalls for seconds. MySQL comes
/// with the whole system that it was built for, and is started by that system's loader.
const SERVE: &str = r#"
temp=$1 port=$2 install=$3 program=$4 user=$5 within=$6
shift 6
# The programs of a Galera cluster with which a server gets what it lacks.
[ -z "$DBLOCK_TEST_GALERA" ] || PATH=$DBLOCK_TEST_GALERA/usr/bin:/usr/sbin:$PATH
data=$(mktemp -d "$temp/dblock-server-XXXXXX") || exit 1
echo "$data"
if [ "$install" = mysql ]; then
    own="--loose-mysqlx=OFF --loose-innodb-redo-log-capacity=16M"
    serve() {
        # A build from conda-forge finds its libraries by itself.
        [ ! -d "$program/conda-meta" ] || exec $within "$program/bin/mysqld" --no-defaults $user "$@"
        exec $within "$program/lib64/ld-linux-x86-64.so.2" \
            --library-path "$program/usr/lib/x86_64-linux-gnu:$program/usr/lib/mysql/private" \
            "$program/usr/sbin/mysqld" --no-defaults $user --basedir="$program/usr" \
            --lc-messages-dir="$program/usr/share/mysql" \
            --plugin-dir="$program/usr/lib/mysql/plugin" --secure-file-priv= "$@"
    }
    prepare() (serve --datadir="$data/data" --initialize-insecure)
else
    own="--innodb-log-file-size=8M --key-buffer-size=1M --aria-pagecache-buffer-size=1M"
    serve() { exec $within "$program" --no-defaults $user "$@"; }
    # A copy costs a twentieth of an installation. The rename lets nobody copy half a template.
    prepare() {
        template=${DBLOCK_TEST_TEMPLATES:-$data}/mariadb
        if [ ! -d "$template" ]; then
            "$install" --no-defaults $user --datadir="$data/new" --tmpdir="$data" \
                --auth-root-authentication-method=normal --skip-test-db --innodb-log-file-size=8M &&
                new=$(mktemp -d "$template-XXXXXX") && mv "$data/new" "$new/data" || return
            mv -T "$new" "$template" || rm -r "$new"
        fi
        cp -a "$template/data" "$data/data"
    }
fi
run() {
    serve --datadir="$data/data" --tmpdir="$data" \
        --socket="$data/socket" --pid-file="$data/pid" --port="$port" \
        --bind-address=127.0.0.1 --skip-name-resolve --skip-log-bin --max-connections=500 \
        --innodb-flush-log-at-trx-commit=1 --innodb-buffer-pool-size=64M \
        --performance-schema=OFF $own "$@" </dev/null >>"$data/log" 2>&1 &
    server=$!
    echo "$server"
}
# Once it has ended, another process may get its number.
stop() {
    if [ -n "$server" ]; then
        kill -KILL "$server"
        wait "$server"
        server=
    fi
}
if prepare </dev/null >>"$data/log" 2>&1
then
    run "$@"
else
    echo failed
fi
# A cluster is founded once. A group refuses a member that was written to before it joined.
again() {
    for flag; do
        shift
        [ "$flag" = --wsrep-new-cluster ] || set -- "$@" "$flag"
        [ "$flag" != --plugin-load-add=group_replication.so ] || set -- "$@" --super-read-only=ON
    done
    run "$@"
}
while read -r order; do
    case $order in
        kill) stop; echo killed ;;
        start) again "$@" ;;
    esac
done
stop
rm -rf "$data"
"#;

/// The variable that says where `tests/matrix` has put a system with MySQL.
const MYSQL_ROOT: &str = "DBLOCK_TEST_MYSQL";

/// The variable that selects a server other than MariaDB.
const KIND: &str = "DBLOCK_TEST_SERVER";

/// How long the administrator waits for an answer.
const LONGEST: Duration = Duration::from_secs(60);

/// The rows of an answer, each value as text.
pub(crate) type Rows = Vec<Vec<String>>;

/// A running server.
#[derive(Debug)]
pub(crate) struct Server {
    address: String,
    port: u16,
    place: PathBuf,
    shell: Shell,
}

/// A server's vendor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Make {
    Mariadb,
    Mysql,
}

/// Which server runs, and where.
#[derive(Debug)]
struct Program {
    install: PathBuf,
    /// The program, or for MySQL the folder that it was built for.
    serve: PathBuf,
    /// The network namespace, if it is not that of the tests.
    namespace: Option<String>,
}

impl Program {
    fn mariadb(serve: PathBuf) -> Result<Self, String> {
        Ok(Self {
            install: installer()?,
            serve,
            namespace: None,
        })
    }
}

static ALONE: LazyLock<Result<Server, String>> = LazyLock::new(|| Server::try_start(&[]));

/// Returns whether the tests run on a replication group of MySQL.
pub(crate) fn is_group() -> bool {
    kind().is_some_and(|kind| kind == "group")
}

/// Returns the kind of server under test, unless it is MariaDB.
fn kind() -> Option<String> {
    env::var(KIND).ok()
}

impl Server {
    /// Returns the shared server, and starts it on first use.
    #[track_caller]
    pub(crate) fn shared() -> &'static Self {
        Self::shared_cluster().map_or_else(Self::alone, Cluster::writer)
    }

    /// Returns a shared server that is not in a cluster, for tests of what is local to one server,
    /// such as queues and lock waits.
    #[track_caller]
    pub(crate) fn alone() -> &'static Self {
        ALONE.as_ref().unwrap_or_else(|problem| panic!("{problem}"))
    }

    /// Returns the cluster that replaces the shared server, if the tests run on one. A private
    /// server is never a cluster.
    #[track_caller]
    pub(crate) fn shared_cluster() -> Option<&'static Cluster> {
        static GALERA: LazyLock<Cluster> = LazyLock::new(|| Cluster::start(Kind::Galera));
        static GROUP: LazyLock<Cluster> = LazyLock::new(|| Cluster::start(Kind::SinglePrimary));
        match kind()?.as_str() {
            "galera" => Some(&GALERA),
            "group" => Some(&GROUP),
            _ => None,
        }
    }

    /// Starts a private server, for a test that kills it.
    #[track_caller]
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a private server with flags such as `--read-only`, which it keeps across restarts.
    #[track_caller]
    pub(crate) fn start_with(flags: &[&str]) -> Self {
        Self::try_start(flags).unwrap_or_else(|problem| panic!("{problem}"))
    }

    /// Starts a private server that has to come back from a kill within a lease. With TLS, MariaDB 11.8
    /// makes a key at each start, which can take 20 s on a busy machine. Its clients insist on TLS, so
    /// the other servers keep it.
    #[track_caller]
    pub(crate) fn start_for_quick_restarts() -> Self {
        match kind().as_deref() {
            Some("mysql" | "group") => Self::start(),
            _ => Self::start_with(&["--skip-ssl"]),
        }
    }

    /// Starts a private MySQL, with flags.
    #[track_caller]
    pub(crate) fn start_mysql(flags: &[&str]) -> Self {
        Self::start_in(None, Make::Mysql, flags)
    }

    /// Starts a private server in a network namespace, with flags.
    #[track_caller]
    pub(crate) fn start_in(namespace: Option<&str>, make: Make, flags: &[&str]) -> Self {
        Self::try_start_make(make, namespace, flags).unwrap_or_else(|problem| panic!("{problem}"))
    }

    /// Starts a private server whose clock the test sets, in a time zone.
    #[track_caller]
    pub(crate) fn start_under(clock: &FalseClock, zone: &str) -> Self {
        Self::start_under_with(clock, zone, &[])
    }

    /// Like [`Self::start_under`], with further flags.
    #[track_caller]
    pub(crate) fn start_under_with(clock: &FalseClock, zone: &str, flags: &[&str]) -> Self {
        let mariadbd = mariadbd().map(|program| clock.wrap(&program, zone));
        mariadbd
            .and_then(|mariadbd| Self::try_start_program(&Program::mariadb(mariadbd)?, flags))
            .unwrap_or_else(|problem| panic!("{problem}"))
    }

    /// Starts a private MariaDB that sees one directory in place of another.
    #[track_caller]
    pub(crate) fn start_with_mount((folder, target): (&Path, &str), flags: &[&str]) -> Self {
        let start = |server: PathBuf| {
            let (from, server) = (text(folder), text(&server));
            let inside = format!("mount --bind {from} {target} && exec {server} \"$@\"");
            let script = format!("#!/bin/sh\nexec unshare --mount sh -c '{inside}' sh \"$@\"\n");
            let wrapper = folder.join("mariadbd");
            fs::write(&wrapper, script).expect("the program can be written");
            fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).expect("a mode");
            Self::try_start_program(&Program::mariadb(wrapper)?, flags)
        };
        let started = mariadbd().and_then(start);
        started.unwrap_or_else(|problem| panic!("{problem}"))
    }

    fn try_start(flags: &[&str]) -> Result<Self, String> {
        let make = match kind().as_deref() {
            Some("mysql" | "group") => Make::Mysql,
            Some("galera") | None => Make::Mariadb,
            Some(other) => return Err(format!("{KIND}: unknown: {other}")),
        };
        Self::try_start_make(make, None, flags)
    }

    fn try_start_make(make: Make, namespace: Option<&str>, flags: &[&str]) -> Result<Self, String> {
        let program = match make {
            Make::Mariadb => Program::mariadb(mariadbd()?)?,
            Make::Mysql => Program {
                install: MYSQL.into(),
                serve: mysql_root()?,
                namespace: None,
            },
        };
        let namespace = namespace.map(str::to_owned);
        Self::try_start_program(
            &Program {
                namespace,
                ..program
            },
            flags,
        )
    }

    fn try_start_program(program: &Program, flags: &[&str]) -> Result<Self, String> {
        let mut problem = String::new();
        // The free port may be taken by another program before the server
        // gets to it.
        for _ in 0..3 {
            match Self::try_start_once(program, flags) {
                Ok(server) => return Ok(server),
                Err(text) => problem = text,
            }
        }
        Err(problem)
    }

    fn try_start_once(program: &Program, flags: &[&str]) -> Result<Self, String> {
        let port = match value(flags, "--port=") {
            Some(port) => port.parse().expect("--port is a number"),
            None => free_port(),
        };
        let addresses = value(flags, "--bind-address=").unwrap_or("127.0.0.1");
        let address = addresses.split(',').next().unwrap_or(addresses);
        let user = if nix::unistd::geteuid().is_root() {
            "--user=root"
        } else {
            ""
        };
        // `tests/run` names a location that is faster than a disk.
        let data = env::var_os("DBLOCK_TEST_DATA");
        let temp = data.map_or_else(env::temp_dir, PathBuf::from);
        let number = port.to_string();
        let within = program.namespace.as_ref();
        let within = within.map_or_else(String::new, |name| format!("ip netns exec {name}"));
        let (install, serve) = (text(&program.install), text(&program.serve));
        let own = [text(&temp), &number, install, serve, user, &within];
        let shell = Shell::start(SERVE, &[&own, flags].concat());
        let place = PathBuf::from(shell.answer());
        let pid = shell.answer();
        let server = Self {
            address: address.to_owned(),
            port,
            place,
            shell,
        };
        server.wait_until_ready(&pid)?;
        // This fails on a cluster node that is not ready yet, and on a ready one the others may
        // already have done it.
        let account = format!("CREATE USER IF NOT EXISTS admin@'%' IDENTIFIED BY '{PASSWORD}'");
        wait::until("the server to be written to", || {
            let made = server.try_query(&account);
            made.map(drop).map_err(|error| error.to_string())
        });
        server.execute("GRANT ALL ON *.* TO admin@'%'");
        Ok(server)
    }

    fn wait_until_ready(&self, pid: &str) -> Result<(), String> {
        // A cluster node first catches up with the others.
        wait::within(TIMEOUT, "the server to start", || match self.connect() {
            Ok(_) => Ok(Ok(())),
            Err(error) if Path::new("/proc").join(pid).exists() => Err(error.to_string()),
            Err(_) => {
                let log = fs::read_to_string(self.place.join("log"));
                Ok(Err(format!("the server does not start: {log:?}")))
            }
        })
    }

    /// Returns the address that the server listens on, as written in a URL.
    pub(crate) fn address(&self) -> String {
        if self.address.contains(':') {
            format!("[{}]", self.address)
        } else {
            self.address.clone()
        }
    }

    /// Returns the address and the port, as written in a URL.
    pub(crate) fn host(&self) -> String {
        format!("{}:{}", self.address(), self.port)
    }

    /// Returns the TCP port on this address.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the path of the server's Unix socket.
    pub(crate) fn socket(&self) -> PathBuf {
        self.place.join("socket")
    }

    /// Returns the last errors in the server's log.
    pub(crate) fn last_errors(&self) -> String {
        let log = fs::read_to_string(self.place.join("log")).unwrap_or_default();
        let errors = Vec::from_iter(log.lines().filter(|line| line.contains("[ERROR]")));
        errors[errors.len().saturating_sub(8)..].join("\n")
    }

    /// Returns the folder with the server's data.
    pub(crate) fn data(&self) -> PathBuf {
        self.place.join("data")
    }

    /// Returns the server's process.
    pub(crate) fn process(&self) -> Process {
        let pid = fs::read_to_string(self.place.join("pid")).expect("the server runs");
        Process::printed(pid.trim())
    }

    /// Kills the server as a power failure would.
    pub(crate) fn kill(&self) {
        let answer = self.shell.ask("kill");
        assert_eq!(answer, "killed");
    }

    /// Starts the killed server again, on the same data and the same port.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        let pid = self.shell.ask("start");
        self.wait_until_ready(&pid)
            .unwrap_or_else(|problem| panic!("{problem}"));
    }

    /// Connects as the administrator through the socket, which bypasses the proxies and limits of
    /// tests.
    pub(crate) fn connect(&self) -> mysql::Result<Conn> {
        Conn::new(
            OptsBuilder::new()
                .socket(self.socket().to_str())
                .user(Some("root"))
                // On a cluster node, reads must see what others have committed.
                .init(vec!["SET autocommit=1 /*M!100100 , wsrep_sync_wait=7 */"])
                .prefer_socket(false)
                // A member that has lost its group blocks writers.
                .read_timeout(Some(LONGEST)),
        )
    }

    /// Executes one statement as the administrator.
    #[track_caller]
    pub(crate) fn execute(&self, sql: &str) {
        self.try_query(sql)
            .unwrap_or_else(|error| panic!("{sql}: {error}"));
    }

    /// Executes one statement on a server that may be dead.
    pub(crate) fn try_query(&self, sql: &str) -> mysql::Result<Rows> {
        query_on(&mut self.connect()?, sql)
    }

    /// Returns a number from the server's status.
    pub(crate) fn status(&self, name: &str) -> Result<u64, String> {
        let rows = self.try_query(&format!("SHOW GLOBAL STATUS LIKE '{name}'"));
        let rows = rows.map_err(|error| error.to_string())?;
        rows[0][1].parse().map_err(|_| format!("{rows:?}"))
    }
}

/// The condition for a session in `information_schema.processlist` that has been in the same
/// statement, or idle, for so long that it must be blocked. MySQL counts whole seconds. InnoDB's
/// table of lock waits is not refreshed if it is read more often than every 0.1 s.
pub(crate) const SLOW: &str = "(time>=1 /*M!100100 OR time_ms>100 */)";

/// Returns whether the server knows the variable and the value that a statement sets.
pub(crate) fn knows(server: &Server, set: &str) -> bool {
    match server.try_query(set) {
        // ER_UNKNOWN_SYSTEM_VARIABLE, ER_WRONG_VALUE_FOR_VAR
        Err(mysql::Error::MySqlError(error)) => !matches!(error.code, 1193 | 1231),
        _ => true,
    }
}

/// Executes one statement and returns the rows as text, `NULL` for null.
pub(crate) fn query_on(connection: &mut Conn, sql: &str) -> mysql::Result<Rows> {
    // MySQL's information_schema.processlist cannot be read while any session sends a four-byte
    // character.
    let answer = wait::until("an answer", || match connection.query(sql) {
        Err(mysql::Error::MySqlError(error)) if error.code == 3854 => Err(error.to_string()),
        answer => Ok(answer),
    });
    let rows: Vec<mysql::Row> = answer?;
    let texts = |row: mysql::Row| row.unwrap().into_iter().map(show).collect();
    Ok(rows.into_iter().map(texts).collect())
}

fn show(value: Value) -> String {
    match value {
        Value::NULL => "NULL".to_owned(),
        Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        other => other.as_sql(true),
    }
}

/// Returns the value of a flag, if it is given.
fn value<'a>(flags: &[&'a str], name: &str) -> Option<&'a str> {
    flags.iter().find_map(|flag| flag.strip_prefix(name))
}

fn text(path: &Path) -> &str {
    path.to_str().expect("the path is UTF-8")
}

/// Returns the folder with a system that has MySQL.
pub(crate) fn mysql_root() -> Result<PathBuf, String> {
    let root = env::var_os(MYSQL_ROOT);
    root.map(PathBuf::from)
        .ok_or_else(|| format!("{MYSQL_ROOT} is not set; use tests/matrix"))
}

/// Replaces the installer for MySQL, which initialises itself.
const MYSQL: &str = "mysql";

fn installer() -> Result<PathBuf, String> {
    program(&["mariadb-install-db", "mysql_install_db"])
}

fn mariadbd() -> Result<PathBuf, String> {
    program(&["mariadbd", "mysqld"])
}

/// Finds the first installed program, also in directories that are only in root's PATH.
fn program(names: &[&str]) -> Result<PathBuf, String> {
    let path = env::var_os("PATH").unwrap_or_default();
    let places = env::split_paths(&path).chain(["/usr/sbin".into(), "/usr/bin".into()]);
    places
        .flat_map(|place| names.iter().map(move |name| place.join(name)))
        .find(|candidate| candidate.is_file())
        .ok_or_else(|| {
            format!(
                "{} is not installed; tests/run installs what the tests need",
                names[0]
            )
        })
}

/// Returns the flag with which MariaDB finds the plugins that `tests/run` has fetched.
pub(crate) fn mariadb_plugin_flag() -> String {
    let plugins = env::var("DBLOCK_TEST_PLUGINS");
    let plugins = plugins.expect("tests/run says where the server's plugins are");
    format!("--plugin-dir={plugins}")
}
