//! Splitting a URL. Pure. Nothing here fails or decodes: `store/net/url.rs` does both.
//!
//! There are two readings, which differ on purpose if a password has an unencoded `/` or `?`.
//! [`UrlParts`] ends the login before either, as RFC 3986 does, and is for using a URL.
//! [`longest_login`] and [`password_span`] go on to the last `@`, and are for hiding what may be
//! secret, even in a URL that dblock would refuse.
//!
//! The keys of `dblock crontab` depend on the second reading, through `masking::has_password`. So it
//! must go on finding the same passwords for that caller.

use std::ops::Range;

/// What separates the scheme from the rest.
pub(crate) const AFTER_SCHEME: &str = "://";

/// The parts of `[login@]hosts[/path][?query]`, as written. A missing part is empty.
#[derive(Clone, Copy)]
pub(crate) struct UrlParts<'a> {
    /// The login and the hosts together.
    pub(crate) authority: &'a str,
    pub(crate) login: &'a str,
    pub(crate) hosts: &'a str,
    /// With its leading slash.
    pub(crate) path: &'a str,
    pub(crate) query: &'a str,
}

impl<'a> UrlParts<'a> {
    /// Splits the text that follows the `//` of a URL.
    pub(crate) fn parse(rest: &'a str) -> Self {
        let (place, query) = split_query(rest).unwrap_or((rest, ""));
        let (authority, path) = place.split_at(place.find('/').unwrap_or(place.len()));
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        Self {
            authority,
            login,
            hosts,
            path,
            query,
        }
    }

    /// Returns the path without its leading slash.
    #[cfg(feature = "net")]
    pub(crate) fn relative_path(&self) -> &'a str {
        self.path.strip_prefix('/').unwrap_or(self.path)
    }

    pub(crate) fn user(&self) -> &'a str {
        self.login
            .split_once(':')
            .map_or(self.login, |(user, _)| user)
    }

    pub(crate) fn password(&self) -> Option<&'a str> {
        self.login.split_once(':').map(|(_, password)| password)
    }
}

/// Splits a text around its first `://`. Other words may precede the scheme in the first half.
pub(crate) fn split_scheme(text: &str) -> Option<(&str, &str)> {
    text.split_once(AFTER_SCHEME)
}

/// Returns whether a character is ignored in front of a URL.
pub(crate) fn is_padding(c: char) -> bool {
    c.is_whitespace() || c == '\u{feff}'
}

/// Returns dblock's name for another client's scheme. Only drivers may follow a `+`:
/// `+srv`, `+sentinel` or `+ssl` would change the meaning.
pub(crate) fn canonical_scheme(scheme: &str) -> String {
    const DRIVERS: &str = "pymysql mysqldb mysqlconnector mariadbconnector aiomysql asyncmy \
                           psycopg psycopg2 asyncpg pg8000";

    let scheme = scheme.to_ascii_lowercase();
    let without_driver = match scheme.split_once('+') {
        Some((name, driver)) if DRIVERS.split(' ').any(|known| known == driver) => name,
        _ => &scheme,
    };

    let own = match without_driver {
        "mariadb" | "mysql2" | "trilogy" => "mysql",
        "postgresql" | "pgsql" | "postgis" => "postgres",
        "sqlite3" => "sqlite",
        "valkey" => "redis",
        "valkeys" => "rediss",
        "zk" => "zookeeper",
        other => other,
    };
    own.to_owned()
}

/// Returns whether a login without a colon may be a password, as for redis-cli(1).
pub(crate) fn takes_password_alone(scheme: &str) -> bool {
    canonical_scheme(scheme).starts_with("redis")
}

/// Splits a URL around the `?` that begins its query, if it has one.
pub(crate) fn split_query(url: &str) -> Option<(&str, &str)> {
    url.split_once('?')
}

/// Returns the names and values in a query. It skips parameters without an `=`.
pub(crate) fn query_parameters(query: &str) -> impl Iterator<Item = (&str, &str)> {
    query.split('&').filter_map(|pair| pair.split_once('='))
}

/// Normalises the name of a parameter, which clients spell in many ways.
pub(crate) fn normalise_parameter_name(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}

/// Returns all that may be the login in the text after `://`: everything before the last `@`.
/// It takes bytes, because an argument need not be UTF-8.
pub(crate) fn longest_login(rest: &[u8]) -> Option<&[u8]> {
    let end = rest.iter().rposition(|&byte| byte == b'@')?;
    Some(&rest[..end])
}

/// Returns where a password may be in the text after `://`: in the login, in a parameter, or from
/// one to the other. With `may_stand_alone`, a login without a colon counts as a password.
pub(crate) fn password_span(rest: &[u8], may_stand_alone: bool) -> Option<Range<usize>> {
    let in_login = password_in_login(rest, may_stand_alone).filter(|span| !span.is_empty());
    // There is no telling where an unencoded password ends.
    let in_parameter = password_in_parameter(rest)
        .map(|start| start..rest.len())
        .filter(|span| !span.is_empty());

    match (in_login, in_parameter) {
        (Some(login), Some(parameter)) => Some(login.start.min(parameter.start)..parameter.end),
        (Some(span), None) | (None, Some(span)) => Some(span),
        (None, None) => None,
    }
}

fn password_in_login(rest: &[u8], may_stand_alone: bool) -> Option<Range<usize>> {
    let login = longest_login(rest)?;
    match login.iter().position(|&byte| byte == b':') {
        Some(colon) => Some(colon + 1..login.len()),
        None if may_stand_alone => Some(0..login.len()),
        None => None,
    }
}

/// Returns the offset of a password that follows its name, as in `?password=`.
pub(crate) fn password_in_parameter(text: &[u8]) -> Option<usize> {
    let text = text.to_ascii_lowercase();
    let names = ["password=", "passwd=", "pass=", "pwd=", "auth="].map(str::as_bytes);
    (0..=text.len()).find(|&at| names.iter().any(|name| text[..at].ends_with(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_into_login_hosts_path_and_query() {
        for (rest, expected) in [
            ("u:p@w@a,b:7/d/e?x=1?", ["u:p@w", "a,b:7", "/d/e", "x=1?"]),
            ("h", ["", "h", "", ""]),
            ("h/", ["", "h", "/", ""]),
            ("h?socket=/a@b", ["", "h", "", "socket=/a@b"]),
            ("", ["", "", "", ""]),
        ] {
            let parts = UrlParts::parse(rest);
            let actual = [parts.login, parts.hosts, parts.path, parts.query];
            assert_eq!(actual, expected, "{rest}");
        }
    }

    #[test]
    fn hiding_finds_a_password_that_parsing_does_not() {
        for (rest, password) in [("u:p/w@h/d", "p/w"), ("u:p?w@h/d", "p?w")] {
            assert_eq!(UrlParts::parse(rest).password(), None);
            let span = password_span(rest.as_bytes(), false).expect("a password");
            assert_eq!(&rest[span], password);
        }
    }
}
