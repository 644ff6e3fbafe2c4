//! Which hosts a certificate is for, and which names an authority may issue.

use rcgen::{GeneralSubtree, NameConstraints};
use x509_parser::prelude::{FromDer as _, X509Name};

use super::{Chain, WITH_CA, connect, settings, shake_hands};
use crate::store::fixtures::certificates::{ClientFiles, HOST, Subject, der, sequence};
use crate::store::fixtures::{Expected, assert_outcome};
use crate::store::tls::name::are_equal;

const ADDRESS: &str = "127.0.0.1";
const OTHER_HOST: Expected = Err(", not for ");
const WRONG_FORM: Expected = Err("only in a form that dblock does not accept");
const NOT_PERMITTED: Expected = Err("may only issue certificates for certain names");

fn verify_for(host: &str, server: &Subject, root: &Subject) -> Result<(), String> {
    let tls = settings(&ClientFiles::trusting(root), WITH_CA)?;
    shake_hands(
        tls.client_connection(host, false),
        &server.certified_by(root),
    )
}

fn permitting(domain: &str) -> Option<NameConstraints> {
    Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName(domain.into())],
        excluded_subtrees: Vec::new(),
    })
}

#[test]
fn an_alternative_name_must_match_the_host() {
    let root = Subject::authority("root");
    for (host, name, expected) in [
        (HOST, "db.a.test", Ok(())),
        (HOST, "dc.a.test", OTHER_HOST),
        (HOST, "a.test", OTHER_HOST),
        (HOST, "db.a", OTHER_HOST),
        (HOST, "my-db.a.test", OTHER_HOST),
        (HOST, "db.a.test.b.test", OTHER_HOST),
        (HOST, "*.a.test", Ok(())),
        (HOST, "*.b.test", OTHER_HOST),
        ("a.test", "*.test", WRONG_FORM),
        ("no name!", "db.a.test", OTHER_HOST),
        (ADDRESS, "127.0.0.1", Ok(())),
        (ADDRESS, "127.0.0.2", OTHER_HOST),
        ("::1", "::1", Ok(())),
        ("::1", "::2", OTHER_HOST),
    ] {
        let server = Subject::named("server", &[name]);
        assert_outcome(verify_for(host, &server, &root), expected, (host, name));
    }
}

#[test]
fn the_common_name_counts_only_without_alternative_names() {
    let root = Subject::authority("root");
    for (host, common_name, names, expected) in [
        (HOST, HOST, &[][..], Ok(())),
        (HOST, "other.a.test", &[], OTHER_HOST),
        (HOST, HOST, &["other.a.test"], OTHER_HOST),
        (ADDRESS, ADDRESS, &[], Ok(())),
        (ADDRESS, ADDRESS, &["127.0.0.2"], OTHER_HOST),
        (ADDRESS, ADDRESS, &["other.a.test"], WRONG_FORM),
    ] {
        let server = Subject::named(common_name, names);
        assert_outcome(
            verify_for(host, &server, &root),
            expected,
            (common_name, names),
        );
    }
}

#[test]
fn an_authority_may_issue_only_the_names_that_its_constraints_permit() {
    for (domain, expected) in [("a.test", Ok(())), ("b.test", NOT_PERMITTED)] {
        let mut chain = Chain::valid();
        chain.root.params.name_constraints = permitting(domain);
        assert_outcome(chain.verify(), expected, "root");

        let mut chain = Chain::valid();
        chain.intermediate.params.name_constraints = permitting(domain);
        assert_outcome(chain.verify(), expected, "intermediate");
    }
}

#[test]
fn the_constraints_of_a_root_also_bind_a_trusted_intermediate() {
    for (domain, expected) in [("a.test", Ok(())), ("b.test", NOT_PERMITTED)] {
        let mut chain = Chain::valid();
        chain.root.params.name_constraints = permitting(domain);
        let server = chain.tls_server();
        let files = ClientFiles::empty();
        files.write_certificates(
            "ca.pem",
            &[server.certificates[1].clone(), chain.root.self_signed()],
        );

        assert_outcome(connect(&files, WITH_CA, &server), expected, domain);
    }
}

#[test]
fn a_chain_is_refused_if_its_constraints_cannot_be_checked() {
    let mut chain = Chain::valid();
    chain.server.add_critical_policy();
    assert_eq!(chain.verify(), Ok(()));

    chain.root.params.name_constraints = permitting("b.test");
    assert_outcome(
        chain.verify(),
        Err("which dblock cannot apply"),
        "constrained",
    );
}

#[test]
fn a_common_name_cannot_evade_the_constraints() {
    let mut chain = Chain::valid();
    chain.server = Subject::named(HOST, &[ADDRESS]);
    assert_eq!(chain.verify(), Ok(()));

    chain.root.params.name_constraints = permitting("b.test");
    assert_outcome(chain.verify(), WRONG_FORM, "root");

    chain.intermediate.params.name_constraints = chain.root.params.name_constraints.take();
    assert_outcome(chain.verify(), WRONG_FORM, "intermediate");
}

#[test]
fn an_address_that_is_written_as_a_host_name_cannot_evade_the_constraints() {
    let mut server = Subject::server();
    let as_host_name = ADDRESS.try_into().expect("ASCII");
    server.params.subject_alt_names = vec![rcgen::SanType::DnsName(as_host_name)];
    let mut root = Subject::authority("root");
    assert_eq!(verify_for(ADDRESS, &server, &root), Ok(()));

    let loopback = "127.0.0.0/8".parse().expect("a subnet");
    root.params.name_constraints = Some(NameConstraints {
        permitted_subtrees: Vec::new(),
        excluded_subtrees: vec![GeneralSubtree::IpAddress(loopback)],
    });
    assert_outcome(
        verify_for(ADDRESS, &server, &root),
        WRONG_FORM,
        "constrained",
    );
}

#[test]
fn unreadable_constraints_do_not_count_as_none() {
    let mut chain = Chain::valid();
    chain.server.add_critical_policy();
    assert_eq!(chain.verify(), Ok(()));

    let (name_constraints, null) = (&[2, 5, 29, 30], b"\x05\x00");
    chain.root.add_extension(name_constraints, null, false);
    assert_outcome(
        chain.verify(),
        Err("which dblock cannot apply"),
        "unreadable",
    );
}

#[test]
fn of_two_common_names_only_the_last_counts() {
    let root = Subject::authority("root");
    for (first, last, expected) in [("other", HOST, Ok(())), (HOST, "other", WRONG_FORM)] {
        let mut server = Subject::named(first, &[]);
        // Under its usual name, rcgen would replace the first.
        let common_name = rcgen::DnType::CustomDnType(vec![2, 5, 4, 3]);
        server.params.distinguished_name.push(common_name, last);

        assert_outcome(verify_for(HOST, &server, &root), expected, last);
    }
}

#[test]
fn names_that_are_no_text_are_compared_by_their_bytes() {
    let (set, octet_string, common_name) = (0x31, 4, b"\x06\x03\x55\x04\x03");
    let encoded = [b"a", b"b"].map(|value| {
        let attribute = sequence(&[common_name, &der(octet_string, &[value])]);
        sequence(&[&der(set, &[&attribute])])
    });
    let [one, other] = encoded
        .each_ref()
        .map(|name| X509Name::from_der(name).expect("a name").1);

    assert!(are_equal(&one, &one));
    assert!(!are_equal(&one, &other));
}
