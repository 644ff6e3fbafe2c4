//! Finds the secrets inside a word: in a URL, a form, or JSON. Pure.

use std::ops::Range;

use super::names::{Value, is_name_char, is_secret_in_query};
use super::rules::Rules;
use super::spans::Secrets;
use crate::url::AFTER_SCHEME;

/// What precedes the secret part of the path in well-known URLs.
const WEBHOOKS: [&str; 9] = [
    "hooks.slack.com/",
    "discord.com/api/",
    "discordapp.com/api/",
    "webhook.office.com/",
    "outlook.office.com/webhook/",
    "api.telegram.org/bot",
    "hc-ping.com/",
    "hchk.io/",
    "healthchecks.io/ping/",
];

/// Like `WEBHOOKS`, for the ping URLs of further monitoring services, some of which run under any
/// host name.
const LIKELY_PINGS: [&str; 4] = ["/api/push/", "/heartbeat/", "cronitor.link/", "nosnch.in/"];

/// Healthchecks has this path under any host name, before a key of at least this length. A shorter word is a name.
const PING_PATH: &str = "/ping/";
const PING_KEY_LENGTH_MIN: usize = 22;

/// How a text is read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// One argument, as its program gets it.
    Word,
    /// Words that a shell has yet to split.
    Script,
}

impl Syntax {
    /// Returns whether a character ends a value that has no quotes.
    fn ends_value(self, c: char) -> bool {
        let ends_word = self == Self::Script && "\"';|)<>`".contains(c);
        c == '&' || c.is_whitespace() || ends_word
    }
}

/// Returns the secrets in one argument, as its program gets it.
pub(super) fn secrets_in_word(word: &str, rules: Rules) -> Secrets {
    Reader::new(word, Syntax::Word, rules).find_secrets(|_| true)
}

/// Returns the secrets in a script. `is_searched` selects them by the offset of what announces
/// them, such as the `=`.
pub(super) fn secrets_in_script(
    script: &str,
    rules: Rules,
    is_searched: impl Fn(usize) -> bool,
) -> Secrets {
    Reader::new(script, Syntax::Script, rules).find_secrets(is_searched)
}

struct Reader<'a> {
    text: &'a str,
    syntax: Syntax,
    rules: Rules,
    /// In `a=1,b=2,c=3`, every value extends to the same end. This cache avoids searching for that
    /// end again.
    last_stretch: UnbrokenSpan,
}

/// A part of the text in which nothing ends a value without quotes.
#[derive(Default)]
struct UnbrokenSpan {
    span: Range<usize>,
    /// Its end without the backslashes there.
    value_end: usize,
    /// The offset of its last `://`.
    last_url: Option<usize>,
}

impl<'a> Reader<'a> {
    fn new(text: &'a str, syntax: Syntax, rules: Rules) -> Self {
        Self {
            text,
            syntax,
            rules,
            last_stretch: UnbrokenSpan::default(),
        }
    }

    fn find_secrets(mut self, is_searched: impl Fn(usize) -> bool) -> Secrets {
        let mut secrets = Vec::new();
        for (at, _) in self.text.match_indices(['=', ':']) {
            if is_searched(at)
                && let Some(value) = self.named_value(at)
            {
                secrets.push(value);
            }
        }

        if self.text.contains('/') {
            secrets.extend(self.values_after(&WEBHOOKS, &is_searched));
            if self.rules == Rules::Wary {
                secrets.extend(self.values_after(&LIKELY_PINGS, &is_searched));
                secrets.extend(self.ping_keys(&is_searched));
            }
        }

        secrets.retain(|secret| !secret.is_empty());
        secrets
    }

    /// Returns what follows each occurrence of a marker such as `hooks.slack.com/`.
    fn values_after(&mut self, markers: &[&str], is_searched: impl Fn(usize) -> bool) -> Secrets {
        let mut values = Vec::new();
        for marker in markers {
            for (at, _) in self.text.match_indices(marker) {
                if is_searched(at) {
                    let (span, _) = self.value_at(at + marker.len());
                    values.push(span);
                }
            }
        }
        values
    }

    fn ping_keys(&mut self, is_searched: impl Fn(usize) -> bool) -> Secrets {
        self.text
            .match_indices(PING_PATH)
            .filter(|&(at, _)| is_searched(at))
            .filter_map(|(at, _)| self.ping_key_at(at + PING_PATH.len()))
            .collect()
    }

    /// Returns the span of the key in a ping URL. A suffix such as `/start` stays visible, so that
    /// whoever fills in the masks can tell the pings apart.
    fn ping_key_at(&mut self, start: usize) -> Option<Range<usize>> {
        let is_of_key = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        let rest = self.text[start..].trim_start_matches(is_of_key);
        let key = start..self.text.len() - rest.len();

        if key.len() < PING_KEY_LENGTH_MIN {
            None
        } else if rest.starts_with(['/', '?']) {
            Some(key)
        } else {
            Some(self.value_at(start).0)
        }
    }

    /// Returns the value of `NAME=VALUE` or `"NAME": "VALUE"` if it is a secret. The separator is
    /// `at` this offset.
    fn named_value(&mut self, at: usize) -> Option<Range<usize>> {
        let text = self.text;
        let (before, (span, value)) = if text[at..].starts_with('=') {
            // A form may say `user[password]=`, and a script `token\=`.
            let before = text[..at].trim_end_matches([']', '\\']);
            (before.trim_end_matches("%5D"), self.value_at(at + 1))
        } else {
            let before = text[..at].trim_end().strip_suffix(['"', '\''])?;
            (before.trim_end_matches('\\'), self.json_value(at + 1)?)
        };

        let lead = before.trim_end_matches(is_name_char);
        let name = &before[lead.len()..];
        let is_in_query = lead.ends_with(['?', '&']) || lead.ends_with("&amp;");
        let has_secret =
            (is_in_query && is_secret_in_query(name)) || self.rules.is_secret(name, value);
        has_secret.then_some(span)
    }

    /// Returns the string or the number that follows this offset.
    fn json_value(&mut self, at: usize) -> Option<(Range<usize>, Value<'a>)> {
        let rest = self.text[at..].trim_start();
        let start = self.text.len() - rest.len();
        if rest.starts_with(['"', '\'', '\\']) {
            return Some(self.value_at(start));
        }

        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        if digits == 0 {
            return None;
        }
        Some((start..start + digits, Value::new(&rest[..digits])))
    }

    /// Returns the value that begins at `start`, without its quotes.
    fn value_at(&mut self, start: usize) -> (Range<usize>, Value<'a>) {
        if let Some(span) = quoted_value(self.text, start) {
            return (span.clone(), Value::new(&self.text[span]));
        }

        if !self.last_stretch.span.contains(&start) {
            self.last_stretch = self.unbroken_span_from(start);
        }

        let span = start..self.last_stretch.value_end.max(start);
        let value = Value {
            text: &self.text[span.clone()],
            has_url: self.last_stretch.last_url.is_some_and(|url| url >= start),
        };
        (span, value)
    }

    fn unbroken_span_from(&self, start: usize) -> UnbrokenSpan {
        let stretch = self.text[start..]
            .split(|c| self.syntax.ends_value(c))
            .next()
            .unwrap_or_default();

        UnbrokenSpan {
            span: start..start + stretch.len(),
            value_end: start + stretch.trim_end_matches('\\').len(),
            last_url: stretch.rfind(AFTER_SCHEME).map(|at| start + at),
        }
    }
}

/// Returns the inside of the quotes that begin at `start`, if there are any.
fn quoted_value(text: &str, start: usize) -> Option<Range<usize>> {
    let rest = &text[start..];
    let unescaped = rest.strip_prefix('\\').unwrap_or(rest);
    let quote = unescaped.chars().next()?;
    if !matches!(quote, '"' | '\'') {
        return None;
    }

    let inside = &unescaped[1..];
    let start = text.len() - inside.len();
    if inside.starts_with(char::is_whitespace) {
        // The value is empty, and the quote ends the word around it.
        return Some(start..start);
    }

    // An escaped quote ends the value only if one has opened it, as in `\"abc\"`.
    let opens_escaped = rest.starts_with('\\');
    let closing_quote = inside
        .match_indices(quote)
        .map(|(at, _)| at)
        .find(|&at| opens_escaped || !inside[..at].ends_with('\\'));
    let length = match closing_quote {
        Some(end) => inside[..end].trim_end_matches('\\').len(),
        None => inside.split(char::is_whitespace).next().map_or(0, str::len),
    };
    Some(start..start + length)
}
