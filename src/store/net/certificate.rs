//! The fields of an X.509 certificate (RFC 5280, 4.1) that rustls does not expose. Unlike
//! rustls, this also reads version 1. Pure.

use std::iter;

use jiff::Timestamp;
use rustls::CertificateError;
use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};

/// The last numbers of extensions' identifiers, after 2.5.29.
pub(super) const ALT_NAMES: u8 = 17;
const BASIC_CONSTRAINTS: u8 = 19;
pub(super) const NAME_CONSTRAINTS: u8 = 30;

const SEQUENCE: u8 = 0x30;
const BITS: u8 = 0x03;
const IDENTIFIER: u8 = 0x06;

/// A certificate. Reading one verifies nothing.
pub(crate) struct Certificate<'a> {
    signed: &'a [u8],
    /// The content of the signature's `AlgorithmIdentifier`.
    pub(crate) algorithm: &'a [u8],
    signature: &'a [u8],
    pub(super) is_version_1: bool,
    pub(super) issuer: &'a [u8],
    validity: &'a [u8],
    subject: &'a [u8],
    /// The content of `SubjectPublicKeyInfo`.
    pub(super) key: &'a [u8],
    extensions: &'a [u8],
}

impl<'a> Certificate<'a> {
    pub(crate) fn new(der: &'a [u8]) -> Option<Self> {
        let (whole, _) = element(der, SEQUENCE)?;
        let (body, after) = element(whole, SEQUENCE)?;
        let (algorithm, signature) = element(after, SEQUENCE)?;
        let version = element(body, 0xa0);
        let fields: Vec<_> = elements(version.map_or(body, |(_, rest)| rest)).collect();
        let (&[_serial, _, issuer, validity, subject, key], more) = fields.split_first_chunk()?;
        Some(Self {
            signed: whole.strip_suffix(after)?,
            algorithm,
            signature: bits(signature)?,
            is_version_1: version.is_none() && more.is_empty(),
            issuer,
            validity,
            subject,
            key,
            extensions: more
                .last()
                .and_then(|last| elements(last).next())
                .unwrap_or_default(),
        })
    }

    pub(super) fn extension(&self, number: u8) -> Option<&'a [u8]> {
        elements(self.extensions).find_map(|pair| value(pair, [0x55, 29, number]))
    }

    /// Returns the subject's most specific common name (CN).
    pub(super) fn common_name(&self) -> Option<&'a str> {
        let pairs = elements(self.subject).flat_map(elements);
        str::from_utf8(pairs.filter_map(|pair| value(pair, [0x55, 4, 3])).last()?).ok()
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.issuer == self.subject
    }

    /// Returns whether it may issue certificates. Old roots have no extension to say so.
    pub(super) fn is_authority(&self) -> bool {
        match self.extension(BASIC_CONSTRAINTS) {
            Some(constraints) => matches!(constraints, [SEQUENCE, _, 1, 1, 1..=255, ..]),
            None => self.is_self_issued(),
        }
    }

    pub(super) fn is_signed_by(&self, key: &[u8], with: Algorithm) -> bool {
        *with.signature_alg_id() == *self.algorithm
            && verifies(key, with, self.signed, self.signature)
    }

    pub(super) fn check_dates(&self, now: UnixTime) -> Result<(), CertificateError> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        match elements(self.validity).map(seconds).collect::<Vec<_>>()[..] {
            [Some(first), _] if now < first => Err(CertificateError::NotValidYet),
            [_, Some(last)] if now > last => Err(CertificateError::Expired),
            [Some(_), Some(_)] => Ok(()),
            _ => Err(CertificateError::BadEncoding),
        }
    }
}

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// Returns whether the owner of a key, as in [`Certificate::key`], has signed a message.
pub(super) fn verifies(key: &[u8], with: Algorithm, message: &[u8], signature: &[u8]) -> bool {
    element(key, SEQUENCE)
        .filter(|(kind, _)| **kind == *with.public_key_alg_id())
        .and_then(|(_, key)| bits(key))
        .is_some_and(|key| with.verify_signature(key, message, signature).is_ok())
}

/// Parses a time. Years of two digits are 1950 to 2049.
fn seconds(time: &[u8]) -> Option<i64> {
    let time = str::from_utf8(time).ok()?;
    let century = match time.len() {
        13 if time < "50" => "20",
        13 => "19",
        _ => "",
    };
    // The last days of 9999, which stand for no end, are beyond a timestamp's range.
    let time = format!("{century}{}+0000", time.strip_suffix('Z')?);
    let time = Timestamp::strptime("%Y%m%d%H%M%S%z", time.as_str().min("99990101000000+0000"));
    Some(time.ok()?.as_second())
}

/// Returns the value of an attribute or extension, if it has this identifier.
fn value(pair: &[u8], identifier: [u8; 3]) -> Option<&[u8]> {
    let (found, rest) = element(pair, IDENTIFIER)?;
    elements(rest).last().filter(|_| found == identifier)
}

fn bits(der: &[u8]) -> Option<&[u8]> {
    element(der, BITS)?.0.strip_prefix(&[0])
}

/// Returns the contents of consecutive DER elements.
fn elements(mut der: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        let (content, rest) = element(der, *der.first()?)?;
        der = rest;
        Some(content)
    })
}

/// Returns the content of the DER element with this tag, and what follows it.
pub(crate) fn element(der: &[u8], tag: u8) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match der.strip_prefix(&[tag])? {
        [length @ 0..=0x7f, rest @ ..] | [0x81, length, rest @ ..] => ([0, *length], rest),
        [0x82, high, low, rest @ ..] => ([*high, *low], rest),
        _ => return None,
    };
    rest.split_at_checked(u16::from_be_bytes(length).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_two_forms() {
        assert_eq!(seconds(b"700101000001Z"), Some(1));
        assert_eq!(seconds(b"491231235959Z"), Some(2_524_607_999));
        assert_eq!(seconds(b"20500101000000Z"), Some(2_524_608_000));
        assert!(seconds(b"99991231235959Z") > Some(1 << 37));
        assert_eq!(seconds(b"701301000001Z"), None);
    }

    #[test]
    fn no_damaged_certificate_keeps_its_signature() {
        let made = rcgen::generate_simple_self_signed(["db".to_owned()]).expect("a certificate");
        let der = made.cert.der().to_vec();
        let key = Certificate::new(&der).expect("a certificate").key;
        let all = rustls::crypto::ring::default_provider()
            .signature_verification_algorithms
            .all;
        let is_good = |der: &[u8]| {
            Certificate::new(der).is_some_and(|read| {
                read.check_dates(UnixTime::now()).is_ok()
                    && read.common_name().is_some()
                    && read.extension(ALT_NAMES).is_some()
                    && all.iter().any(|with| read.is_signed_by(key, *with))
            })
        };
        assert!(is_good(&der));
        for place in 0..der.len() {
            let mut damaged = der.clone();
            damaged[place] ^= 0x81;
            assert!(!is_good(&damaged) && !is_good(&der[..place]), "{place}");
        }
    }
}
