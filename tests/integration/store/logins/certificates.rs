//! Certificates made with the commands in the servers' manuals, and files as people save them.

use tempfile::TempDir;

use crate::support::dblock::Dblock;
use crate::support::ports::free_port;
use crate::support::redis::Redis;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup};

/// Without extensions, `issue` gives version 1 (before OpenSSL 3.2).
const MAKE: &str = r#"set -e
new="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
own() { openssl req -x509 $new -keyout $1.key -out $1 -subj /CN=$2 ${3:+-addext "$3"}; }
issue() {
    echo "$5" >more
    openssl req $new -keyout $1.key -subj /CN=$2 -out request
    by="-CA $3 -CAkey $3.key -set_serial 1"
    [ $1 != $3 ] || by="-signkey $1.key"
    openssl x509 -req -in request $by -days ${4:-9} -out $1 ${5:+-extfile more}
}
here=subjectAltName=DNS:localhost
own ca ca; own twin ca; own self localhost; own self-san x $here; own self-db db
own narrow narrow 'nameConstraints=permitted;DNS:a.test'
issue self-v1 localhost self-v1; issue self-old localhost self-old -1
issue v1 localhost ca; issue v1-db db ca; issue v1-old localhost ca -1
issue cn localhost ca 9 basicConstraints=CA:FALSE
issue san-db localhost ca 9 subjectAltName=DNS:db
issue leaf leaf ca 9 basicConstraints=CA:FALSE
issue v1-by-leaf localhost leaf; issue by-leaf x leaf 9 $here; cat leaf >>by-leaf
issue v1-by-v1 localhost v1-db; cat v1-db >>v1-by-v1
issue v1-narrow localhost narrow; issue cn-narrow localhost narrow 9 basicConstraints=CA:FALSE
new="-newkey rsa:2048 -nodes"; issue rsa-ca rsa rsa-ca; issue rsa localhost rsa-ca
openssl x509 -in ca -outform DER -out der; head -c 200 der >cut-der
{ head -c -1 twin; cat ca; } >glued; head -c 300 ca >cut; cat cut twin >cut-first
{ cat twin; printf '\357\273\277'; sed 's/$/\r/' ca; } >windows
iconv -t UTF-16 ca >utf-16; sed 's/^/  /' ca >indented; { sed 's/^/# /' ca; cat twin; } >commented
"#;

/// Returns a folder with the certificates, and their keys as `NAME.key`.
pub(super) fn make() -> TempDir {
    let folder = cleanup::directory();
    // So many calls of openssl can outlast the usual limit on a busy machine.
    let mut shell = std::process::Command::new("timeout");
    shell.args(["300", "sh", "-c", MAKE]).current_dir(&folder);
    let made = shell.output().expect("a shell");
    assert!(made.status.success(), "{made:?}");
    folder
}

/// The server's certificate, `ssl-ca`, and words of the refusal.
const CASES: &[(&str, &str, &str)] = &[
    ("self", "self", ""),
    ("self-san", "self-san", ""),
    ("self-v1", "self-v1", ""),
    ("self", "self-v1", "unknown authority"),
    ("self-db", "self-db", "is for db, not for localhost"),
    ("self-old", "self-old", "expired"),
    ("v1", "ca", ""),
    ("rsa", "rsa-ca", ""),
    ("v1", "twin", "ssl-ca"),
    ("v1-db", "ca", "is for db, not for localhost"),
    ("v1-db", "ca&ssl-mode=verify-ca", ""),
    ("v1-old", "ca", "expired"),
    ("cn", "ca", ""),
    ("cn", "twin", "unknown authority"),
    ("san-db", "ca", "is for db, not for localhost"),
    ("v1-by-leaf", "leaf", "authority"),
    ("by-leaf", "leaf", "authority"),
    ("by-leaf", "ca", "not a certificate authority"),
    ("v1-by-v1", "v1-db", "authority"),
    ("v1-by-v1", "ca", "authority"),
    ("v1-narrow", "narrow", "its certificate"),
    (
        "cn-narrow",
        "narrow",
        "add DNS:localhost to the certificate's subjectAltName",
    ),
    ("v1", "der", ""),
    ("v1", "glued", ""),
    ("v1", "windows", ""),
    ("v1", "utf-16", ""),
    ("v1", "indented", ""),
    ("cn", "commented", "unknown authority"),
    ("v1", "cut", "copy the whole file"),
    ("v1", "cut-der", "copy the whole file"),
    ("v1", "cut-first", "damaged"),
];

#[test]
fn each_is_accepted_or_refused_with_its_cause_on_redis() {
    let folder = make();
    let port = free_port();
    let at = folder.path().display();
    let server = Redis::start(&[]);
    for version in ["TLSv1.2", "TLSv1.3"] {
        for (shown, trusted, refusal) in CASES {
            server.ask::<()>(&format!(
                "CONFIG SET tls-cert-file {at}/{shown} tls-key-file {at}/{shown}.key \
                 tls-ca-cert-file {at}/rsa-ca tls-protocols {version} tls-port {port}"
            ));
            // The server requires a client certificate, and this one is of version 1.
            let url = format!(
                "rediss://localhost:{port}?ssl-cert=~/rsa&ssl-key=~/rsa.key&ssl-ca=~/{trusted}"
            );
            let output = Dblock::unconfigured()
                .env("HOME", folder.path())
                .env(PASSWORD_VARIABLE, PASSWORD)
                .args([
                    "status",
                    "--connect-timeout=30s",
                    "--match",
                    shown,
                    "--url",
                    &url,
                ])
                .run();
            assert!(
                !output.stderr_text().contains(['{', '[', '"']),
                "{output:?}"
            );
            match *refusal {
                "" => output.code(0),
                words => output.code(78).one_line(&[words]),
            };
        }
    }
}
