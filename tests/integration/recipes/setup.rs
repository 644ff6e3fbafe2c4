//! The commands of docs/setup.md work as pasted, on a server that has only its administrator.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use nix::sys::signal::Signal;

use super::screen::session;
use super::{Host, inline_code, recipe_in};
use crate::support::dblock::Dblock;
use crate::support::postgres::{Postgres, SUPERUSER};
use crate::support::server::{Server, mariadb_plugin_flag};
use crate::support::wait;

const PAGE: &str = include_str!("../../../docs/setup.md");

/// Hosts whose /etc are folders of the test.
struct Site {
    host: Host,
    /// What to write in place of the page's names, in this order.
    names: Vec<(&'static str, String)>,
}

impl Site {
    fn new(names: Vec<(&'static str, String)>) -> Self {
        let host = Host::new(&[]);
        // These log their arguments, which any user could see with ps. Root's tar ignores the umask,
        // but the tests may not be running as root.
        host.program("sudo", "TAR_OPTIONS=--same-permissions exec \"$@\"");
        host.program("admin", "exec \"$@\"");
        host.program("ssh", "cd \"$HOME/../$1\" && shift && exec \"$@\"");
        Self { host, names }
    }

    fn with_mysql(server: &Server) -> Self {
        let login = format!("admin mysql -u root -S {}", server.socket().display());
        Self::new(vec![("sudo mysql", login), ("db1", server.host())])
    }

    /// Returns lines that a user with a strict umask pastes into a shell on a host.
    fn on(&self, name: &str, lines: &str) -> Dblock {
        let home = self.host.store.file(name);
        fs::create_dir_all(home.join(".config")).expect("a folder");
        let names = self.names.iter();
        let lines = names.fold(lines.to_owned(), |text, (from, to)| text.replace(from, to));
        // Relative, so that it means the same on the host that gets a copy.
        let lines = lines.replace("/etc", ".config");
        let lines = lines.replace("\".config", "\"~/.config");
        let shell = "cd && umask 027 && exec bash -eo pipefail -c \"$PASTED\"";
        let call = self.host.call(shell).env("PASTED", lines).env("HOME", home);
        call.env_remove("DBLOCK_URL").env_remove("DBLOCK_PASSWORD")
    }

    fn paste(&self, name: &str, lines: &str) {
        self.on(name, lines).run().code(0);
    }

    /// Follows the page on two hosts. `tables` is the number of the store's block in "Create the tables".
    fn assert_a_second_host_is_refused(&self, tables: usize) {
        let settings = recipe_in(PAGE, "Configure the hosts")[0];
        let tables = recipe_in(PAGE, "Create the tables")[tables];
        let first_host = [settings, tables, recipe_in(PAGE, "Run a job")[0]].join("\n");
        assert_eq!(first_host.lines().count(), 6);
        let (preparations, job) = first_host.rsplit_once('\n').expect("commands");
        self.paste("web-1", preparations);

        // A second attempt, here or on another host, neither shows nor changes the account's password.
        for name in ["web-1", "web-2"] {
            let again = self.on(name, &[settings, tables].join("\n")).run().code(0);
            let screen = format!("{}{}", again.text(), again.stderr_text());
            assert!(!screen.contains("Pw-1"), "{screen}");
        }

        let [copy, refused] = recipe_in(PAGE, "Add the other hosts")[..] else {
            panic!("commands and their result are expected");
        };
        let (last, refusal) = session(refused);
        assert_eq!(copy.lines().count() + last.len(), 3);
        self.paste("web-2", copy);

        let holder = self.on("web-1", &format!("exec {job}")).start();
        wait::until("the job to hold its lock", || {
            let rows = self.on("web-2", "dblock status --json").run().json();
            wait::check(rows[0]["key"] == "demo", holder.facts())
        });
        // The page shows a terminal. In a pipe, the message is one line.
        let refusal = refusal.replace("\n  ", " ").replace("\nhint: ", "; ");
        let second = self.on("web-2", last[0]).run().code(75);
        assert!(outline(&refusal).is_some());
        assert_eq!(outline(second.stderr_text()), outline(&refusal));
        holder.signal(Signal::SIGTERM);
        holder.wait().signal(Signal::SIGTERM);

        self.assert_the_password_is_private("web-1");
        self.assert_the_password_is_private("web-2");
    }

    fn assert_the_password_is_private(&self, name: &str) {
        let settings = self.host.store.file(name).join(".config/dblock");
        let mode = |file| fs::metadata(settings.join(file)).expect(file).mode() & 0o777;
        assert_eq!((mode("config.toml"), mode("password")), (0o644, 0o600));

        let password = fs::read_to_string(settings.join("password")).expect("a password");
        assert!(password.len() > 30, "{password}");
        assert!(!self.host.calls().contains(password.trim()));
    }
}

/// Returns a refusal without what depends on the host and the time.
fn outline(refusal: &str) -> Option<(&str, &str)> {
    Some((
        refusal.split_once(" for ")?.0,
        refusal.split_once(" ago and ")?.1,
    ))
}

#[test]
fn six_commands_lead_to_a_protected_job_and_the_account_can_be_limited_to_a_network() {
    let server = Server::start();
    let site = Site::with_mysql(&server);
    site.assert_a_second_host_is_refused(0);

    let job = || site.on("web-2", "dblock run --key k -- true").run();
    server.execute(inline_code(PAGE, "RENAME USER"));
    job().code(78);
    server.execute("RENAME USER jobs@'10.0.%' TO jobs@'127.0.%'");
    job().code(0);
}

#[test]
fn the_commands_work_with_a_password_policy_and_without_autocommit_on_mariadb() {
    let server = Server::start_with(&[&mariadb_plugin_flag(), "--autocommit=0"]);
    // At the start, it would refuse the accounts of the tests.
    server.execute("INSTALL SONAME 'simple_password_check'");
    let weak = server.try_query("CREATE USER weak IDENTIFIED BY 'weak'");
    assert!(weak.is_err());

    Site::with_mysql(&server).assert_a_second_host_is_refused(0);
}

#[test]
fn the_commands_work_with_postgres() {
    let server = Postgres::start();
    let login = format!(
        "admin {} -U {SUPERUSER} -h {} -p {}",
        Postgres::program("psql").display(),
        server.place().display(),
        server.port()
    );
    let site = Site::new(vec![
        ("sudo -u postgres psql", login),
        ("mysql://", inline_code(PAGE, "postgres://").to_owned()),
        ("db1", server.host()),
    ]);
    site.assert_a_second_host_is_refused(1);
}

#[test]
fn the_set_up_of_staging_does_not_lock_production_out() {
    let server = Server::start();
    let site = Site::with_mysql(&server);
    let steps = ["Configure the hosts", "Create the tables"].map(|it| recipe_in(PAGE, it)[0]);
    let place = inline_code(PAGE, "jobs_staging@");
    let (user, _) = place.split_once('@').expect("an account");

    site.paste("production", &steps.join("\n"));
    let staging = steps.join("\n").replace("jobs@db1/ops", place);
    site.paste(
        "staging",
        &staging.replace("EXISTS jobs", &format!("EXISTS {user}")),
    );

    for name in ["production", "staging"] {
        let run = site.on(name, "dblock run --key report --every 1d -- echo ran");
        run.run().code(0).stdout("ran\n");
    }
}
