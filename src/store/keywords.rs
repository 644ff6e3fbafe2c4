//! libpq's connection strings, such as `host=db dbname=ops`. Pure.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

/// A text counts as a connection string if it begins with one of these keywords.
const USUAL: [&str; 6] = ["host", "dbname", "user", "port", "password", "sslmode"];

/// Returns the URL with the same meaning, or `None` if the text is no such string.
pub(super) fn to_url(text: &str) -> Option<Result<String, &'static str>> {
    let first = text.split_once('=')?.0.trim();
    USUAL.contains(&first).then(|| convert(text))
}

fn convert(mut rest: &str) -> Result<String, &'static str> {
    let mut pairs = Vec::new();
    while !rest.trim().is_empty() {
        let is_keyword = |name: &str| {
            name.trim()
                .chars()
                .all(|c| c.is_ascii_lowercase() || c == '_')
        };
        let parts = rest.split_once('=').filter(|(name, _)| is_keyword(name));
        let (name, after) = parts.ok_or("write KEYWORD=VALUE, with quotes around spaces")?;
        let (value, behind) = value(after.trim_start()).ok_or("a quote is not closed")?;
        let value = utf8_percent_encode(&value, NON_ALPHANUMERIC);
        pairs.push(format!("{}={value}", name.trim()));
        rest = behind;
    }
    Ok(format!("postgres://?{}", pairs.join("&")))
}

/// Returns the first value without its quotes and escapes, and what follows it.
fn value(text: &str) -> Option<(String, &str)> {
    let inside = text.strip_prefix('\'');
    let mut rest = inside.unwrap_or(text).chars();
    let mut value = String::new();
    loop {
        match (rest.next(), inside.is_some()) {
            (None, true) => return None,
            (None, false) | (Some('\''), true) => break,
            (Some(space), false) if space.is_whitespace() => break,
            (Some('\\'), _) => value.extend(rest.next()),
            (Some(other), _) => value.push(other),
        }
    }
    Some((value, rest.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_become_parameters() {
        let url = to_url(r"host = a,b password='p\' &' dbname=d ");
        let expected = "postgres://?host=a%2Cb&password=p%27%20%26&dbname=d";
        assert_eq!(url, Some(Ok(expected.to_owned())));
        for wrong in ["host=a b", "host='a", "password=a b c=d"] {
            assert!(matches!(to_url(wrong), Some(Err(_))), "{wrong}");
        }
        assert_eq!(to_url("mysql://h/d?host=a"), None);
    }
}
