//! Parsing of URLs and the secrets in them, for all stores.
//!
//! The database driver's own URL parser supports neither several hosts nor the
//! options that MySQL users expect, and its errors quote the URL.

use std::fmt;

use percent_encoding::percent_decode_str;
use thiserror::Error;

use super::fields::Field;

/// A password: never shown, not even by `{:?}`.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password.
    #[must_use]
    pub fn new(text: String) -> Self {
        Self(text)
    }

    /// Returns the password, for the login only.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Returns a property of the password that its owner may have missed.
    pub(crate) fn oddity(&self) -> Option<&'static str> {
        let text = self.reveal();
        let is_quoted = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
        if text.ends_with(['\r', '\n']) {
            Some("ends with a line end, which is part of it")
        } else if text.trim() != text {
            Some("begins or ends with a blank, which is part of it")
        } else if is_quoted('"') || is_quoted('\'') {
            Some("has quotes around it, which are part of it")
        } else {
            None
        }
    }

    /// Returns where a password begins that follows its name, as in `?password=`.
    pub(crate) fn in_parameter(text: &[u8]) -> Option<usize> {
        let text = text.to_ascii_lowercase();
        let names = ["password=", "passwd=", "pass=", "pwd=", "auth="];
        (0..=text.len()).find(|&at| {
            names
                .iter()
                .any(|name| text[..at].ends_with(name.as_bytes()))
        })
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// An invalid URL, or one that names no store. The text never quotes what could be
/// part of a password.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{text}")]
pub struct UrlError {
    text: String,
    /// Whether the text names the source of the wrong value.
    is_located: bool,
}

/// Advice for a password that breaks the URL's syntax.
const ENCODE_HINT: &str = "percent-encode special characters in the password (@ as %40, / as %2F, \
                           # as %23, ? as %3F), or set DBLOCK_PASSWORD";

impl UrlError {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            is_located: false,
        }
    }

    /// Returns the error for a value whose source the text names.
    pub(super) fn located(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            is_located: true,
        }
    }

    /// Returns whether the text names the source of the wrong value. Otherwise it is
    /// the URL.
    #[must_use]
    pub fn is_located(&self) -> bool {
        self.is_located
    }

    pub(super) fn quoted() -> Self {
        Self::new(
            "it begins with a quote: remove the quotes, which 'docker --env-file' and similar \
             tools do not strip",
        )
    }
}

/// A host and a port to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) port: Option<u16>,
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            write!(f, "[{}]", self.name)?;
        } else {
            f.write_str(&self.name)?;
        }
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

/// The parts of `//[user[:password]@]host[:port][,host…]/database[?name=value…]`,
/// percent-decoded.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Parts {
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) hosts: Vec<Host>,
    pub(super) database: String,
    pub(super) parameters: Vec<(String, String)>,
}

/// Parses the part of a URL after the scheme's colon.
pub(super) fn parse(rest: &str) -> Result<Parts, UrlError> {
    let rest = rest.strip_prefix("//").ok_or_else(|| {
        UrlError::new("'//' is missing after the scheme: expected //USER@HOST[:PORT]/DATABASE")
    })?;
    if rest.contains(char::is_control) || rest.trim_end() != rest {
        return Err(UrlError::new(format!(
            "it contains a control character such as a tab or line end, or ends with a blank; \
             {ENCODE_HINT}"
        )));
    }
    if rest.contains('#') {
        return Err(UrlError::new(format!(
            "a URL must not contain '#'; {ENCODE_HINT}"
        )));
    }
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = place.split_once('/').unwrap_or((place, ""));
    let (login, hosts) = match authority.rsplit_once('@') {
        Some((login, hosts)) => (Some(login), hosts),
        None => (None, authority),
    };
    if let Some(doubt) = second_meaning(authority, login.unwrap_or_default(), path) {
        return Err(UrlError::new(doubt));
    }
    let (user, password) =
        match login.map(|l| l.split_once(':').map_or((l, None), |(u, p)| (u, Some(p)))) {
            Some((user, password)) => (
                Some(decode(user)?).filter(|user| !user.is_empty()),
                password.map(decode).transpose()?.map(Secret::new),
            ),
            None => (None, None),
        };
    let hosts = if hosts.is_empty() {
        Vec::new()
    } else {
        parse_hosts(hosts)?
    };
    if path.contains('/') {
        return Err(UrlError::new(format!(
            "the database name must not contain an unencoded '/'; {ENCODE_HINT}"
        )));
    }
    let parameters = query
        .split('&')
        .filter(|pair| !pair.is_empty())
        .map(|pair| {
            let is_switch = || Field::named(pair).is_some_and(Field::is_switch);
            let switch = || is_switch().then_some((pair, "1"));
            let (name, value) = pair.split_once('=').or_else(switch).ok_or_else(|| {
                UrlError::new(format!(
                    "each parameter after '?' must be NAME=VALUE; {ENCODE_HINT}"
                ))
            })?;
            Ok((decode(name)?, decode(value)?))
        })
        .collect::<Result<_, UrlError>>()?;
    Ok(Parts {
        user,
        password,
        hosts,
        database: decode(path)?,
        parameters,
    })
}

/// Returns what else the writer of these parts may have meant. Hosts that are meant to share
/// a lock would otherwise each get their own, without a word.
fn second_meaning(authority: &str, login: &str, path: &str) -> Option<String> {
    let user = login.split(':').next().unwrap_or_default();
    let after_first = login.split_once('@').unwrap_or_default().1;
    let is_parameter = |part: &str| part.split('=').next().and_then(Field::named).is_some();
    let doubt = if authority.contains(':') && path.contains('@') {
        return Some(format!(
            "an '@' after the first '/' may end a password or belong to the path; {ENCODE_HINT}"
        ));
    } else if user.contains(',') || after_first.contains(&format!(",{user}:")) {
        "write the login once, before the first host, as in //USER@a,b; a ',' that belongs to \
         the login is %2C"
    } else if authority.ends_with(')') {
        "write HOST:PORT without tcp(…) around it"
    } else if path.contains([',', ';']) {
        "write the path once, after the last host, as in //a,b/PATH; a ',' that belongs to the \
         path is %2C, and a ';' is %3B"
    } else if path.split('&').skip(1).any(is_parameter) {
        "write '?' before the first parameter; an '&' that belongs to the path is %26"
    } else {
        return None;
    };
    Some(doubt.to_owned())
}

/// Parses `host[:port][,host…]`.
pub(super) fn parse_hosts(text: &str) -> Result<Vec<Host>, UrlError> {
    text.split(',').map(parse_host).collect()
}

fn parse_host(text: &str) -> Result<Host, UrlError> {
    let bad_port = || {
        UrlError::new(format!(
            "the port is not a number from 1 to 65535; {ENCODE_HINT}"
        ))
    };
    let (name, port) = if let Some(inside) = text.strip_prefix('[') {
        let (address, behind) = inside
            .split_once(']')
            .ok_or_else(|| UrlError::new("']' is missing after an IPv6 address"))?;
        if address.parse::<std::net::Ipv6Addr>().is_err() {
            return Err(UrlError::new("the text in '[…]' is not an IPv6 address"));
        }
        let port = match behind.strip_prefix(':') {
            Some(port) => Some(port),
            None if behind.is_empty() => None,
            None => return Err(bad_port()),
        };
        (address, port)
    } else {
        match text.split_once(':') {
            Some((_, port)) if port.contains(':') => {
                return Err(UrlError::new(format!(
                    "more than one ':' after the host; write an IPv6 address in '[…]'; \
                     {ENCODE_HINT}"
                )));
            }
            Some((name, port)) => (name, Some(port)),
            None => (text, None),
        }
    };
    let port = match port {
        Some(digits) => Some(parse_port(digits).ok_or_else(bad_port)?),
        None => None,
    };
    let name = decode(name)?;
    if name.is_empty() {
        return Err(UrlError::new("a host name is missing"));
    }
    if name.contains(|c: char| c.is_whitespace() || c.is_control()) {
        return Err(UrlError::new("a host name must not contain blanks"));
    }
    Ok(Host { name, port })
}

pub(super) fn parse_port(digits: &str) -> Option<u16> {
    digits
        .parse()
        .ok()
        .filter(|&port| port != 0 && digits.bytes().all(|b| b.is_ascii_digit()))
}

/// Decodes `%XX`. Any other `%` stands for itself, as in the URLs of other MySQL
/// programs.
fn decode(text: &str) -> Result<String, UrlError> {
    percent_decode_str(text)
        .decode_utf8()
        .map(std::borrow::Cow::into_owned)
        .map_err(|_| UrlError::new("the percent-encoded bytes are not UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(rest: &str) -> Result<String, UrlError> {
        parse(rest).map(|parts| parts.password.expect("a password").reveal().to_owned())
    }

    #[test]
    fn all_parts() {
        let parts = parse("//u:p@h1,[::1]:33,h3:44/db%20x?socket=%2Fa%2Fb").expect("a URL");
        assert_eq!(parts.user.as_deref(), Some("u"));
        let hosts: Vec<_> = parts.hosts.iter().map(ToString::to_string).collect();
        assert_eq!(hosts, ["h1", "[::1]:33", "h3:44"]);
        assert_eq!(parts.database, "db x");
        assert_eq!(parts.parameters, [("socket".to_owned(), "/a/b".to_owned())]);
    }

    #[test]
    fn passwords_encoded_and_raw() {
        assert_eq!(
            password("//u:p%40ss%3Aw%2Fr%3Fd%23%25@h/d").as_deref(),
            Ok("p@ss:w/r?d#%")
        );
        assert_eq!(password("//u:p%w@h/d").as_deref(), Ok("p%w"));
        assert_eq!(password("//u:p%41w@h/d").as_deref(), Ok("pAw"));
        assert_eq!(password("//u:p@w@h/d").as_deref(), Ok("p@w"));
        assert_eq!(password("//u:p:w@h/d").as_deref(), Ok("p:w"));
        assert_eq!(password("//u:ä+@h/d").as_deref(), Ok("ä+"));
        assert_eq!(password("//u:@h/d").as_deref(), Ok(""));
    }

    #[test]
    fn refusals_hint_and_hide() {
        for rest in [
            "//u:s3cr#et@h/d",
            "//u:s3cr?et@h/d",
            "//u:s3cr/et@h/d",
            "//u:s3cr/e/t@h/d",
            "//u:s3cret@h:0/d",
            "//u:s3cret@h:65536/d",
            "//u:s3cret@h:+1/d",
            "//u:s3cret@[::1/d",
            "//u:s3cret@[::g]/d",
            "//u:s3cret@::1/d",
            "//u:s3cret@a b/d",
            "//u:s3cret@h,/d",
            "//u:s3cret%ff@h/d",
            "//u:s3cret@h/d?x",
            "//u:s3cret@h/d\n",
            "//u:s3cret@h/d ",
            "//u:s3cr\tet@h/d",
            "/u:s3cret@h/d",
        ] {
            let error = parse(rest).expect_err(rest).to_string();
            assert!(
                !error.contains("s3cr") && !error.contains("et@"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn a_secret_has_no_debug_text() {
        let parts = parse("//u:s3cret@h/d").expect("a URL");
        assert!(!format!("{parts:?}").contains("s3cret"));
    }
}
