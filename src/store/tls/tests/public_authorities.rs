//! Without `ssl-ca`. A made authority takes the place of those that browsers trust.

use std::sync::Arc;
use std::time::Duration;

use rcgen::KeyUsagePurpose::{CrlSign, DigitalSignature};
use rustls::RootCertStore;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::UnixTime;

use crate::store::fixtures::assert_outcome;
use crate::store::fixtures::certificates::{ClientFiles, HOST, Subject};
use crate::store::tls::files::TlsFiles;
use crate::store::tls::mode::TlsMode;
use crate::store::tls::trust::Verifier;

fn verify(server: &Subject) -> Result<(), String> {
    let root = Subject::authority("public");
    let mut public = RootCertStore::empty();
    public.add(root.self_signed().into()).expect("a root");

    let fields = ClientFiles::empty().fields("mysql", "");
    let verifier = Verifier {
        mode: TlsMode::VerifyIdentity,
        files: Arc::new(TlsFiles::read(&fields, true).expect("no files")),
        public_authorities: public.roots.leak(),
        fingerprints: Vec::new(),
        follows_libpq: false,
        algorithms: crate::store::tls::crypto_provider().signature_verification_algorithms,
    };

    let host = HOST.try_into().expect("a name");
    let in_2001 = UnixTime::since_unix_epoch(Duration::from_secs(1_000_000_000));
    verifier
        .verify_server_cert(&server.signed_by(&root).into(), &[], &host, &[], in_2001)
        .map(drop)
        .map_err(|error| format!("{error:?}"))
}

#[test]
fn the_key_of_a_server_must_be_for_tls() {
    let refused = Err("is not valid for use by TLS servers");
    for (usage, expected) in [(DigitalSignature, Ok(())), (CrlSign, refused)] {
        let mut server = Subject::server();
        server.params.key_usages = vec![usage];
        assert_outcome(verify(&server), expected, usage);
    }
}

#[test]
fn the_common_name_does_not_count() {
    let refused = Err("only in a form that dblock does not accept");
    for (alternative_name, expected) in [(HOST, Ok(())), ("127.0.0.1", refused)] {
        let server = Subject::named(HOST, &[alternative_name]);
        assert_outcome(verify(&server), expected, alternative_name);
    }
}
