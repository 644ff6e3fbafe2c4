//! The JSON of etcd's gateway.

use std::fmt::Display;
use std::str::FromStr;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};

/// Any response. The gateway omits empty fields anyway, so one type serves all requests.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Body {
    pub(super) header: Option<BodyHeader>,
    // auth/authenticate
    pub(super) token: Option<String>,
    // kv/range
    pub(super) kvs: Vec<KeyValue>,
    pub(super) more: bool,
    /// How many keys the range has, including those that a filter or a limit has left out of `kvs`.
    #[serde(deserialize_with = "number")]
    pub(super) count: u64,
    // kv/txn
    pub(super) succeeded: bool,
    pub(super) responses: Vec<Body>,
    pub(super) response_range: Option<Box<Body>>,
    // lease/grant, lease/keepalive
    #[serde(rename = "ID", deserialize_with = "number")]
    pub(super) id: i64,
    /// 0 if the lease has ended.
    #[serde(rename = "TTL", deserialize_with = "number")]
    pub(super) ttl: i64,
    // The envelope of streams: lease/keepalive, watch
    pub(super) result: Option<Box<Body>>,
    pub(super) error: Option<IgnoredAny>,
    // watch
    pub(super) created: bool,
    pub(super) events: Vec<KeyEvent>,
    pub(super) canceled: bool,
    // maintenance/status
    pub(super) version: String,
    /// Alarms, among others.
    pub(super) errors: Vec<String>,
    // cluster/member/list
    pub(super) members: Vec<serde_json::Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct BodyHeader {
    pub(super) cluster_id: String,
    #[serde(deserialize_with = "number")]
    pub(super) revision: i64,
}

/// A key and its value.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct KeyValue {
    #[serde(deserialize_with = "bytes")]
    pub(super) key: Vec<u8>,
    #[serde(deserialize_with = "bytes")]
    pub(super) value: Vec<u8>,
    #[serde(deserialize_with = "number")]
    pub(super) mod_revision: u64,
    #[serde(deserialize_with = "number")]
    pub(super) lease: i64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct KeyEvent {
    pub(super) r#type: String,
    pub(super) kv: KeyValue,
}

/// Encodes a key or a value.
pub(super) fn encode_base64(bytes: impl AsRef<[u8]>) -> String {
    BASE64_STANDARD.encode(bytes)
}

fn bytes<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    let text = String::deserialize(from)?;
    BASE64_STANDARD.decode(text).map_err(D::Error::custom)
}

/// Reads a 64-bit number, which the gateway sends as a string.
fn number<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(from: D) -> Result<T, D::Error> {
    String::deserialize(from)?.parse().map_err(D::Error::custom)
}
