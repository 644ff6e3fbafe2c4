//! libpq's connection strings, such as `host=db dbname=ops`. Pure.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::problem::{Problem, problem};

/// A text counts as a connection string if it begins with one of these keywords.
const COMMON_KEYWORDS: [&str; 6] = ["host", "dbname", "user", "port", "password", "sslmode"];

/// Returns the URL with the same meaning, or `None` if the text is no such string.
pub(in crate::store) fn to_url(text: &str) -> Option<Result<String, Problem>> {
    let (first_keyword, _) = text.split_once('=')?;
    if !COMMON_KEYWORDS.contains(&first_keyword.trim()) {
        return None;
    }
    Some(keywords_to_url(text))
}

fn keywords_to_url(mut rest: &str) -> Result<String, Problem> {
    let mut pairs = Vec::new();
    while !rest.trim().is_empty() {
        let (keyword, after_keyword) = split_keyword(rest).ok_or_else(|| {
            problem!(
                "expected KEYWORD=VALUE",
                "put quotes around a value that contains spaces"
            )
        })?;
        let (value, after_value) =
            split_value(after_keyword).ok_or("a closing quote is missing")?;

        let encoded = utf8_percent_encode(&value, NON_ALPHANUMERIC);
        pairs.push(format!("{keyword}={encoded}"));
        rest = after_value;
    }
    Ok(format!("postgres://?{}", pairs.join("&")))
}

/// Splits `host = db port=1` into `host` and `db port=1`.
fn split_keyword(text: &str) -> Option<(&str, &str)> {
    let (before, after) = text.split_once('=')?;
    let keyword = before.trim();
    if !keyword.chars().all(|c| c.is_ascii_lowercase() || c == '_') {
        return None;
    }
    Some((keyword, after.trim_start()))
}

/// Returns the first value without its quotes and escapes, and what follows it.
fn split_value(text: &str) -> Option<(String, &str)> {
    let is_quoted = text.starts_with('\'');
    let mut rest = text.strip_prefix('\'').unwrap_or(text).chars();

    let mut value = String::new();
    loop {
        match rest.next() {
            None if is_quoted => return None,
            None => break,
            Some('\'') if is_quoted => break,
            Some(space) if !is_quoted && space.is_whitespace() => break,
            Some('\\') => value.extend(rest.next()),
            Some(other) => value.push(other),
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
