//! A throwaway PostgreSQL with its own data directory, socket and port. It ends with the test
//! process.

mod database;
mod pool;
mod session;

use std::env;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::certificates::Certificate;
use super::cleanup::Shell;
use super::faketime::FalseClock;
use super::further_stores::assert_test_names;
use super::ports::free_port;
use super::process::Process;
use super::server::Rows;
use super::{PASSWORD, wait};
pub(crate) use database::Database;
pub(crate) use pool::{Mode, Pool};
pub(crate) use session::Session;

/// Makes the data directory, as a copy if there is a primary, then obeys commands.
///
/// Each server process has its own process group, so each is killed by its pid.
const SERVE: &str = r#"
temp=$1 bin=$2 program=$3 user=$4 primary=$5
unset $(env | sed -n 's/^\(PG[A-Z_]*\)=.*/\1/p')
export LC_ALL=C
place=$(mktemp -d "$temp/dblock-server-XXXXXX") && cd "$place" || exit 1
if [ -n "$primary" ]; then
    $user "$bin/pg_basebackup" -D data -d "$primary" --no-sync --checkpoint=fast -R
else
    $user "$bin/initdb" -D data -U postgres -A reject -E UTF8 --no-sync --wal-segsize=1
fi </dev/null >>log 2>&1
echo "$place"
# Waits for one of these states of a process, and repeats the signal that leads there: when the
# tests end, the kernel continues what is stopped in the process group that they leave orphaned.
await() {
    while read -r _ _ state _ <"/proc/$2/stat"; do
        case $1 in *"$state"*) break ;; esac
        kill "$3" "$2"
        sleep 0.01
    done
}
# A stopped server neither starts nor reaps children, so their numbers stay theirs.
freeze() {
    await TZ "$server" -STOP
    children=$(grep -l "^PPid:.$server\$" /proc/[0-9]*/status | cut -d/ -f3)
    kill -STOP $children
}
destroy() {
    [ -n "$server" ] && grep -q "^PPid:.$$\$" "/proc/$server/status" || return
    freeze
    kill -KILL $children
    for child in $children; do await Z "$child" -KILL; done
    kill -KILL "$server"
    wait "$server"
    server=
    # Its piece of System V shared memory would stay until the next boot.
    ipcrm -m "$(awk 'NR == 7 { print $2 }' data/postmaster.pid)"
    rm -f data/postmaster.pid .s.PGSQL.*
}
while read -r order; do
    case $order in
        start)
            LD_PRELOAD=$DBLOCK_TEST_ONE_SESSION $user "$program" -D data </dev/null >>log 2>&1 &
            server=$!
            ;;
        kill) destroy ;;
        stop) kill -INT "$server"; wait "$server"; server= ;;
    esac
    echo "$server"
done
destroy
cd / && rm -rf "$place"
"#;

/// The settings of a small server with durable commits and all of its files in its directory.
const SETTINGS: &[&str] = &[
    "listen_addresses=127.0.0.1",
    "shared_buffers=32MB",
    "dynamic_shared_memory_type=mmap",
    "wal_keep_size=64MB",
    "wal_retrieve_retry_interval=200ms",
    "autovacuum=off",
    "jit=off",
    "log_checkpoints=off",
    "log_line_prefix=%m [%p] %q%u@%d ",
    "ssl_cert_file=server.pem",
    "ssl_key_file=server-key.pem",
];

/// The superuser with which the tests inspect the server.
pub(crate) const SUPERUSER: &str = "postgres";

/// Returns the command prefix for a server that refuses to run as root.
///
/// It keeps root's file access, also for access(2), because its program, its directory and a fake
/// clock may all be in directories that only root can enter.
pub(crate) fn not_as_root() -> &'static str {
    if nix::unistd::geteuid().is_root() {
        "setpriv --reuid 65534 --regid 65534 --clear-groups --securebits +no_setuid_fixup \
         --inh-caps -all,+dac_override --ambient-caps -all,+dac_override"
    } else {
        ""
    }
}

/// How a server differs from the usual one.
#[derive(Clone, Copy, Default)]
pub(crate) struct Setup<'a> {
    /// Each as `name=value`.
    pub(crate) settings: &'a [&'a str],
    /// The lines of `pg_hba.conf`, if not everybody logs in with SCRAM.
    pub(crate) hba: Option<&'a str>,
    /// Turns TLS on.
    pub(crate) tls: Option<&'a Certificate>,
}

/// A running server. Its superuser `admin` has the password of the tests.
#[derive(Debug)]
pub(crate) struct Postgres {
    port: u16,
    place: PathBuf,
    shell: Shell,
    /// It serves many tests, none of which stops it.
    is_shared: bool,
}

impl Postgres {
    /// Returns the shared server, and starts it on first use.
    #[track_caller]
    pub(crate) fn shared() -> &'static Self {
        static SHARED: LazyLock<Postgres> = LazyLock::new(|| Postgres::start_shared(&[]));
        assert_test_names("postgres");
        &SHARED
    }

    /// Starts a server for many tests.
    #[track_caller]
    pub(crate) fn start_shared(settings: &[&str]) -> Self {
        let room = ["max_connections=500", "shared_buffers=128MB"];
        Self {
            is_shared: true,
            ..Self::start_with(&[&room, settings].concat())
        }
    }

    /// Starts a private server.
    #[track_caller]
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a private server with settings, such as `max_connections=20`.
    #[track_caller]
    pub(crate) fn start_with(settings: &[&str]) -> Self {
        Self::start_as(Setup {
            settings,
            ..Setup::default()
        })
    }

    /// Starts a private server as described.
    #[track_caller]
    pub(crate) fn start_as(setup: Setup<'_>) -> Self {
        Self::start_program(&Self::program("postgres"), setup)
    }

    /// Starts a private server whose clock the test sets, in a time zone.
    #[track_caller]
    pub(crate) fn start_under(clock: &FalseClock, zone: &str) -> Self {
        let setup = Setup {
            settings: &[&format!("timezone={zone}")],
            ..Setup::default()
        };
        Self::start_program(&clock.wrap(&Self::program("postgres"), zone), setup)
    }

    #[track_caller]
    fn start_program(program: &Path, setup: Setup<'_>) -> Self {
        let mut server = Self::prepare(program, "");
        server.configure(SETTINGS);
        let scram = "local all all scram-sha-256\nhost all all 127.0.0.1/32 scram-sha-256";
        server.write_hba(setup.hba.unwrap_or(scram));
        if let Some(certificate) = setup.tls {
            server.write_certificate(certificate);
        }
        server.configure(setup.settings);
        server.start_first();
        server.query(&format!(
            "CREATE ROLE admin SUPERUSER LOGIN PASSWORD '{PASSWORD}'"
        ));
        server
    }

    /// Starts a standby of this server, named `standby`.
    #[track_caller]
    pub(crate) fn standby(&self) -> Self {
        let (place, port) = (self.place.display(), self.port);
        let primary =
            format!("host='{place}' port={port} user={SUPERUSER} application_name=standby");
        let mut standby = Self::prepare(&Self::program("postgres"), &primary);
        standby.start_first();
        self.wait_until("EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')");
        standby
    }

    #[track_caller]
    fn prepare(program: &Path, primary: &str) -> Self {
        let temp = env::var_os("DBLOCK_TEST_DATA").map_or_else(env::temp_dir, PathBuf::from);
        let bin = Self::program("");
        let [temp, bin, program] =
            [&*temp, &*bin, program].map(|path| path.to_str().expect("the path is UTF-8"));
        let shell = Shell::start(SERVE, &[temp, bin, program, not_as_root(), primary]);
        Self {
            port: 0,
            place: shell.answer().into(),
            shell,
            is_shared: false,
        }
    }

    /// Adds settings. If a name is repeated, the last value wins.
    #[track_caller]
    fn configure(&self, settings: &[&str]) {
        let path = self.place.join("data/postgresql.conf");
        let mut text = fs::read_to_string(&path)
            .unwrap_or_else(|error| panic!("no data directory ({error}): {}", self.log()));
        for setting in settings {
            let (name, value) = setting.split_once('=').expect("name=value");
            text.push_str(&format!("{name}='{}'\n", value.trim_matches('\'')));
        }
        fs::write(path, text).expect("the settings can be written");
    }

    fn write_hba(&self, lines: &str) {
        let text = format!("local all,replication {SUPERUSER} trust\n{lines}\n");
        fs::write(self.place.join("data/pg_hba.conf"), text).expect("the rules can be written");
    }

    fn write_certificate(&self, certificate: &Certificate) {
        let data = self.place.join("data");
        certificate.write(&data, "server");
        let private = fs::Permissions::from_mode(0o600);
        fs::set_permissions(data.join("server-key.pem"), private).expect("the mode can be set");
        self.configure(&["ssl=on"]);
    }

    #[track_caller]
    fn start_first(&mut self) {
        let socket = format!("unix_socket_directories={}", self.place.display());
        // Another program may take the free port before the server gets to it.
        let started = (0..3).any(|_| {
            self.port = free_port();
            self.configure(&[&socket, &format!("port={}", self.port)]);
            self.try_start()
        });
        assert!(started, "PostgreSQL does not start: {}", self.log());
    }

    #[track_caller]
    fn try_start(&self) -> bool {
        let process = Process::of(self.shell.ask("start").parse().expect("a pid"));
        wait::within(3 * wait::LIMIT, "PostgreSQL to start", || {
            if !process.is_some_and(Process::is_alive) {
                return Ok(false);
            }
            // As pg_ctl does. A login that comes too early would be an error in the log.
            let state = fs::read_to_string(self.place.join("data/postmaster.pid"));
            let state = state.unwrap_or_default();
            let is_up = matches!(
                state.lines().nth(7).map(str::trim),
                Some("ready" | "standby")
            );
            wait::check(is_up, self.log()).map(|()| true)
        })
    }

    /// Returns the path of one of PostgreSQL's programs, such as `psql`.
    #[track_caller]
    pub(crate) fn program(name: &str) -> PathBuf {
        assert_test_names("postgres");

        let root = env::var_os("DBLOCK_TEST_POSTGRES");
        let root = root.expect("DBLOCK_TEST_POSTGRES is not set; use tests/run");
        Path::new(&root).join("bin").join(name)
    }

    /// Returns the port on 127.0.0.1.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the address and the port, as written in a URL.
    pub(crate) fn host(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the folder with the socket and the directory `data`.
    pub(crate) fn place(&self) -> &Path {
        &self.place
    }

    /// Returns what the server has logged.
    pub(crate) fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.place.join("log")).unwrap_or_default()).into_owned()
    }

    /// Returns the major version.
    pub(crate) fn version(&self) -> u32 {
        let text = fs::read_to_string(self.place.join("data/PG_VERSION"));
        text.expect("a version").trim().parse().expect("a number")
    }

    fn log_in(&self, user: &str, database: &str) -> Result<Session, String> {
        let socket = self.place().join(format!(".s.PGSQL.{}", self.port));
        let mut parameters = vec![("user", user), ("database", database)];
        if user == SUPERUSER {
            // A fault that a test injects for dblock must not block the test itself.
            parameters.extend([
                ("synchronous_commit", "local"),
                ("default_transaction_read_only", "off"),
                ("default_transaction_isolation", "read committed"),
                ("statement_timeout", "0"),
                ("lock_timeout", "0"),
            ]);
            if self.version() >= 14 {
                parameters.push(("idle_session_timeout", "0"));
            }
        }
        Session::open(&socket, &parameters)
    }

    /// Connects to the database `postgres` as the superuser.
    #[track_caller]
    pub(crate) fn connect(&self) -> Session {
        self.connect_to("postgres")
    }

    /// Connects to a database as the superuser.
    #[track_caller]
    pub(crate) fn connect_to(&self, database: &str) -> Session {
        self.log_in(SUPERUSER, database)
            .expect("the superuser can connect")
    }

    /// Executes statements as the superuser.
    #[track_caller]
    pub(crate) fn query(&self, sql: &str) -> Rows {
        self.connect().query(sql)
    }

    /// The same, but the statements or the login may fail.
    pub(crate) fn try_query(&self, sql: &str) -> Result<Rows, String> {
        self.log_in(SUPERUSER, "postgres")?.try_query(sql)
    }

    #[track_caller]
    fn wait_until(&self, condition: &str) {
        wait::until(condition, || {
            let holds = self.try_query(&format!("SELECT {condition}"))? == [["t"]];
            wait::check(holds, self.log())
        });
    }

    #[track_caller]
    fn reload(&self) {
        let before = &self.query("SELECT pg_conf_load_time(), pg_reload_conf()")[0][0];
        self.wait_until(&format!("pg_conf_load_time() <> '{before}'"));
    }

    /// Changes a setting of the running server.
    #[track_caller]
    pub(crate) fn set(&self, name: &str, value: &str) {
        self.query(&format!("ALTER SYSTEM SET {name} = '{value}'"));
        self.reload();
    }

    /// Replaces the lines of `pg_hba.conf`.
    #[track_caller]
    pub(crate) fn set_hba(&self, lines: &str) {
        self.write_hba(lines);
        self.reload();
    }

    /// Turns TLS on, with this certificate.
    #[track_caller]
    pub(crate) fn set_certificate(&self, certificate: &Certificate) {
        self.write_certificate(certificate);
        self.reload();
    }

    /// Waits until a standby shows all that this server has committed.
    #[track_caller]
    pub(crate) fn wait_for(&self, standby: &Self) {
        let end = &self.query("SELECT pg_current_wal_flush_lsn()")[0][0];
        standby.wait_until(&format!("pg_last_wal_replay_lsn() >= '{end}'"));
    }

    /// Promotes this standby.
    #[track_caller]
    pub(crate) fn promote(&self) {
        assert_eq!(self.query("SELECT pg_promote()"), [["t"]], "{}", self.log());
    }

    /// Kills all processes of the server.
    #[track_caller]
    pub(crate) fn kill(&self) {
        self.shell.ask("kill");
    }

    /// Shuts the server down cleanly, which notifies its clients.
    #[track_caller]
    pub(crate) fn stop(&self) {
        self.shell.ask("stop");
    }

    /// Starts the server again, on the same data and the same port.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        assert!(
            self.try_start(),
            "PostgreSQL does not start: {}",
            self.log()
        );
    }
}
