//! Whom a TLS connection trusts: the authorities in `ssl-ca` alone, or those of
//! browsers if there is no such file.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::ring::{self, kx_group};
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

use super::tls::{Files, KeyFile, Mode};
use crate::store::Field;

const INVALID: &str = "a certificate in the file is damaged, or not X.509 version 3; get a new one";

/// Returns the settings for TLS.
///
/// # Errors
///
/// Returns the field whose file is invalid, and the reason.
pub(in crate::store) fn config(mode: Mode, files: &Files) -> Result<ClientConfig, (Field, String)> {
    let mut provider = ring::default_provider();
    // MySQL asks for this one, and MariaDB takes three times as long for P-384.
    provider.kx_groups = vec![kx_group::SECP256R1, kx_group::X25519, kx_group::SECP384R1];
    let provider = Arc::new(provider);
    let in_ca = |why: String| (Field::SslCa, why);
    let roots = roots(mode, files.authority.as_ref()).map_err(in_ca)?;
    let authorities = WebPkiServerVerifier::builder_with_provider(roots.into(), provider.clone())
        .build()
        .map_err(|_| in_ca(INVALID.to_owned()))?;
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|_| {
            (
                Field::SslMode,
                "this build supports no TLS version".to_owned(),
            )
        })?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Verifier { mode, authorities }));
    match &files.identity {
        Some((chain, key)) if mode != Mode::Disabled => {
            let chain = certificates(&chain.text).map_err(|why| (Field::SslCert, why))?;
            let in_key = |why: String| (Field::SslKey, why);
            let key = private_key(&key.text).map_err(in_key)?;
            let config = config.with_client_auth_cert(chain, key);
            config.map_err(|error| match error {
                Error::InvalidCertificate(_) => (Field::SslCert, INVALID.to_owned()),
                Error::InconsistentKeys(_) => {
                    in_key("it is not the key of ssl-cert; name the matching one".to_owned())
                }
                _ => in_key(
                    "unsupported key; use RSA (2048 to 4096 bits), P-256, P-384 or Ed25519"
                        .to_owned(),
                ),
            })
        }
        _ => Ok(config.with_no_client_auth()),
    }
}

fn roots(mode: Mode, authority: Option<&KeyFile>) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    match authority.filter(|_| mode.verifies()) {
        Some(file) => {
            for certificate in certificates(&file.text)? {
                roots.add(certificate).map_err(|_| INVALID)?;
            }
        }
        None => roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
    }
    Ok(roots)
}

/// Reads certificates in PEM format, or a single one in DER.
fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(file).collect();
    match (all.map_err(|error| reason(&error))?, file) {
        (all, _) if !all.is_empty() => Ok(all),
        // A SEQUENCE of more than 127 bytes, which no text begins with.
        (_, [0x30, 0x81..=0x83, ..]) => Ok(vec![file.to_vec().into()]),
        _ => Err(reason(&pem::Error::NoItemsFound)),
    }
}

/// Reads a key in PEM or DER format.
fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    PrivateKeyDer::from_pem_slice(file)
        .or_else(|error| PrivateKeyDer::try_from(file.to_vec()).map_err(|_| reason(&error)))
}

fn reason(error: &pem::Error) -> String {
    match error {
        pem::Error::NoItemsFound => "the file does not contain it in DER or PEM format".to_owned(),
        pem::Error::MissingSectionEnd { .. } => {
            "the PEM file lacks an END line; copy the whole file again".to_owned()
        }
        _ => "the PEM file is damaged or encrypted; use an intact, unencrypted copy".to_owned(),
    }
}

/// Verifies as much of a certificate as the mode asks for.
#[derive(Debug)]
struct Verifier {
    mode: Mode,
    authorities: Arc<WebPkiServerVerifier>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.mode.verifies() {
            return Ok(ServerCertVerified::assertion());
        }
        let verified = self
            .authorities
            .verify_server_cert(certificate, others, name, ocsp, now);
        match verified {
            // The name is the last thing that is checked.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.mode == Mode::VerifyCa => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if !self.mode.verifies() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        self.authorities
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if !self.mode.verifies() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        self.authorities
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_authority_is_the_only_one() {
        let authority = rcgen::generate_simple_self_signed([]).expect("a certificate");
        let file = KeyFile {
            path: "ca.pem".into(),
            text: authority.cert.pem().into_bytes(),
        };
        for mode in [Mode::VerifyCa, Mode::VerifyIdentity] {
            assert_eq!(roots(mode, Some(&file)).expect("a file").len(), 1);
        }
        let browsers = roots(Mode::VerifyIdentity, None).expect("they are built in");
        assert!(browsers.len() > 50);
    }

    #[test]
    fn der_gives_the_same_as_pem() {
        let made = rcgen::generate_simple_self_signed(["db".to_owned()]).expect("a certificate");
        let from_pem = certificates(made.cert.pem().as_bytes()).expect("PEM");
        assert_eq!(certificates(made.cert.der()), Ok(from_pem));
        let key = made.signing_key;
        let from_pem = private_key(key.serialize_pem().as_bytes()).expect("PEM");
        assert_eq!(private_key(&key.serialize_der()), Ok(from_pem));
        assert!(certificates(b"0 is no certificate").is_err());
    }
}
