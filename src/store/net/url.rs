//! A server's URL: `//[user[:password]@]host[:port][,host…]/database[?name=value…]`. Pure.
//!
//! The drivers' own parsers support neither several hosts nor the options that MySQL users
//! expect, and their errors quote the URL.

use std::fmt;
use std::net::Ipv6Addr;

use percent_encoding::percent_decode_str;

use crate::problem::{Advice, Problem, problem};
use crate::store::tls::TlsMode;
use crate::store::{Field, Places, Secret, UrlError, UrlFields};
use crate::url::{UrlParts, normalise_parameter_name, password_in_parameter};

/// Parameters that only concern an application's data.
const IGNORED: &str = "allowcleartextpasswords characterencoding charset collation encoding \
    parsetime servertimezone useunicode";

/// The URLs of one kind of server.
pub(crate) struct UrlSyntax {
    pub(crate) form: &'static str,
    /// The default port.
    pub(crate) port: u16,
    /// The store, in the table of settings.
    pub(crate) place: Places,
}

impl UrlSyntax {
    /// Parses the part of a URL after the scheme's colon.
    pub(crate) fn read(&self, rest: &str) -> Result<UrlFields, UrlError> {
        self.parse(rest).map_err(UrlError::new)
    }

    pub(crate) fn missing_field_error(&self, field: Field) -> UrlError {
        UrlError::new(format!(
            "the {} is missing: expected {}",
            field.name(),
            self.form
        ))
    }

    fn parse(&self, rest: &str) -> Result<UrlFields, Problem> {
        let url = Url::parse(rest, self.place)?;
        let mut fields = self.parse_before_query(url.parts)?;

        // A syntax error is reported even if an unknown name precedes it.
        let decoded: Result<Vec<_>, _> = url.parameters.iter().map(Parameter::decode).collect();
        for (parameter, (name, value)) in url.parameters.iter().zip(decoded?) {
            match (parameter.field, &*normalise_parameter_name(&name)) {
                (Some(field), _) => self.add_parameter(&mut fields, field, value)?,
                (None, name) if IGNORED.split(' ').any(|ignored| ignored == name) => {}
                // Clients disagree on whether these check the server's identity.
                (None, "ssl" | "usessl" | "tls") => {
                    return Err(problem!(
                        "the parameters 'ssl', 'useSSL' and 'tls' are not supported",
                        "to configure TLS, use ssl-mode=verify-identity, ssl-mode=required or \
                         ssl-mode=disabled"
                    ));
                }
                (None, _) => {
                    let names: Vec<_> = Field::allowed_in(self.place).map(Field::name).collect();
                    let advice = format!("the supported parameters are {}", names.join(", "));
                    return Err(url.unknown_parameter(parameter).advise(advice));
                }
            }
        }

        reject_embedded_passwords(&fields)?;
        Ok(fields)
    }

    /// Returns the fields in the login, the hosts and the path.
    pub(crate) fn parse_before_query(&self, parts: UrlParts<'_>) -> Result<UrlFields, Problem> {
        let hosts = parse_hosts(parts.hosts, self.port)?;
        // A URL is taken literally: without a port it means the default port, whatever other
        // sources say. Only `localhost` may still turn out to be a socket.
        let list = match percent_decode(parts.hosts)? {
            local if local == "localhost" => local,
            _ => Host::join(&hosts, ","),
        };

        let database = parts.relative_path();
        if database.contains('/') {
            return Err(with_password_hint(
                "the database name must not contain an unencoded '/'",
            ));
        }

        let mut fields = vec![
            (Field::Host, list),
            (Field::User, percent_decode(parts.user())?),
            (Field::Database, percent_decode(database)?),
        ];
        fields.retain(|(_, text)| !text.is_empty());
        if let Some(password) = parts.password() {
            fields.push((Field::Password, percent_decode(password)?));
        }
        Ok(fields)
    }

    pub(crate) fn add_parameter(
        &self,
        fields: &mut UrlFields,
        field: Field,
        value: String,
    ) -> Result<(), Problem> {
        // The last value of a repeated parameter wins, but the login and the database must agree.
        let may_repeat = field.is_allowed_in(self.place);
        let has_other_value = fields
            .iter()
            .any(|(earlier, text)| *earlier == field && *text != value);
        if has_other_value && !may_repeat {
            return Err(problem!(
                "{} is set to two different values: remove one of them",
                field.name()
            ));
        }

        if field == Field::Socket {
            fields.push((Field::Protocol, "socket".to_owned()));
        }
        if field == Field::SslMode {
            TlsMode::from_name(&value)?;
        }
        fields.push((field, value));
        Ok(())
    }
}

/// Fails if a field contains a password, because all but the password itself appear in messages.
pub(crate) fn reject_embedded_passwords(fields: &UrlFields) -> Result<(), Problem> {
    fields
        .iter()
        .filter(|(field, _)| *field != Field::Password)
        .try_for_each(|(_, text)| Secret::reject_embedded_password(text))
}

/// The part of a URL after the scheme's colon.
pub(crate) struct Url<'a> {
    pub(crate) parts: UrlParts<'a>,
    pub(crate) parameters: Vec<Parameter<'a>>,
    /// The query without the advanced settings, whose values may contain any character.
    strict_query: String,
}

impl<'a> Url<'a> {
    pub(crate) fn parse(rest: &'a str, place: Places) -> Result<Self, Problem> {
        let rest = rest
            .strip_prefix("//")
            .ok_or("'//' is missing after the scheme: expected //USER@HOST[:PORT]/DATABASE")?;
        let parts = UrlParts::parse(rest);

        let mut parameters = Vec::new();
        let mut strict = Vec::new();
        for (position, text) in (1..).zip(parts.query.split('&')) {
            let name = percent_decode_str(parameter_name(text)).decode_utf8_lossy();
            let field = Field::from_any_spelling(&name, place);
            let parameter = Parameter {
                position,
                text,
                field,
            };
            if let Some(value) = parameter.advanced_value() {
                Secret::reject_embedded_password(&value)?;
                strict.push("");
            } else {
                strict.push(text);
            }
            if !text.is_empty() {
                parameters.push(parameter);
            }
        }

        let strict_query = strict.join("&");
        let before_query = &rest[..rest.len() - parts.query.len()];
        reject_ambiguous(&format!("{before_query}{strict_query}"), parts)?;
        Ok(Self {
            parts,
            parameters,
            strict_query,
        })
    }

    /// Names the parameter, or only its position if it may be part of a password.
    pub(crate) fn unknown_parameter(&self, parameter: &Parameter<'_>) -> Problem {
        let name = parameter_name(parameter.text);
        let is_word = name
            .chars()
            .all(|c| c.is_ascii_alphabetic() || "-_".contains(c));
        let query = &self.strict_query;
        let may_have_password =
            query.contains('@') || password_in_parameter(query.as_bytes()).is_some();

        if is_word && !may_have_password {
            return problem!("unknown parameter '{name}'");
        }
        let position = parameter.position;
        problem!("unknown parameter in the URL (parameter {position} after the '?')")
    }
}

/// A `NAME=VALUE` of a query, as it is written.
pub(crate) struct Parameter<'a> {
    /// Counted from 1.
    position: usize,
    text: &'a str,
    /// The setting that it names, if the store has it.
    pub(crate) field: Option<Field>,
}

impl Parameter<'_> {
    fn advanced_value(&self) -> Option<String> {
        self.field.filter(|field| field.is_advanced())?;
        let (_, value) = self.text.split_once('=')?;
        Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
    }

    /// Returns the name and the value.
    pub(crate) fn decode(&self) -> Result<(String, String), Problem> {
        let is_switch = Field::from_basic_name(self.text).is_some_and(Field::is_switch);
        let (name, value) = match self.text.split_once('=') {
            Some(parts) => parts,
            None if is_switch => (self.text, "1"),
            None => {
                return Err(with_password_hint(
                    "each parameter after '?' must be NAME=VALUE",
                ));
            }
        };

        let value = self
            .advanced_value()
            .map_or_else(|| percent_decode(value), Ok)?;
        Ok((percent_decode(name)?, value))
    }
}

/// Refuses an ambiguous URL: hosts that are meant to share a lock would silently each get their own.
fn reject_ambiguous(rest: &str, parts: UrlParts<'_>) -> Result<(), Problem> {
    let UrlParts {
        login, hosts, path, ..
    } = parts;

    // ZooKeeper's paths arrive with their slashes encoded.
    let is_host = |part: &str| part.contains(['/', ':']) || part.contains("%2F");
    let is_parameter = |part| Field::from_basic_name(parameter_name(part)).is_some();
    let why = if rest.contains(char::is_control) || rest.trim_end() != rest {
        with_password_hint(
            "the URL ends with a space or contains a control character, such as a tab or a newline",
        )
    } else if rest.contains('#') {
        with_password_hint("a URL must not contain '#'")
    } else if login.is_empty() && hosts.contains(':') && path.contains('@') {
        with_password_hint(
            "the URL is ambiguous: the '@' after the first '/' could be the end of a password or \
             part of the path",
        )
    } else if hosts.ends_with(')') {
        problem!(
            "the tcp(…) syntax is not supported",
            "use plain HOST:PORT instead"
        )
    } else if path.split([',', ';']).skip(1).any(is_host) {
        problem!(
            "the URL seems to have a host name after the path",
            "specify the path once, after the last host, as in //HOST1,HOST2/PATH; if a ',' or \
             ';' is part of the path, encode it as %2C or %3B"
        )
    } else if path.split('&').skip(1).any(is_parameter) {
        problem!(
            "the path seems to contain a parameter",
            "put '?' before the first parameter, or encode '&' as %26 if it is part of the path"
        )
    } else {
        return Ok(());
    };
    Err(why)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host {
    pub(super) name: String,
    pub(super) port: u16,
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            write!(f, "[{}]:{}", self.name, self.port)
        } else {
            write!(f, "{}:{}", self.name, self.port)
        }
    }
}

impl Host {
    fn parse(text: &str, default_port: u16) -> Result<Self, Problem> {
        let (encoded_name, after) = Self::split_after_name(text)?;
        let port = match after {
            "" => default_port,
            _ => after
                .strip_prefix(':')
                .and_then(parse_port)
                .ok_or_else(|| with_password_hint("the port is not a number from 1 to 65535"))?,
        };

        let name = percent_decode(encoded_name)?;
        if name.is_empty() {
            return Err("a host name is missing".into());
        }
        if name.contains(|c: char| c.is_whitespace() || c.is_control()) {
            return Err("a host name must not contain spaces".into());
        }
        Ok(Self { name, port })
    }

    /// Splits `db:33` into `db` and `:33`, or `[::1]:33` into `::1` and `:33`.
    fn split_after_name(text: &str) -> Result<(&str, &str), Problem> {
        if let Some(inside) = text.strip_prefix('[') {
            let (address, after) = inside
                .split_once(']')
                .ok_or("']' is missing after an IPv6 address")?;
            if address.parse::<Ipv6Addr>().is_err() {
                return Err("the text in '[…]' is not an IPv6 address".into());
            }
            return Ok((address, after));
        }

        if text.matches(':').count() > 1 {
            let why = problem!(
                "the host contains more than one ':'",
                "if it is an IPv6 address, enclose it in square brackets"
            );
            return Err(with_password_hint(why));
        }
        Ok(text.split_at(text.find(':').unwrap_or(text.len())))
    }

    pub(super) fn join(hosts: &[Self], separator: &str) -> String {
        hosts
            .iter()
            .map(Self::to_string)
            .collect::<Vec<_>>()
            .join(separator)
    }
}

/// Parses `host[:port][,host…]`, or an empty list.
pub(super) fn parse_hosts(list: &str, default_port: u16) -> Result<Vec<Host>, Problem> {
    if list.is_empty() {
        return Ok(Vec::new());
    }
    list.split(',')
        .map(|host| Host::parse(host, default_port))
        .collect()
}

pub(crate) fn parse_port(digits: &str) -> Option<u16> {
    let port = digits.parse().ok()?;
    if port == 0 || digits.starts_with('+') {
        return None;
    }
    Some(port)
}

fn parameter_name(pair: &str) -> &str {
    pair.split_once('=').map_or(pair, |(name, _)| name)
}

/// Decodes `%XX`. Any other `%` stands for itself, as in the URLs of other MySQL programs.
pub(crate) fn percent_decode(text: &str) -> Result<String, &'static str> {
    String::from_utf8(percent_decode_str(text).collect())
        .map_err(|_| "a percent-encoded sequence is not valid UTF-8")
}

/// Adds advice to a syntax error that a password may have caused.
fn with_password_hint(problem: impl Into<Problem>) -> Problem {
    problem
        .into()
        .advise(
            "percent-encode special characters in the password (@ as %40, / as %2F, # as %23, \
            ? as %3F), or ",
        )
        .then(Advice::SetPassword)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Fields;

    fn read(rest: &str) -> Result<Fields, UrlError> {
        let syntax = UrlSyntax {
            form: "",
            port: 1,
            place: Places::MYSQL,
        };
        syntax.read(rest).map(Fields::of_url)
    }

    fn password(rest: &str) -> Result<String, UrlError> {
        Ok(read(rest)?
            .get(Field::Password)
            .expect("a password")
            .to_owned())
    }

    #[test]
    fn all_parts() {
        let fields = read("//u:p@h1,[::1]:33,h3:44/db%20x?ssl-ca=%2Fa%2Fb").expect("a URL");
        assert_eq!(fields.get(Field::User), Some("u"));
        assert_eq!(fields.get(Field::Host), Some("h1:1,[::1]:33,h3:44"));
        assert_eq!(fields.get(Field::Database), Some("db x"));
        assert_eq!(fields.get(Field::SslCa), Some("/a/b"));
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
    fn errors_give_hints_and_hide_passwords() {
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
            let error = read(rest).expect_err(rest).to_string();
            assert!(
                !error.contains("s3cr") && !error.contains("et@"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn rejects_ambiguous_urls() {
        for (rest, advice) in [
            ("//a/prod,b/prod", "the path once"),
            ("//a/prod,b:7", "the path once"),
            ("//u:12/s3cret@h", "%2F"),
            ("//h/d&ssl-mode=required", "'?' before"),
            ("//u:s3cret@h/d?password=other", "two different values"),
        ] {
            let error = read(rest).expect_err(rest).to_string();
            assert!(
                error.contains(advice) && !error.contains("s3cret"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn accepts_urls_of_released_versions() {
        for rest in [
            "//a,b/x%2Cy%3Bz",
            "//u@realm:p@s,s:w@h/r&d",
            "//h/d?ssl-mode=required&ssl-mode=required",
            "//localhost/d?socket=/a,b@c",
            "//127.0.0.1:7/d?socket=/s",
            "//a/x,y;z",
            "//u@h:7/x@y",
            "//a,b@h/d",
            "//h/d?ssl-mode=required&ssl_mode=disabled",
            "//h/d?socket=/s",
        ] {
            assert!(read(rest).is_ok(), "{rest}");
        }
    }
}
