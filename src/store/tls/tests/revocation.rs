//! Revocation lists. They are encoded here (RFC 5280, 5.1), because rcgen makes only ordinary ones.

use rcgen::KeyUsagePurpose::{CrlSign, KeyCertSign};

use super::{Chain, connect, settings, shake_hands};
use crate::store::fixtures::certificates::{
    ClientFiles, ECDSA_WITH_SHA256, HOST, Subject, der, pem, sequence,
};
use crate::store::fixtures::{Expected, assert_outcome};
use crate::store::tls::Certificate;

const WITH_LISTS: &str = "ssl-ca=$DIR/ca.pem&ssl-crl=$DIR/crl.pem";
const REVOKED: Expected = Err("has been revoked");
const NO_LIST: Expected = Err("ssl-crl has no current revocation list");
const NOT_COVERED: Expected = Err("is incomplete, or is for other certificates");

// The tags of DER.
const BOOLEAN: u8 = 1;
const INTEGER: u8 = 2;
const OCTET_STRING: u8 = 4;
const OBJECT_IDENTIFIER: u8 = 6;
const ENUMERATED: u8 = 10;
const GENERALIZED_TIME: u8 = 24;
const FIELD_0: u8 = 0xa0;
const FIELD_1: u8 = 0xa1;
const FIELD_2: u8 = 0xa2;
const URI: u8 = 0x86;

// The extensions, by their numbers below 2.5.29.
const REASON_CODE: u8 = 21;
const DELTA_INDICATOR: u8 = 27;
const ISSUING_DISTRIBUTION_POINT: u8 = 28;
const UNKNOWN_EXTENSION: u8 = 127;

const KEY_COMPROMISE: u8 = 1;
const REMOVE_FROM_LIST: u8 = 8;

struct List {
    from_year: u16,
    until_year: u16,
    entry: Option<Vec<u8>>,
    extension: Option<Vec<u8>>,
}

impl List {
    const EMPTY: Self = Self {
        from_year: 2000,
        until_year: 4000,
        entry: None,
        extension: None,
    };

    fn revoking(subject: &Subject) -> Self {
        Self::with_entry(subject, &reason(KEY_COMPROMISE))
    }

    fn with_entry(subject: &Subject, extension: &[u8]) -> Self {
        // rcgen derives the serial number from the subject's key, whoever signs.
        let own = subject.self_signed();
        let certificate = Certificate::new(&own).expect("a certificate");
        let serial = der(INTEGER, &[certificate.fields.raw_serial()]);

        let entry = sequence(&[&serial, &start_of(2000), &sequence(&[extension])]);
        Self {
            entry: Some(entry),
            ..Self::EMPTY
        }
    }

    fn with_extension(extension: Vec<u8>) -> Self {
        Self {
            extension: Some(extension),
            ..Self::EMPTY
        }
    }

    fn with_scope(field: &[u8]) -> Self {
        Self::with_extension(extension(
            ISSUING_DISTRIBUTION_POINT,
            true,
            &sequence(&[field]),
        ))
    }

    /// Returns the list in PEM format.
    fn signed_by(&self, issuer: &Subject) -> String {
        let own = issuer.self_signed();
        let certificate = Certificate::new(&own).expect("a certificate");
        let version_2 = der(INTEGER, &[&[1]]);

        let mut fields = vec![
            version_2,
            ECDSA_WITH_SHA256.to_vec(),
            certificate.fields.subject().as_raw().to_vec(),
            start_of(self.from_year),
            start_of(self.until_year),
        ];
        if let Some(entry) = &self.entry {
            fields.push(sequence(&[entry]));
        }
        if let Some(extension) = &self.extension {
            fields.push(der(FIELD_0, &[&sequence(&[extension])]));
        }

        pem("X509 CRL", &[issuer.sign(&sequence(&[&fields.concat()]))])
    }
}

fn start_of(year: u16) -> Vec<u8> {
    der(GENERALIZED_TIME, &[format!("{year}0101000000Z").as_bytes()])
}

fn extension(number: u8, is_critical: bool, content: &[u8]) -> Vec<u8> {
    let oid = der(OBJECT_IDENTIFIER, &[&[2 * 40 + 5, 29, number]]);
    let value = der(OCTET_STRING, &[content]);
    if is_critical {
        sequence(&[&oid, &der(BOOLEAN, &[&[0xff]]), &value])
    } else {
        sequence(&[&oid, &value])
    }
}

fn reason(code: u8) -> Vec<u8> {
    extension(REASON_CODE, false, &der(ENUMERATED, &[&[code]]))
}

fn distribution_point(uri: &str) -> Vec<u8> {
    der(FIELD_0, &[&der(FIELD_0, &[&der(URI, &[uri.as_bytes()])])])
}

impl Chain {
    fn verify_with_lists(&self, of_root: &List, of_intermediate: &List) -> Result<(), String> {
        self.verify_with_file(&[
            &of_root.signed_by(&self.root),
            &of_intermediate.signed_by(&self.intermediate),
        ])
    }

    fn verify_with_file(&self, lists: &[&str]) -> Result<(), String> {
        let files = ClientFiles::trusting(&self.root);
        files.write("crl.pem", &lists.concat());
        connect(&files, WITH_LISTS, &self.tls_server())
    }
}

#[test]
fn no_certificate_of_a_chain_may_be_revoked() {
    let chain = Chain::valid();
    let taken_back = List::with_entry(&chain.server, &reason(REMOVE_FROM_LIST));

    for (case, of_root, of_intermediate, expected) in [
        ("nobody", List::EMPTY, List::EMPTY, Ok(())),
        (
            "another server",
            List::EMPTY,
            List::revoking(&Subject::server()),
            Ok(()),
        ),
        ("taken back", List::EMPTY, taken_back, Ok(())),
        (
            "server",
            List::EMPTY,
            List::revoking(&chain.server),
            REVOKED,
        ),
        (
            "intermediate",
            List::revoking(&chain.intermediate),
            List::EMPTY,
            REVOKED,
        ),
        ("root", List::revoking(&chain.root), List::EMPTY, REVOKED),
    ] {
        assert_outcome(
            chain.verify_with_lists(&of_root, &of_intermediate),
            expected,
            case,
        );
    }
}

#[test]
fn each_issuer_needs_a_list_with_its_own_name_and_signature() {
    let chain = Chain::valid();
    let of_root = List::EMPTY.signed_by(&chain.root);
    let of_intermediate = List::EMPTY.signed_by(&chain.intermediate);
    let with_other_key = List::EMPTY.signed_by(&Subject::authority("intermediate"));

    let mut renamed = Subject::authority("other");
    renamed.key = chain
        .intermediate
        .key
        .serialize_der()
        .try_into()
        .expect("a key");
    let with_other_name = List::EMPTY.signed_by(&renamed);

    for (case, lists, expected) in [
        ("both", [&*of_root, &*of_intermediate], Ok(())),
        ("only the root", [&of_root, ""], NO_LIST),
        ("only the intermediate", ["", &of_intermediate], NO_LIST),
        ("another key", [&of_root, &with_other_key], NO_LIST),
        ("another name", [&of_root, &with_other_name], NO_LIST),
    ] {
        assert_outcome(chain.verify_with_file(&lists), expected, case);
    }
}

#[test]
fn the_key_of_an_issuer_must_be_for_signing_lists() {
    let mut chain = Chain::valid();
    for (usages, expected) in [
        (vec![KeyCertSign, CrlSign], Ok(())),
        (vec![KeyCertSign], NO_LIST),
    ] {
        chain.intermediate.params.key_usages.clone_from(&usages);
        assert_outcome(
            chain.verify_with_lists(&List::EMPTY, &List::EMPTY),
            expected,
            usages,
        );
    }
}

#[test]
fn a_list_must_be_current() {
    for (from_year, until_year, expected) in [
        (2000, 4000, Ok(())),
        (2000, 2001, NO_LIST),
        (3000, 4000, NO_LIST),
    ] {
        let list = List {
            from_year,
            until_year,
            ..List::EMPTY
        };
        let verified = Chain::valid().verify_with_lists(&List::EMPTY, &list);
        assert_outcome(verified, expected, from_year..until_year);
    }
}

#[test]
fn a_list_clears_only_the_certificates_in_its_scope() {
    let chain = Chain::valid();
    for (name, field, for_server, for_intermediate) in [
        (
            "onlyContainsUserCerts",
            &b"\x81\x01\xff"[..],
            Ok(()),
            NOT_COVERED,
        ),
        ("onlyContainsCACerts", b"\x82\x01\xff", NOT_COVERED, Ok(())),
        (
            "onlySomeReasons",
            b"\x83\x02\x06\x40",
            NOT_COVERED,
            NOT_COVERED,
        ),
        ("indirectCRL", b"\x84\x01\xff", NOT_COVERED, NOT_COVERED),
        (
            "onlyContainsAttributeCerts",
            b"\x85\x01\xff",
            NOT_COVERED,
            NOT_COVERED,
        ),
    ] {
        let list = List::with_scope(field);
        assert_outcome(
            chain.verify_with_lists(&List::EMPTY, &list),
            for_server,
            name,
        );
        assert_outcome(
            chain.verify_with_lists(&list, &List::EMPTY),
            for_intermediate,
            name,
        );
    }
}

#[test]
fn the_list_of_a_distribution_point_clears_only_the_certificates_that_fully_rely_on_it() {
    const DISTRIBUTION_POINTS: &[u64] = &[2, 5, 29, 31];
    let point = distribution_point("urn:one");
    let list = List::with_scope(&point);
    let one_reason = b"\x81\x02\x06\x40";
    let other_issuer = der(FIELD_2, &[&der(URI, &[b"urn:issuer"])]);
    let common_name = b"\x31\x0a\x30\x08\x06\x03\x55\x04\x03\x0c\x01a";
    let relative_name = der(FIELD_0, &[&der(FIELD_1, &[common_name])]);

    for (case, own_point, expected) in [
        ("that point", sequence(&[&point]), Ok(())),
        (
            "another point",
            sequence(&[&distribution_point("urn:two")]),
            NOT_COVERED,
        ),
        ("a relative name", sequence(&[&relative_name]), NOT_COVERED),
        ("one reason", sequence(&[&point, one_reason]), NOT_COVERED),
        (
            "another issuer",
            sequence(&[&point, &other_issuer]),
            NOT_COVERED,
        ),
    ] {
        let mut chain = Chain::valid();
        chain
            .server
            .add_extension(DISTRIBUTION_POINTS, &sequence(&[&own_point]), false);
        assert_outcome(chain.verify_with_lists(&List::EMPTY, &list), expected, case);
    }
}

#[test]
fn a_list_with_a_rule_that_dblock_does_not_follow_clears_nothing() {
    let chain = Chain::valid();
    let content = der(INTEGER, &[&[1]]);

    for (number, is_critical, expected) in [
        (UNKNOWN_EXTENSION, false, Ok(())),
        (UNKNOWN_EXTENSION, true, NOT_COVERED),
        (DELTA_INDICATOR, false, NOT_COVERED),
        // A number is a malformed scope.
        (ISSUING_DISTRIBUTION_POINT, false, NOT_COVERED),
    ] {
        let list = List::with_extension(extension(number, is_critical, &content));
        assert_outcome(
            chain.verify_with_lists(&List::EMPTY, &list),
            expected,
            number,
        );
    }

    for (is_critical, expected) in [(false, Ok(())), (true, NOT_COVERED)] {
        let list = List::with_entry(
            &Subject::server(),
            &extension(UNKNOWN_EXTENSION, is_critical, &content),
        );
        assert_outcome(
            chain.verify_with_lists(&List::EMPTY, &list),
            expected,
            "in an entry",
        );
    }
}

#[test]
fn a_revocation_in_any_of_the_files_applies_from_the_next_connection_on() {
    let root = Subject::authority("root");
    let subject = Subject::server();
    let server = subject.certified_by(&root);
    let parameters = format!("{WITH_LISTS}&ssl-crlpath=$DIR&ssl-mode=verify-ca");

    for name in ["crl.pem", "5ed36f99.r0", "ca.pem"] {
        let files = ClientFiles::trusting(&root);
        files.write("crl.pem", &List::EMPTY.signed_by(&root));
        let tls = settings(&files, &parameters).expect("settings");
        assert_outcome(
            shake_hands(tls.client_connection(HOST, false), &server),
            Ok(()),
            name,
        );

        let before = std::fs::read_to_string(files.path(name)).unwrap_or_default();
        files.write(name, &(before + &List::revoking(&subject).signed_by(&root)));
        assert_outcome(
            shake_hands(tls.client_connection(HOST, false), &server),
            REVOKED,
            name,
        );
    }
}

#[test]
fn lists_that_cannot_be_used_do_not_turn_the_check_off() {
    let root = Subject::authority("root");
    let server = Subject::server().certified_by(&root);
    let files = ClientFiles::trusting(&root);
    files.write("crl.pem", &List::EMPTY.signed_by(&root));
    files.write("damaged.pem", &pem("X509 CRL", &[sequence(&[])]));

    for (parameters, expected) in [
        (WITH_LISTS, Ok(())),
        (
            "ssl-ca=$DIR/ca.pem&ssl-crl=$DIR/missing",
            Err("cannot read"),
        ),
        (
            "ssl-ca=$DIR/ca.pem&ssl-crl=$DIR/damaged.pem",
            Err("in the file is damaged"),
        ),
        ("ssl-ca=$DIR/ca.pem&ssl-crlpath=$DIR/missing", NO_LIST),
        (
            "ssl-mode=verify-identity&ssl-crl=$DIR/crl.pem",
            Err("to use a revocation list, set ssl-ca"),
        ),
    ] {
        assert_outcome(connect(&files, parameters, &server), expected, parameters);
    }
}

#[test]
fn a_list_that_cannot_clear_a_certificate_still_revokes_it() {
    let chain = Chain::valid();
    let of_root = List::EMPTY.signed_by(&chain.root);
    let complete = List::EMPTY.signed_by(&chain.intermediate);
    let verify = |list: &List| {
        chain.verify_with_file(&[&of_root, &complete, &list.signed_by(&chain.intermediate)])
    };

    let delta = extension(DELTA_INDICATOR, true, &der(INTEGER, &[&[1]]));
    for (case, mut list) in [
        ("one reason", List::with_scope(b"\x83\x02\x06\x40")),
        ("delta", List::with_extension(delta)),
        (
            "outdated",
            List {
                until_year: 2001,
                ..List::EMPTY
            },
        ),
    ] {
        assert_outcome(verify(&list), Ok(()), case);

        list.entry = List::revoking(&chain.server).entry;
        assert_outcome(verify(&list), REVOKED, case);
    }
}
