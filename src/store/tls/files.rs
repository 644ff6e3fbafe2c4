//! The files of certificates, keys and revocation lists.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{CertificateRevocationList, FromDer as _};

use super::certificate::Certificate;
use crate::problem::{Problem, problem};
use crate::store::{Field, Fields, UrlError};
use crate::system::errors::describe;
use crate::system::files::{self, expand_home, undo_windows_encoding};

fn damaged_certificate() -> Problem {
    problem!(
        "a certificate in the file is damaged or truncated",
        "copy the whole file again"
    )
}

/// A file with certificates or a key, and what it contains.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeyFile {
    pub(crate) path: PathBuf,
    pub(crate) text: Vec<u8>,
}

impl KeyFile {
    /// Reads the file in a field, if there is one.
    pub(crate) fn new(fields: &Fields, field: Field) -> Result<Option<Self>, UrlError> {
        fields
            .non_empty(field)
            .map(|path| Self::from_path(path).map_err(|why| fields.invalid_value(field, why)))
            .transpose()
    }

    fn from_path(path: &str) -> Result<Self, Problem> {
        Self::read(expand_home(path.as_ref()))
            .map_err(|error| describe(&error).prefixed(format!("cannot read {path}: ")))
    }

    fn read(path: PathBuf) -> io::Result<Self> {
        let mut text = files::read(&path)?;
        // `cat` joins files with their byte order marks, and adds no missing newline.
        let pem = String::from_utf8_lossy(&undo_windows_encoding(&text))
            .replace('\u{feff}', "")
            .replace("----------BEGIN", "-----\n-----BEGIN");
        if pem.contains("-----BEGIN") {
            text = pem
                .lines()
                .map(str::trim)
                .collect::<Vec<_>>()
                .join("\n")
                .into();
        }
        Ok(Self { path, text })
    }
}

/// The contents of all files that the TLS settings name.
#[derive(PartialEq, Eq)]
pub(super) struct TlsFiles {
    /// From `ssl-ca` and `ssl-capath`. Empty if the public CAs are trusted.
    pub(super) authorities: Vec<CertificateDer<'static>>,
    /// From `ssl-crl` and `ssl-crlpath`, if revocation is checked.
    pub(super) lists: Option<Vec<Vec<u8>>>,
    /// The files with the client's certificate and with its key.
    identity: Option<(KeyFile, KeyFile)>,
}

impl TlsFiles {
    /// Reads the files. The CAs and revocation lists are used only if the server is to be
    /// `verified`.
    pub(super) fn read(fields: &Fields, verified: bool) -> Result<Self, UrlError> {
        let authority = KeyFile::new(fields, Field::SslCa)?;
        let chain = KeyFile::new(fields, Field::SslCert)?;
        let key = KeyFile::new(fields, Field::SslKey)?;

        let identity = match (chain, key) {
            (Some(chain), Some(key)) => Some((chain, key)),
            // As with MySQL's clients, one file may contain both.
            (Some(file), None) | (None, Some(file)) => Some((file.clone(), file)),
            (None, None) => None,
        };
        let mut files = Self {
            authorities: Vec::new(),
            lists: None,
            identity,
        };

        if verified {
            files.lists = revocation_lists(fields)?;
            // As in OpenSSL, revocation lists in the `ssl-ca` file count once revocation is
            // checked.
            if let (Some(lists), Some(file)) = (&mut files.lists, &authority) {
                lists.extend(parse_revocation_lists(file).unwrap_or_default());
            }
            files.authorities = load_authorities(fields, authority)?;
        }

        if files.lists.is_some() && files.authorities.is_empty() {
            let why = "to use a revocation list, set ssl-ca to the certificate of the authority \
                that issued the list";
            return Err(fields.invalid_value(Field::SslMode, why));
        }
        Ok(files)
    }

    /// Returns whether a second read would find the same files.
    pub(super) fn can_be_read_again(fields: &Fields) -> bool {
        let named = [
            fields.get(Field::SslCa),
            fields.get(Field::SslCert),
            fields.get(Field::SslKey),
            fields.non_empty(Field::SslCrl),
        ];
        named
            .into_iter()
            .flatten()
            .all(|path| !files::is_stream(&expand_home(path.as_ref())))
    }

    pub(super) fn has_identity(&self) -> bool {
        self.identity.is_some()
    }

    /// Pairs the client certificate with its key. rustls would refuse one of version 1.
    pub(super) fn identity(
        &self,
        provider: &CryptoProvider,
    ) -> Result<Option<CertifiedKey>, (Field, Problem)> {
        let Some((chain_file, key_file)) = &self.identity else {
            return Ok(None);
        };

        let chain = parse_certificates(&chain_file.text).map_err(|why| (Field::SslCert, why))?;
        let own =
            Certificate::new(&chain[0]).ok_or_else(|| (Field::SslCert, damaged_certificate()))?;

        let key_der = parse_private_key(&key_file.text).map_err(|why| (Field::SslKey, why))?;
        let Ok(key) = provider.key_provider.load_private_key(key_der) else {
            let why = problem!(
                "unsupported key",
                "use RSA (2048 to 4096 bits), P-256, P-384 or Ed25519"
            );
            return Err((Field::SslKey, why));
        };

        let public = own.fields.public_key().raw;
        if key.public_key().is_some_and(|key| *key != *public) {
            let why = problem!(
                "this key does not match the certificate in ssl-cert",
                "specify that certificate's private key"
            );
            return Err((Field::SslKey, why));
        }
        Ok(Some(CertifiedKey::new(chain, key)))
    }
}

fn load_authorities(
    fields: &Fields,
    file: Option<KeyFile>,
) -> Result<Vec<CertificateDer<'static>>, UrlError> {
    let mut all = match file {
        Some(file) => {
            parse_certificates(&file.text).map_err(|why| fields.invalid_value(Field::SslCa, why))?
        }
        None => Vec::new(),
    };

    if let Some(directory) = fields.non_empty(Field::SslCapath) {
        for file in hashed_files(directory, "") {
            all.extend(parse_certificates(&file.text).unwrap_or_default());
        }
        if all.is_empty() {
            let why = problem!(
                "{directory} has no certificates with hashed file names",
                "run 'openssl rehash' on the directory"
            );
            return Err(fields.invalid_value(Field::SslCapath, why));
        }
    }
    Ok(all)
}

/// Returns the lists in `ssl-crl` and `ssl-crlpath`, or `None` if neither is set.
fn revocation_lists(fields: &Fields) -> Result<Option<Vec<Vec<u8>>>, UrlError> {
    let mut all = None;
    if let Some(path) = fields.non_empty(Field::SslCrl) {
        let file =
            KeyFile::from_path(path).map_err(|why| fields.invalid_value(Field::SslCrl, why))?;
        let lists = parse_revocation_lists(&file)
            .map_err(|why| fields.invalid_value(Field::SslCrl, why))?;
        all = Some(lists);
    }
    if let Some(directory) = fields.non_empty(Field::SslCrlpath) {
        let lists = all.get_or_insert_default();
        for file in hashed_files(directory, "r") {
            lists.extend(parse_revocation_lists(&file).unwrap_or_default());
        }
    }
    Ok(all)
}

fn parse_revocation_lists(file: &KeyFile) -> Result<Vec<Vec<u8>>, Problem> {
    let all = parse_pem_or_der::<CertificateRevocationListDer<'_>>(&file.text)?;
    let are_intact = all
        .iter()
        .all(|der| CertificateRevocationList::from_der(der).is_ok());
    if !are_intact {
        return Err(problem!(
            "a revocation list in the file is damaged",
            "copy the whole file again"
        ));
    }
    Ok(all.iter().map(|der| der.to_vec()).collect())
}

/// Reads the files that OpenSSL would find in a directory. Like OpenSSL, it ignores those that it
/// cannot read.
fn hashed_files(directory: &str, kind: &str) -> impl Iterator<Item = KeyFile> {
    let mut paths = match fs::read_dir(expand_home(Path::new(directory))) {
        Ok(entries) => entries
            .flatten()
            .map(|entry| entry.path())
            .filter(|path| has_hashed_name(path, kind) && path.is_file())
            .collect(),
        Err(_) => Vec::new(),
    };
    paths.sort();
    paths.into_iter().flat_map(KeyFile::read)
}

/// Returns whether a file's name is eight hex digits, a dot, the letter of its `kind` and a number:
/// `5ed36f99.0` for a certificate, `5ed36f99.r0` for a revocation list.
fn has_hashed_name(path: &Path, kind: &str) -> bool {
    let Some(name) = path.file_name().and_then(|name| name.to_str()) else {
        return false;
    };
    let Some((hash, extension)) = name.split_once('.') else {
        return false;
    };

    let is_hash = hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok();
    let has_number = extension
        .strip_prefix(kind)
        .is_some_and(|number| number.parse::<u16>().is_ok());
    is_hash && has_number
}

fn parse_certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, Problem> {
    let all: Vec<CertificateDer<'_>> = parse_pem_or_der(file)?;
    let are_intact = all.iter().all(|der| Certificate::new(der).is_some());
    if are_intact {
        Ok(all)
    } else {
        Err(damaged_certificate())
    }
}

/// Reads objects in PEM format, or a single one in DER.
fn parse_pem_or_der<T: PemObject + From<Vec<u8>>>(file: &[u8]) -> Result<Vec<T>, Problem> {
    let from_pem = T::pem_slice_iter(file)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| describe_pem_error(&error))?;
    if !from_pem.is_empty() {
        return Ok(from_pem);
    }

    match file {
        // A SEQUENCE of more than 127 bytes, which no text begins with.
        [0x30, 0x81..=0x83, ..] => Ok(vec![file.to_vec().into()]),
        _ => Err(describe_pem_error(&pem::Error::NoItemsFound)),
    }
}

/// Reads a key in PEM or DER format.
fn parse_private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, Problem> {
    PrivateKeyDer::from_pem_slice(file).or_else(|error| {
        PrivateKeyDer::try_from(file.to_vec()).map_err(|_| describe_pem_error(&error))
    })
}

fn describe_pem_error(error: &pem::Error) -> Problem {
    match error {
        pem::Error::NoItemsFound => "the file does not contain the expected certificate, key or \
            revocation list in unencrypted PEM or DER format"
            .into(),
        pem::Error::MissingSectionEnd { .. } => {
            problem!(
                "the PEM file lacks an END line",
                "copy the whole file again"
            )
        }
        _ => problem!(
            "the PEM file is damaged or encrypted",
            "use an intact, unencrypted copy"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn der_gives_the_same_as_pem() {
        let made = rcgen::generate_simple_self_signed(["db".to_owned()]).expect("a certificate");
        let from_pem = parse_certificates(made.cert.pem().as_bytes()).expect("PEM");
        assert_eq!(parse_certificates(made.cert.der()), Ok(from_pem));
        let key = made.signing_key;
        let from_pem = parse_private_key(key.serialize_pem().as_bytes()).expect("PEM");
        assert_eq!(parse_private_key(&key.serialize_der()), Ok(from_pem));
        assert!(parse_certificates(b"0 is no certificate").is_err());
    }
}
