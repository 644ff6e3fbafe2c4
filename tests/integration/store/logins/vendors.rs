//! One table of certificates, tried with dblock, psql and mariadb. Each difference has a reason.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::support::certificates::{Authority, Certificate};
use crate::support::database::Database;
use crate::support::dblock::{Dblock, Output};
use crate::support::outcome::status;
use crate::support::postgres::{self, Postgres};
use crate::support::server::Server;
use crate::support::{PASSWORD, cleanup, turns, wait};

/// `cert NAME ISSUER EXTENSIONS [DATE]` writes NAME and NAME.key. A certificate is valid for 30
/// days, and of version 1 without extensions (before OpenSSL 3.2).
const MAKE: &str = r#"set -e
key="ec -pkeyopt ec_paramgen_curve:P-256" serial=0
cert() {
    openssl req -config ${config:-/dev/null} -new -newkey $key -nodes -keyout $1.key -subj /CN=${cn:-$1} -out request
    printf '%b\n' "$3" >more
    by="-CA $2 -CAkey $2.key"; [ $1 != $2 ] || by="-signkey $1.key"
    ${4:+faketime $4} openssl x509 -req -in request $by -set_serial $((serial += 1)) \
        -days 30 ${3:+-extfile more} $digest -out $1
    cn= digest=
}
list() {
    out=$1 by="-config ca.cnf -cert $2 -keyfile $2.key"; : >index
    [ -z "$3" ] || openssl ca $by -revoke $3
    ${4:+faketime $4} openssl ca $by -gencrl ${5:+-crlexts $5} -out $out
}
printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\ndefault_crl_days=30\n' >ca.cnf
scope() { printf '[%s]\nissuingDistributionPoint=critical,%s\n' $1 $2 >>ca.cnf; }
scope cas onlyCA:TRUE; scope users onlyuser:TRUE; scope some onlysomereasons:keyCompromise
scope here fullname:URI:http://ca.test/1; scope there fullname:URI:http://ca.test/2
printf '[delta]\n2.5.29.27=critical,ASN1:INTEGER:1\n[odd]\n1.2.3.4=critical,ASN1:NULL\n' >>ca.cnf
CA='basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign,cRLSign' IP=subjectAltName=IP:127.0.0.1
later=$(($(date +%Y) + 2))-01-01
under() { cert $1 $2 "$3" $4; cert by-$1 $1 $IP; }

under ca ca "$CA"; under other other "$CA"; under mid ca "$CA"
under old old "$CA" 2020-01-01; under new new "$CA" $later; under old-mid ca "$CA" 2020-01-01
cert zero zero basicConstraints=critical,CA:TRUE,pathlen:0; under sub zero "$CA"
cert narrow narrow "$CA\nnameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0"
under narrow-mid narrow "$CA"
under wide wide "$CA\nnameConstraints=critical,permitted;IP:127.0.0.0/255.0.0.0"
under clients ca "$CA\nextendedKeyUsage=clientAuth"
under no-sign ca 'basicConstraints=critical,CA:TRUE\nkeyUsage=digitalSignature'
under peer peer 'subjectAltName=DNS:other.test\nextendedKeyUsage=serverAuth'
under v1-root v1-root ''
cert expired ca $IP 2020-01-01; cert self self $IP
cert signing ca "$IP\nkeyUsage=critical,cRLSign"; cert client ca "$IP\nextendedKeyUsage=clientAuth"
cert odd ca "$IP\n1.2.3.4=critical,ASN1:NULL"; cert also-ca ca "$IP\nbasicConstraints=CA:TRUE"
cert elsewhere ca subjectAltName=IP:10.0.0.1; cert as-name ca subjectAltName=DNS:127.0.0.1
cn=127.0.0.1; cert v1 mid ''
cn=127.0.0.1; cert v1-wide wide ''
cn=127.0.0.1; cert mail ca subjectAltName=email:a@b.test
cn=127.0.0.1; cert named ca subjectAltName=DNS:db.test
list none.crl ca; list leaf.crl ca by-ca; list mid.crl ca mid; list other.crl other
list stale.crl ca '' 2020-01-01; list own.crl mid
for kind in cas users some here there delta odd; do list $kind.crl ca '' '' $kind; done
cert pointed ca "$IP\ncrlDistributionPoints=URI:http://ca.test/1"
POLICY=certificatePolicies=critical,1.2.3.4
cert policy ca "$IP\n$POLICY"; cert policy-wide wide "$IP\n$POLICY"
under policy-mid ca "$CA\n$POLICY\ninhibitAnyPolicy=critical,0"
digest=-sha512; cert sha512 ca $IP
digest=-sha512; under sha512-mid ca "$CA"
# The same authority, with its name as a PrintableString, and in capitals.
printf '[req]\nstring_mask=pkix\n' >printable.cnf
for how in 'printable printable.cnf ca' 'capitals /dev/null CA'; do
    set -- $how; cp ca.key $1.key
    openssl req -config $2 -x509 -key ca.key -subj /CN=$3 -out $1
    cert by-$1 $1 "$IP\nauthorityKeyIdentifier=none"
done
cert policy-odd ca "$IP\n$POLICY\nissuerAltName=critical,DNS:ca.test"
cert one-reason ca "$IP\ncrlDistributionPoints=p\n[p]\nfullname=URI:http://ca.test/1\nreasons=keyCompromise"
list one-reason.crl ca one-reason '' here
# Names with a letter of Latin-1 become T61Strings, which not every library can read.
printf '[req]\nstring_mask=nombstr\n' >teletex.cnf; letter=$(printf '\374')
config=teletex.cnf cn=M${letter}ller-root; cert teletex teletex basicConstraints=critical,CA:TRUE,pathlen:0
cn=M${letter}ller-mid; under teletex-mid teletex "$CA"; config=
key="ec -pkeyopt ec_paramgen_curve:P-521"; under p521 p521 "$CA"
key="ec -pkeyopt ec_paramgen_curve:P-256"; cert under-p521 p521 $IP
"#;

/// A server that all three treat alike, or the vendors' clients that do not, and why.
#[derive(Clone, Copy)]
enum Vendors {
    Agree,
    /// Their verdict depends on their version of OpenSSL. That of dblock is checked all the same.
    Vary,
    Differ(&'static [&'static str], &'static str),
}
use Vendors::{Agree, Differ, Vary};

const BOTH: &[&str] = &["psql", "mariadb"];

/// What the server sends, the files of `ssl-ca` and of `ssl-crl`, and words of dblock's refusal.
#[rustfmt::skip]
const TABLE: &[(&str, &str, &str, &str, Vendors)] = &[
    ("by-ca", "ca", "", "", Agree),
    ("by-ca", "other ca", "", "", Agree),
    ("by-ca", "old ca", "", "", Agree),
    ("by-ca", "other", "", "unknown authority", Agree),
    ("expired", "ca", "", "has expired", Agree),
    ("self", "self", "", "", Agree),
    ("by-mid mid", "ca", "", "", Agree),
    ("by-mid", "ca mid", "", "", Agree),
    ("by-mid", "ca", "", "unknown authority", Agree),
    ("by-mid", "mid", "", "", Differ(BOTH, "laxer: whoever names an intermediate trusts it")),
    ("by-ca", "by-ca", "", "", Differ(BOTH, "laxer: whoever names a server's certificate trusts it")),
    ("by-old", "old", "", "'old', which has expired", Agree),
    ("by-new", "new", "", "'new', which is not valid yet", Agree),
    ("by-old-mid", "ca old-mid", "", "'old-mid', which has expired", Agree),
    ("by-old-mid old-mid", "ca", "", "'old-mid', which has expired", Agree),
    ("by-sub sub", "zero", "", "'zero', which does not allow this many", Agree),
    ("by-sub", "zero sub", "", "'zero', which does not allow this many", Agree),
    ("by-narrow-mid narrow-mid", "narrow", "", "'narrow', which may only issue", Agree),
    ("by-narrow-mid", "narrow narrow-mid", "", "'narrow', which may only issue", Agree),
    ("by-wide", "wide", "", "", Agree),
    ("v1-wide", "wide", "", "nameConstraints", Differ(BOTH, "stricter: nothing holds a common name to the constraints")),
    ("by-clients", "ca clients", "", "'clients', which is not valid for use by servers", Agree),
    ("by-no-sign no-sign", "ca", "", "lacks keyCertSign", Agree),
    ("by-peer", "peer", "", "'peer', which is not a certificate authority", Agree),
    ("by-v1-root", "v1-root", "", "", Agree),
    ("signing", "ca", "", "'signing' is not valid for use by TLS servers", Agree),
    ("client", "ca", "", "'client' is not valid for use by servers", Agree),
    ("odd", "ca", "", "unknown critical extension", Agree),
    ("also-ca", "ca", "", "", Agree),
    ("v1 mid", "ca", "", "", Agree),
    ("elsewhere", "ca", "", "is for 10.0.0.1, not for 127.0.0.1", Agree),
    ("as-name", "ca", "", "", Agree),
    ("mail", "ca", "", "", Agree),
    ("by-ca", "ca", "none.crl", "", Agree),
    ("by-ca", "ca", "leaf.crl", "'by-ca' has been revoked", Agree),
    ("by-mid mid", "ca", "none.crl own.crl", "", Agree),
    ("by-mid mid", "ca", "mid.crl own.crl", "'mid', which has been revoked", Agree),
    ("by-mid mid", "ca", "none.crl", "no current revocation list from 'mid'", Agree),
    ("by-ca", "ca", "other.crl", "no current revocation list from 'ca'", Agree),
    ("by-ca", "ca", "stale.crl", "no current revocation list from 'ca'", Agree),
    ("by-ca", "ca", "cas.crl", "is for other certificates", Agree),
    ("by-ca", "ca", "cas.crl users.crl", "", Agree),
    ("by-mid mid", "ca", "users.crl own.crl", "'mid', which may have been revoked", Agree),
    ("by-ca", "ca", "some.crl", "is incomplete", Agree),
    ("by-ca", "ca", "delta.crl", "is incomplete", Vary),
    ("by-ca", "ca", "odd.crl", "is incomplete", Agree),
    ("pointed", "ca", "here.crl cas.crl", "", Agree),
    ("pointed", "ca", "there.crl cas.crl", "is for other certificates", Agree),
    ("by-mid mid", "ca none.crl", "own.crl", "", Agree),
    ("by-mid mid", "ca mid.crl", "own.crl", "'mid', which has been revoked", Agree),
    ("by-ca", "ca leaf.crl", "", "", Agree),
    ("by-printable", "ca", "", "", Agree),
    ("by-capitals", "ca", "none.crl", "", Agree),
    ("one-reason", "ca", "none.crl one-reason.crl", "has been revoked", Agree),
    ("by-teletex-mid teletex-mid", "teletex", "", "'Müller-root', which does not allow this many", Agree),
    ("policy-odd", "ca", "", "unknown critical extension", Agree),
    // For dblock, a root needs no list that clears itself.
    ("by-ca", "ca", "users.crl", "", Vary),
    ("policy", "ca", "", "", Agree),
    ("by-policy-mid policy-mid", "ca", "", "", Agree),
    ("policy-wide", "wide", "", "critical policies", Differ(BOTH, "stricter: only the TLS library checks name constraints")),
    ("sha512", "ca", "", "ECDSA and SHA-512", Differ(BOTH, "stricter: the TLS library has no ECDSA with SHA-512")),
    ("by-sha512-mid sha512-mid", "ca", "", "'sha512-mid', which is signed with ECDSA and SHA-512", Differ(BOTH, "stricter: the same")),
    ("under-p521", "p521", "", "P-521", Differ(BOTH, "stricter: the TLS library has no P-521")),
    ("by-p521", "p521", "", "P-521", Differ(BOTH, "stricter: the TLS library has no P-521")),
];

fn make() -> TempDir {
    let folder = cleanup::directory();
    // So many calls of openssl can outlast the usual limit on a busy machine.
    let mut shell = Command::new("timeout");
    shell.args(["300", "sh", "-c", MAKE]).current_dir(&folder);
    let made = shell.output().expect("a shell");
    assert!(made.status.success(), "{made:?}");
    folder
}

fn joined(folder: &Path, names: &str) -> String {
    let read = |name| fs::read_to_string(folder.join(name)).expect(name);
    names.split_whitespace().map(read).collect()
}

fn certificate(folder: &Path, names: &str) -> Certificate {
    let own = names.split(' ').next().expect("a name");
    Certificate {
        chain: joined(folder, names),
        key: joined(folder, &format!("{own}.key")),
    }
}

/// Tries each row. `log_in` gets the paths of `ssl-ca` and `ssl-crl`, and returns the results of
/// dblock and of the vendor's client.
fn compare(
    folder: &Path,
    vendor: &str,
    serve: impl Fn(&Certificate),
    log_in: impl Fn(&str, Option<&str>) -> [Output; 2],
) {
    // The one case in which the vendors disagree, and dblock follows each.
    let beside_a_name = if vendor == "psql" {
        ""
    } else {
        "add IP:127.0.0.1 to the certificate's subjectAltName"
    };
    let named = ("named", "ca", "", beside_a_name, Agree);
    let mut wrong = Vec::new();
    for (sent, trusted, lists, refusal, vendors) in TABLE.iter().chain([&named]) {
        serve(&certificate(folder, sent));
        let [authorities, revoked] =
            [("ssl-ca", trusted), ("ssl-crl", lists)].map(|(name, all)| {
                fs::write(folder.join(name), joined(folder, all)).expect("a file");
                folder.join(name).display().to_string()
            });
        let [own, theirs] = log_in(&authorities, (!lists.is_empty()).then_some(&*revoked));
        let (differs, why) = match vendors {
            Agree => (false, "alike"),
            Vary => (
                (status(&theirs) == 0) != refusal.is_empty(),
                "unlike some versions",
            ),
            Differ(who, why) => (who.contains(&vendor), *why),
        };
        let (expected, words) = match (vendor, *sent, *refusal) {
            (_, _, "") => (0, ""),
            // The server cannot use these two, and ends the handshake before dblock sees them.
            ("mariadb", "signing" | "by-p521", _) => (69, "refused the handshake"),
            (_, _, words) => (78, words),
        };
        let is_right = status(&own) == expected && own.stderr_text().contains(words);
        let advises_less = status(&theirs) == 0 && own.stderr_text().contains("ssl-mode");
        if !is_right || advises_less || (status(&theirs) == 0) != (refusal.is_empty() != differs) {
            let (own, theirs) = (own.stderr_text(), theirs.stderr_text());
            wrong.push(format!(
                "{sent} / {trusted} / {lists} ({why}):\n{own}{theirs}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn slow_dblock_refuses_what_psql_refuses_on_postgres() {
    let (folder, server) = (make(), Postgres::start());
    let database = postgres::Database::new(&server);
    let psql = || Dblock::program(Postgres::program("psql")).env("PGPASSWORD", PASSWORD);
    let serve = |certificate: &Certificate| server.set_certificate(certificate);
    compare(folder.path(), "psql", serve, |authorities, lists| {
        let lists = lists
            .map(|path| format!("&sslcrl={path}"))
            .unwrap_or_default();
        let url = format!(
            "{}?sslmode=verify-full&sslrootcert={authorities}{lists}",
            database.url()
        );
        [
            turns::dblock(&url).arg("status").run(),
            psql().args(["-Xwc", "", &url]).run(),
        ]
    });

    // The same list, from where libpq looks by itself.
    serve(&certificate(folder.path(), "by-ca"));
    let (home, usual) = (folder.path(), folder.path().join(".postgresql"));
    fs::create_dir(&usual).expect("a folder");
    fs::copy(home.join("ca"), usual.join("root.crt")).expect("a copy");
    let url = format!("{}?sslmode=verify-ca", database.url());
    let call = || turns::dblock(&url).env("HOME", home).arg("status");
    call().env("PGSSLCRL", home.join("missing")).run().code(0);
    let by_variable = call().env("PGSSLCRL", home.join("leaf.crl")).run();
    by_variable.code(78).one_line(&["revoked"]);
    fs::copy(home.join("leaf.crl"), usual.join("root.crl")).expect("a copy");
    call().run().code(78).one_line(&["revoked"]);
}

#[test]
fn slow_dblock_refuses_what_the_mariadb_client_refuses() {
    let folder = make();
    let (path, at) = (folder.path(), folder.path().display());
    certificate(path, "by-ca").write(path, "server");
    let server = Server::start_with(&[
        &format!("--ssl-cert={at}/server.pem"),
        &format!("--ssl-key={at}/server-key.pem"),
        "--tls-version=TLSv1.2",
    ]);
    let database = Database::new(&server);
    let serve = |certificate: &Certificate| {
        certificate.write(path, "server");
        server.execute("FLUSH SSL");
    };
    let url = format!("mysql://{}/{}", server.host(), database.name());
    let with_options = |options: &str| {
        let (user, port) = (database.user(), server.port());
        let login =
            format!("[client]\nhost=127.0.0.1\nport={port}\nuser={user}\npassword={PASSWORD}");
        fs::write(path.join("my.cnf"), format!("{login}\n{options}\n")).expect("a file");
        let file = format!("--defaults-file={at}/my.cnf");
        let own = Dblock::unconfigured().env("DBLOCK_URL", &url);
        let theirs = Dblock::program("mariadb").args([&file, "-e", "DO 1"]);
        [own.args(["status", &file]).run(), theirs.run()]
    };
    compare(path, "mariadb", serve, |authorities, lists| {
        let lists = lists
            .map(|path| format!("ssl-crl={path}"))
            .unwrap_or_default();
        with_options(&format!(
            "ssl-verify-server-cert\nssl-ca={authorities}\n{lists}"
        ))
    });

    serve(&certificate(path, "by-ca"));
    let script = "for name in ca other leaf.crl; do mkdir in-$name; cp $name in-$name/a.pem; done
        openssl rehash in-*; openssl x509 -in by-ca -noout -fingerprint -sha256 | cut -d= -f2";
    let fingerprint = Dblock::shell(script).cwd(path).run().code(0);
    let pin = format!("ssl-fp={}", fingerprint.text().trim());
    for (options, refusal) in [
        ("ssl-capath=~/in-ca", ""),
        ("ssl-capath=~/in-other", "unknown authority"),
        ("ssl-capath=~/in-ca\nssl-crlpath=~/in-leaf.crl", "revoked"),
        ("ssl-capath=~", "openssl rehash"),
        ("ssl\ntls-version=TLSv1.3", "no TLS version"),
        (&pin, ""),
        ("ssl-fp=00:11", "does not match the fingerprint"),
    ] {
        let [own, theirs] = with_options(&options.replace('~', &at.to_string()));
        // Only newer clients have ssl-fp.
        if !options.starts_with("ssl-fp") {
            assert_eq!(status(&theirs) == 0, refusal.is_empty(), "{theirs:?}");
        }
        match refusal {
            "" => own.code(0),
            words => own.code(78).says(&[words]),
        };
    }
}

#[test]
fn a_key_exchange_that_postgres_refuses_is_named_and_each_listed_group_works() {
    let authority = Authority::new("ca");
    let server = Postgres::start();
    server.set_certificate(&authority.issue("db", &["127.0.0.1"]));
    let database = postgres::Database::new(&server);
    let url = format!("{}?sslmode=require", database.url());
    let status = || {
        turns::dblock(&url)
            .args(["status", "--connect-timeout", "1s"])
            .run()
    };

    // Before version 18, PostgreSQL takes only curves, and so not X25519.
    for curve in ["prime256v1", "secp384r1"] {
        server.set("ssl_ecdh_curve", "secp521r1");
        let refused = wait::until("the new curve to take effect", || {
            let output = status();
            if output.exit_status().success() {
                Err(String::new())
            } else {
                Ok(output)
            }
        });
        refused
            .code(78)
            .says(&["key exchange groups P-256, X25519 and P-384"]);

        server.set("ssl_ecdh_curve", curve);
        wait::until("a login with a listed group", || {
            let output = status();
            wait::check(output.exit_status().success(), format!("{output:?}"))
        });
    }
}
