//! What `ssl-mode` and the other settings ask of a server.

use rcgen::date_time_ymd;
use rustls::version::{TLS12, TLS13};

use super::{UNKNOWN_AUTHORITY, WITH_CA, connect, settings, shake_hands};
use crate::store::fixtures::assert_outcome;
use crate::store::fixtures::certificates::{ClientFiles, HOST, Subject, TlsServer};

#[test]
fn each_mode_verifies_what_it_promises() {
    let root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);
    files.write_certificates("5ed36f99.0", &[root.self_signed()]);

    let genuine = Subject::server().certified_by(&root);
    let of_other_authority = Subject::server().certified_by(&Subject::authority("other"));
    let for_other_host = Subject::named("other", &["other.a.test"]).certified_by(&root);

    let wrong_name = Err("is for other.a.test, not for db.a.test");
    for (parameters, if_other_authority, if_other_host) in [
        ("", Ok(()), Ok(())),
        ("ssl-ca=$DIR/ca.pem&ssl-mode=preferred", Ok(()), Ok(())),
        ("ssl-ca=$DIR/ca.pem&ssl-mode=required", Ok(()), Ok(())),
        (
            "ssl-ca=$DIR/ca.pem&ssl-mode=verify-ca",
            UNKNOWN_AUTHORITY,
            Ok(()),
        ),
        (
            "ssl-ca=$DIR/ca.pem&ssl-mode=verify-identity",
            UNKNOWN_AUTHORITY,
            wrong_name,
        ),
        (
            "ssl-ca=$DIR/ca.pem&ssl-mode=verify-password",
            UNKNOWN_AUTHORITY,
            wrong_name,
        ),
        ("ssl-ca=$DIR/ca.pem", UNKNOWN_AUTHORITY, wrong_name),
        ("ssl-capath=$DIR", UNKNOWN_AUTHORITY, Ok(())),
    ] {
        for (server, expected) in [
            (&genuine, Ok(())),
            (&of_other_authority, if_other_authority),
            (&TlsServer::self_signed(), if_other_authority),
            (&for_other_host, if_other_host),
        ] {
            assert_outcome(connect(&files, parameters, server), expected, parameters);
        }
    }
}

#[test]
fn without_ssl_ca_only_a_public_authority_is_trusted() {
    let root = Subject::authority("root");
    let mut of_version_1 = Subject::server();
    of_version_1.is_version_1 = true;

    for server in [
        TlsServer::self_signed(),
        Subject::server().certified_by(&root),
        of_version_1.certified_by(&root),
    ] {
        for (mode, expected) in [
            ("ssl-mode=required", Ok(())),
            ("ssl-mode=verify-identity", UNKNOWN_AUTHORITY),
            ("ssl-mode=verify-password", UNKNOWN_AUTHORITY),
        ] {
            assert_outcome(
                connect(&ClientFiles::empty(), mode, &server),
                expected,
                mode,
            );
        }
    }
}

#[test]
fn only_a_current_self_signed_certificate_is_left_for_the_login_to_verify() {
    let tls = settings(&ClientFiles::empty(), "ssl-mode=verify-password").expect("settings");
    let mut expired = Subject::server();
    expired.params.not_after = date_time_ymd(2000, 1, 1);

    for (server, expected) in [
        (TlsServer::self_signed(), Ok(())),
        (
            TlsServer::self_signed().with_another_key(),
            UNKNOWN_AUTHORITY,
        ),
        (expired.certified_by(&expired), Err("has expired")),
        (
            Subject::server().certified_by(&Subject::authority("root")),
            UNKNOWN_AUTHORITY,
        ),
    ] {
        assert_outcome(
            shake_hands(tls.client_connection(HOST, true), &server),
            expected,
            "on trial",
        );
    }
}

#[test]
fn a_server_must_have_the_key_of_its_certificate() {
    let root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);
    let mut subject = Subject::server();

    for (version, is_version_1) in [
        (&TLS12, false),
        (&TLS12, true),
        (&TLS13, false),
        (&TLS13, true),
    ] {
        subject.is_version_1 = is_version_1;
        let mut server = subject.certified_by(&root);
        server.version = version;
        let impostor = server.with_another_key();

        let pinned = format!("ssl-fp={}", server.fingerprint());
        for parameters in [WITH_CA, "ssl-ca=$DIR/ca.pem&ssl-mode=verify-ca", &pinned] {
            let case = (parameters, version, is_version_1);
            assert_outcome(connect(&files, parameters, &server), Ok(()), case);
            // Every wrong signature has this message.
            assert_outcome(
                connect(&files, parameters, &impostor),
                UNKNOWN_AUTHORITY,
                case,
            );
        }
    }
}

#[test]
fn a_fingerprint_admits_only_its_own_certificate() {
    let root = Subject::authority("root");
    let pinned = Subject::server().certified_by(&root);
    let other = Subject::server().certified_by(&root);
    let fingerprint = pinned.fingerprint();
    let files = ClientFiles::trusting(&root);
    files.write("list", &fingerprint);

    let refused = Err("does not match the fingerprint");
    for parameters in [
        &format!("ssl-fp={fingerprint}"),
        &format!("ssl-fp={fingerprint}&{WITH_CA}"),
        "ssl-fplist=$DIR/list",
    ] {
        assert_outcome(connect(&files, parameters, &pinned), Ok(()), parameters);
        assert_outcome(connect(&files, parameters, &other), refused, parameters);
    }

    let shortened = format!("ssl-fp={}", &fingerprint[..8]);
    assert_outcome(connect(&files, &shortened, &pinned), refused, "a prefix");
}

#[test]
fn a_fingerprint_does_not_replace_the_authority() {
    let server = TlsServer::self_signed();
    let files = ClientFiles::trusting(&Subject::authority("root"));

    for (authority, expected) in [("", Ok(())), (WITH_CA, UNKNOWN_AUTHORITY)] {
        let parameters = format!("ssl-fp={}&{authority}", server.fingerprint());
        assert_outcome(connect(&files, &parameters, &server), expected, authority);
    }
}

#[test]
fn tls_1_2_is_refused_if_the_settings_ask_for_1_3() {
    let mut server = TlsServer::self_signed();
    server.version = &TLS12;

    for name in ["tls-version", "ssl_min_protocol_version"] {
        for (version, expected) in [
            ("TLSv1.2", Ok(())),
            ("TLSv1.3", Err("offers no TLS version")),
        ] {
            let fields = ClientFiles::empty().fields("postgres", &format!("{name}={version}"));
            let tls = super::Tls::new(&fields).expect("settings");
            assert_outcome(
                shake_hands(tls.client_connection(HOST, false), &server),
                expected,
                name,
            );
        }
    }
}

/// Ignoring it would leave the server to the public authorities, or unverified.
#[test]
fn a_file_that_cannot_be_used_is_an_error() {
    let root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);
    files.write("empty", "\n");
    files.write_certificates("cut.pem", &[root.self_signed()[..100].to_vec()]);
    files.write("ca.key", &root.key.serialize_pem());
    files.write("other.key", &Subject::server().key.serialize_pem());

    for (parameters, expected) in [
        ("ssl-ca=$DIR/ca.pem", Ok(())),
        ("ssl-ca=$DIR/missing", Err("cannot read")),
        ("ssl-ca=$DIR/empty", Err("does not contain the")),
        ("ssl-ca=$DIR/cut.pem", Err("damaged or truncated")),
        ("ssl-capath=$DIR", Err("run 'openssl rehash'")),
        ("ssl-fplist=$DIR/empty", Err("it is empty")),
        ("ssl-fplist=$DIR/missing", Err("ssl-fplist (the URL)")),
        ("ssl-cert=$DIR/ca.pem&ssl-key=$DIR/ca.key", Ok(())),
        (
            "ssl-cert=$DIR/ca.pem&ssl-key=$DIR/other.key",
            Err("does not match the certificate"),
        ),
    ] {
        assert_outcome(settings(&files, parameters).map(drop), expected, parameters);
    }
}
