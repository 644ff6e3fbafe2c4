//! The names of subjects and issuers: comparing them, and showing them. Pure.

use x509_parser::asn1_rs::Tag;
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

use crate::store::quotation::quote;

/// Compares names as OpenSSL does: string types, ASCII case and surplus spaces do not count.
pub(super) fn are_equal(one: &X509Name<'_>, other: &X509Name<'_>) -> bool {
    if attribute_counts(one) != attribute_counts(other) {
        return false;
    }
    one.iter_attributes()
        .zip(other.iter_attributes())
        .all(|(one, other)| is_same_attribute(one, other))
}

/// Returns the number of attributes in each part of a name: `[1, 2]` for `O=a, OU=b + CN=c`.
fn attribute_counts(name: &X509Name<'_>) -> Vec<usize> {
    name.iter().map(|part| part.iter().count()).collect()
}

fn is_same_attribute(one: &AttributeTypeAndValue<'_>, other: &AttributeTypeAndValue<'_>) -> bool {
    let is_same_value = match (normalized_text(one), normalized_text(other)) {
        (Some(one), Some(other)) => one == other,
        _ => one.attr_value() == other.attr_value(),
    };
    one.attr_type() == other.attr_type() && is_same_value
}

fn normalized_text(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let text = text_of(attribute)?.to_ascii_lowercase();
    Some(text.split_ascii_whitespace().collect::<Vec<_>>().join(" "))
}

/// Returns the value of an attribute, if it is a string.
fn text_of(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let bytes_per_letter = match attribute.attr_value().tag() {
        // OpenSSL reads this type as Latin-1.
        Tag::T61String => 1,
        Tag::BmpString => 2,
        Tag::UniversalString => 4,
        _ => return attribute.as_str().ok().map(str::to_owned),
    };

    let mut text = String::new();
    for bytes in attribute.as_slice().chunks(bytes_per_letter) {
        if bytes.len() != bytes_per_letter {
            return None;
        }
        let code_point = bytes
            .iter()
            .fold(0, |sum, &byte| sum << 8 | u32::from(byte));
        text.push(char::from_u32(code_point)?);
    }
    Some(text)
}

/// Returns a subject or issuer for a message.
pub(super) fn describe(name: &X509Name<'_>) -> String {
    let common = name.iter_common_name().last().and_then(text_of);
    format!("'{}'", quote(&common.unwrap_or_else(|| name.to_string())))
}
