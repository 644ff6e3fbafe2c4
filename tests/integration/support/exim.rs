//! A real Exim, which relays one mail to a port on loopback. It runs no daemon and has no privileges.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::{env, fs};

use super::dblock::Dblock;
use super::further_stores::assert_test_names;
use super::{cleanup, wait};

/// Debian's Exim does not start without its account, so it gets one in namespaces of its own.
const SENDMAIL: &str = r#"
set -e
echo 'Debian-exim:x:1000:1000::/:/bin/false' >passwd
echo 'Debian-exim:x:1000:' >group
mount --bind passwd /etc/passwd
mount --bind group /etc/group
PATH=$ROOT/usr/sbin:$PATH:/usr/sbin
for libraries in "$ROOT"/usr/lib/*-linux-gnu; do export LD_LIBRARY_PATH="$libraries"; done
exec unshare --map-user=1000 --map-group=1000 exim4 -C "$PWD/exim.conf" -odi -oi -f '<>' ops@example.test <mail
"#;

/// Hands a mail to Exim, as cron does. Returns what the next server has received, or else Exim's log.
#[track_caller]
pub(crate) fn relay(mail: &str) -> Result<String, String> {
    assert_test_names("exim");

    let next_server = TcpListener::bind("127.0.0.1:0").expect("a port");
    next_server.set_nonblocking(true).expect("a socket");
    let port = next_server.local_addr().expect("an address").port();

    let folder = cleanup::directory();
    let place = folder.path();
    let settings = format!(
        "primary_hostname = web-1.test
         spool_directory = {0}/spool
         log_file_path = {0}/%slog
         keep_environment = LD_LIBRARY_PATH
         tls_advertise_hosts =
         begin routers
         smarthost:
           driver = manualroute
           route_list = * 127.0.0.1
           self = send
           transport = remote_smtp
         begin transports
         remote_smtp:
           driver = smtp
           port = {port}\n",
        place.display()
    );
    fs::write(place.join("exim.conf"), settings).expect("a file");
    fs::write(place.join("mail"), mail).expect("a file");

    let exim = Dblock::program("unshare")
        .args(["--map-root-user", "--mount", "sh", "-c", SENDMAIL])
        .env("ROOT", env::var("DBLOCK_TEST_EXIM").unwrap_or_default())
        .cwd(place)
        .start();
    let outcome = wait::until("Exim to connect or give up", || {
        let log = fs::read_to_string(place.join("mainlog")).unwrap_or_default();
        match next_server.accept() {
            Ok((stream, _)) => Ok(Ok(receive(&stream))),
            Err(_) if log.contains(" ** ") => Ok(Err(log)),
            Err(_) => Err(format!("{log}{}", exim.facts())),
        }
    });
    exim.wait().code(0);
    outcome
}

/// Accepts every command of SMTP, and returns the mail.
fn receive(mut stream: &TcpStream) -> String {
    stream
        .set_read_timeout(Some(wait::LIMIT))
        .expect("a socket");
    let mut lines = BufReader::new(stream)
        .lines()
        .map(|line| line.expect("a line"));
    let mut reply = |text: &str| write!(stream, "{text}\r\n").expect("an answer");

    let mut mail = Vec::new();
    reply("220 ready");
    while let Some(command) = lines.next() {
        match command.as_str() {
            "QUIT" => break,
            "DATA" => {
                reply("354 go on");
                mail.extend(lines.by_ref().take_while(|line| line != "."));
                reply("250 accepted");
            }
            _ => reply("250 fine"),
        }
    }
    mail.join("\n")
}
