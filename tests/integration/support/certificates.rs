//! Certificate authorities and certificates for TLS.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
};
use rustls::ServerConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

/// An authority, and the file with its certificate.
pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

/// A certificate and its key, as PEM.
pub(crate) struct Certificate {
    pub(crate) chain: String,
    pub(crate) key: String,
}

impl Authority {
    /// Makes an authority.
    pub(crate) fn new(name: &str) -> Self {
        let mut params = params(name, &[]);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let own = params.self_signed(&key).expect("a certificate");
        Self {
            pem: own.pem(),
            issuer: Issuer::new(params, key),
        }
    }

    /// Returns the authority's certificate.
    pub(crate) fn pem(&self) -> &str {
        &self.pem
    }

    /// Writes the authority's certificate to a file.
    pub(crate) fn write(&self, folder: &Path, name: &str) {
        fs::write(folder.join(name), &self.pem).expect("the file can be written");
    }

    /// Issues a certificate for these hosts.
    pub(crate) fn issue(&self, name: &str, hosts: &[&str]) -> Certificate {
        self.sign(params(name, hosts))
    }

    /// Issues a certificate that expires after `life`. A server may refuse to
    /// start with one that has expired.
    pub(crate) fn issue_for(&self, life: Duration, name: &str, hosts: &[&str]) -> Certificate {
        let mut params = params(name, hosts);
        let now = SystemTime::now();
        params.not_before = (now - Duration::from_secs(86_400)).into();
        params.not_after = (now + life).into();
        self.sign(params)
    }

    fn sign(&self, params: CertificateParams) -> Certificate {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let signed = params.signed_by(&key, &self.issuer).expect("a certificate");
        Certificate {
            chain: signed.pem(),
            key: key.serialize_pem(),
        }
    }
}

fn params(name: &str, hosts: &[&str]) -> CertificateParams {
    let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
    let mut params = CertificateParams::new(hosts).expect("the names are names");
    params.distinguished_name.push(DnType::CommonName, name);
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    params
}

impl Certificate {
    /// Writes both into files, `NAME.pem` and `NAME-key.pem`.
    pub(crate) fn write(&self, folder: &Path, name: &str) {
        let write = |end: &str, text: &str| {
            let path = folder.join(format!("{name}{end}"));
            fs::write(path, text).expect("the file can be written");
        };
        write(".pem", &self.chain);
        write("-key.pem", &self.key);
    }
}

/// Returns the configuration of a TLS server that presents this certificate.
pub(crate) fn server_config(key: CertifiedKey) -> ServerConfig {
    #[expect(deprecated, reason = "dblock uses ring too")]
    let provider = rustls::crypto::ring::default_provider();
    ServerConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("ring supports them")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
}
