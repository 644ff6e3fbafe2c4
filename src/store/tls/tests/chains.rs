//! The links between a server's certificate and a trusted one.

use std::cell::Cell;
use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::KeyUsagePurpose::{CrlSign, DigitalSignature, KeyCertSign};
use rcgen::{BasicConstraints, DistinguishedName, DnType, IsCa, date_time_ymd};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::time::ASN1Time;

use super::{Chain, UNKNOWN_AUTHORITY, WITH_CA, connect};
use crate::store::fixtures::certificates::{ClientFiles, Subject};
use crate::store::fixtures::{Expected, assert_outcome};
use crate::store::tls::Certificate;
use crate::store::tls::chain::ChainSearch;

const UNKNOWN_EXTENSION: &[u64] = &[1, 2, 3, 4];
const KEY_USAGE: &[u64] = &[2, 5, 29, 15];
const BASIC_CONSTRAINTS: &[u64] = &[2, 5, 29, 19];
const EXTENDED_KEY_USAGE: &[u64] = &[2, 5, 29, 37];
const ISSUER_ALTERNATIVE_NAME: &[u64] = &[2, 5, 29, 18];
const NETSCAPE_CERTIFICATE_TYPE: &[u64] = &[2, 16, 840, 1, 113_730, 1, 1];
const ONE_DNS_NAME: &[u8] = b"\x30\x08\x82\x06a.test";
const NULL: &[u8] = b"\x05\x00";

const NO_AUTHORITY: Expected = Err("is not a certificate authority (basicConstraints)");
const UNKNOWN_CRITICAL: Expected = Err("has an unknown critical extension");

#[derive(Clone, Copy, Debug)]
enum Link {
    Root,
    Intermediate,
    Server,
}

const ALL: &[Link] = &[Link::Root, Link::Intermediate, Link::Server];
const AUTHORITIES: &[Link] = &[Link::Root, Link::Intermediate];

/// Changes each of these links of a valid chain in turn. rustls repeats some of dblock's checks, so
/// this also tries a chain that rustls cannot read.
#[track_caller]
fn assert_after_change(links: &[Link], expected: Expected, change: impl Fn(&mut Subject)) {
    for link in links {
        let mut chain = Chain::valid();
        change(match link {
            Link::Root => &mut chain.root,
            Link::Intermediate => &mut chain.intermediate,
            Link::Server => &mut chain.server,
        });
        assert_outcome(chain.verify(), expected, link);

        chain.server.add_critical_policy();
        assert_outcome(chain.verify(), expected, (link, "without rustls"));
    }
}

#[test]
fn no_certificate_of_a_chain_may_have_expired() {
    for (year, expected) in [(3000, Ok(())), (2000, Err("has expired"))] {
        assert_after_change(ALL, expected, |link| {
            link.params.not_after = date_time_ymd(year, 1, 1)
        });
    }
}

#[test]
fn each_certificate_of_a_chain_must_be_valid_already() {
    for (year, expected) in [(2000, Ok(())), (3000, Err("is not valid yet"))] {
        assert_after_change(ALL, expected, |link| {
            link.params.not_before = date_time_ymd(year, 1, 1)
        });
    }
}

fn seconds_after(time: ASN1Time, seconds: i64) -> UnixTime {
    let since_epoch = u64::try_from(time.timestamp() + seconds).expect("a time after 1970");
    UnixTime::since_unix_epoch(Duration::from_secs(since_epoch))
}

#[test]
fn the_dates_of_a_certificate_count_to_the_second() {
    let der = Subject::server().self_signed();
    let certificate = Certificate::new(&der).expect("a certificate");
    let validity = certificate.fields.validity();

    for (now, is_valid) in [
        (seconds_after(validity.not_before, -1), false),
        (seconds_after(validity.not_before, 0), true),
        (seconds_after(validity.not_after, 0), true),
        (seconds_after(validity.not_after, 1), false),
    ] {
        assert_eq!(certificate.date_defect(now).is_none(), is_valid, "{now:?}");
    }
}

#[test]
fn each_issuer_must_be_an_authority() {
    for (is_ca, expected) in [
        (IsCa::Ca(BasicConstraints::Unconstrained), Ok(())),
        (IsCa::ExplicitNoCa, NO_AUTHORITY),
        (IsCa::NoCa, NO_AUTHORITY),
    ] {
        assert_after_change(AUTHORITIES, expected, |link| link.params.is_ca = is_ca);
    }
}

#[test]
fn only_a_root_may_be_an_authority_without_basic_constraints() {
    for (link, expected) in [(Link::Root, Ok(())), (Link::Intermediate, NO_AUTHORITY)] {
        assert_after_change(&[link], expected, |link| link.is_version_1 = true);
        assert_after_change(&[link], expected, |link| {
            link.params.is_ca = IsCa::NoCa;
            link.params.key_usages = vec![KeyCertSign];
        });
    }
}

#[test]
fn the_name_of_the_root_does_not_make_an_intermediate_a_root() {
    for (is_version_1, expected) in [(false, Ok(())), (true, NO_AUTHORITY)] {
        assert_after_change(&[Link::Intermediate], expected, |link| {
            *link = Subject::authority("root");
            link.is_version_1 = is_version_1;
        });
    }
}

#[test]
fn a_trusted_intermediate_is_checked_even_without_its_root() {
    for (is_version_1, expected) in [(false, Ok(())), (true, NO_AUTHORITY)] {
        let mut chain = Chain::valid();
        chain.intermediate.is_version_1 = is_version_1;
        let server = chain.tls_server();
        let files = ClientFiles::empty();
        files.write_certificates("ca.pem", &server.certificates[1..]);

        assert_outcome(connect(&files, WITH_CA, &server), expected, is_version_1);
    }
}

#[test]
fn the_key_of_an_issuer_must_be_for_signing_certificates() {
    for (usage, expected) in [(KeyCertSign, Ok(())), (CrlSign, Err("lacks keyCertSign"))] {
        assert_after_change(AUTHORITIES, expected, |link| {
            link.params.key_usages = vec![usage]
        });
    }
}

#[test]
fn an_authority_limits_the_number_of_authorities_below_it() {
    for (link, length, expected) in [
        (Link::Intermediate, 0, Ok(())),
        (Link::Root, 1, Ok(())),
        (Link::Root, 0, Err("(pathlen)")),
    ] {
        assert_after_change(&[link], expected, |link| {
            link.params.is_ca = IsCa::Ca(BasicConstraints::Constrained(length));
        });
    }
}

#[test]
fn each_certificate_of_a_chain_must_be_for_servers() {
    for (purpose, expected) in [
        (ServerAuth, Ok(())),
        (ClientAuth, Err("(extendedKeyUsage)")),
    ] {
        assert_after_change(ALL, expected, |link| {
            link.params.extended_key_usages = vec![purpose.clone()]
        });
    }
}

#[test]
fn the_key_of_a_server_must_be_for_tls() {
    let refused = Err("is not valid for use by TLS servers");
    for (usage, expected) in [(DigitalSignature, Ok(())), (CrlSign, refused)] {
        assert_after_change(&[Link::Server], expected, |link| {
            link.params.key_usages = vec![usage]
        });
    }

    let for_servers = b"\x03\x02\x06\x40";
    let for_clients = b"\x03\x02\x07\x80";
    for (kind, expected) in [(for_servers, Ok(())), (for_clients, refused)] {
        assert_after_change(&[Link::Server], expected, |link| {
            link.add_extension(NETSCAPE_CERTIFICATE_TYPE, kind, false)
        });
    }
}

#[test]
fn an_unreadable_extension_is_ignored_only_if_it_cannot_matter() {
    for (oid, is_critical, expected) in [
        (UNKNOWN_EXTENSION, false, Ok(())),
        (UNKNOWN_EXTENSION, true, UNKNOWN_CRITICAL),
        (NETSCAPE_CERTIFICATE_TYPE, false, Ok(())),
        (NETSCAPE_CERTIFICATE_TYPE, true, UNKNOWN_CRITICAL),
        (KEY_USAGE, false, Err("has a malformed extension")),
        (EXTENDED_KEY_USAGE, false, Err("has a malformed extension")),
    ] {
        assert_after_change(ALL, expected, |link| {
            link.add_extension(oid, NULL, is_critical)
        });
    }
}

#[test]
fn a_critical_extension_that_nothing_enforces_is_refused() {
    for (is_critical, expected) in [(false, Ok(())), (true, UNKNOWN_CRITICAL)] {
        assert_after_change(&[Link::Server], expected, |link| {
            link.add_extension(ISSUER_ALTERNATIVE_NAME, ONE_DNS_NAME, is_critical)
        });
    }
}

#[test]
fn an_intermediate_must_also_pass_the_checks_of_rustls() {
    for (is_critical, expected) in [(false, Ok(())), (true, UNKNOWN_CRITICAL)] {
        let mut chain = Chain::valid();
        chain
            .intermediate
            .add_extension(ISSUER_ALTERNATIVE_NAME, ONE_DNS_NAME, is_critical);
        assert_outcome(chain.verify(), expected, is_critical);
    }
}

#[test]
fn each_certificate_must_be_signed_with_the_key_of_its_issuer() {
    let mut chain = Chain::valid();
    let files = ClientFiles::trusting(&chain.root);
    // The same names, with other keys.
    let forged = Chain::valid();

    for is_version_1 in [false, true] {
        chain.server.is_version_1 = is_version_1;
        for (case, intermediate, root, expected) in [
            ("genuine", &chain.intermediate, &chain.root, Ok(())),
            (
                "server",
                &forged.intermediate,
                &chain.root,
                UNKNOWN_AUTHORITY,
            ),
            (
                "intermediate",
                &chain.intermediate,
                &forged.root,
                UNKNOWN_AUTHORITY,
            ),
        ] {
            let server = chain.server.presenting(&[
                chain.server.signed_by(intermediate),
                chain.intermediate.signed_by(root),
            ]);
            assert_outcome(
                connect(&files, WITH_CA, &server),
                expected,
                (case, is_version_1),
            );
        }
    }
}

#[test]
fn a_root_is_not_trusted_because_the_server_sends_it() {
    let chain = Chain::valid();
    let mut server = chain.tls_server();
    server.certificates.push(chain.root.self_signed());

    for (case, trusted, expected) in [
        ("that root", chain.root, Ok(())),
        (
            "the same name",
            Subject::authority("root"),
            UNKNOWN_AUTHORITY,
        ),
        (
            "another name",
            Subject::authority("other"),
            UNKNOWN_AUTHORITY,
        ),
    ] {
        let files = ClientFiles::trusting(&trusted);
        assert_outcome(connect(&files, WITH_CA, &server), expected, case);
    }
}

#[test]
fn a_certificate_must_name_its_issuer() {
    use DnType::{CommonName, OrganizationName};

    let mut root = Subject::authority("root");
    let files = ClientFiles::trusting(&root);

    for (name, expected) in [
        (vec![(CommonName, " ROOT ")], Ok(())),
        (vec![(CommonName, "other")], UNKNOWN_AUTHORITY),
        (vec![(OrganizationName, "root")], UNKNOWN_AUTHORITY),
        (
            vec![(CommonName, "root"), (OrganizationName, "other")],
            UNKNOWN_AUTHORITY,
        ),
    ] {
        root.params.distinguished_name = DistinguishedName::new();
        for (kind, text) in name.clone() {
            root.params.distinguished_name.push(kind, text);
        }

        let server = Subject::server().certified_by(&root);
        assert_outcome(connect(&files, WITH_CA, &server), expected, name);
    }
}

#[test]
fn a_server_cannot_have_any_number_of_signatures_verified() {
    let chain = Chain::valid();
    let files = ClientFiles::trusting(&chain.root);
    let wrong_issuer = Subject::authority("intermediate").self_signed();

    for (count, expected) in [(10, Ok(())), (100, UNKNOWN_AUTHORITY)] {
        let mut server = chain.tls_server();
        server
            .certificates
            .splice(1..1, vec![wrong_issuer.clone(); count]);
        assert_outcome(connect(&files, WITH_CA, &server), expected, count);
    }
}

#[test]
fn a_signature_with_sha_1_is_refused() {
    let file = Vec::from_iter(CertificateDer::pem_slice_iter(include_bytes!("sha1.pem")).flatten());
    let [root, with_sha_256, with_sha_1] =
        [0, 1, 2].map(|place| Certificate::new(&file[place]).expect("a certificate"));
    let search = ChainSearch {
        trusted: &[root],
        sent: &[],
        lists: None,
        now: seconds_after(with_sha_1.fields.validity().not_before, 3600),
        algorithms: crate::store::tls::crypto_provider()
            .signature_verification_algorithms
            .all,
        signatures: Cell::new(0),
    };

    for (server, expected) in [
        (&with_sha_256, Ok(())),
        (&with_sha_1, Err("signed with SHA-1")),
    ] {
        let verified = search
            .verify(server)
            .map(drop)
            .map_err(|error| format!("{error:?}"));
        assert_outcome(verified, expected, "RSA");
    }
}

#[test]
fn a_second_basic_constraints_extension_is_refused() {
    assert_after_change(AUTHORITIES, Err("has a malformed extension"), |link| {
        link.add_extension(BASIC_CONSTRAINTS, NULL, false);
    });
}
