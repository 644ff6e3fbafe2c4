//! Finds the lists that programs print, such as Python's `['mysqldump', '-pSECRET']`. Their items
//! are then searched like the words of a command. Pure.
//!
//! The items may be in quotes, in escaped quotes as inside JSON, or bare as in Java and Go. A list may
//! be cut off, and may continue on the next line after a comma.

use std::ops::Range;

const OPENERS: [char; 3] = ['[', '(', '{'];
const CLOSERS: [char; 3] = [']', ')', '}'];

/// A piece of a printed list.
pub(super) enum ListPart {
    /// The beginning of a list that is not inside another.
    Start,
    /// The beginning of an inner list, such as the arguments in `('mysql', ['-pSECRET'])`.
    InnerStart,
    InnerEnd,
    /// The span of an item, without its quotes.
    Item(Range<usize>),
}

/// Returns the parts of all lists in a text, in order.
pub(super) fn parts_of_lists(text: &str) -> Vec<ListPart> {
    let mut parts = Vec::new();
    let mut at = 0;
    while let Some(distance) = text[at..].find(OPENERS) {
        let opener = at + distance;
        at = opener + 1;
        if opens_list(text, opener) {
            parts.push(ListPart::Start);
            at = read_list(text, at, &mut parts);
        }
    }
    parts
}

/// Ends each secret that begins in a quoted item where that item ends. A shell would read on, through
/// the closing quote and the comma, and masking the result again would then hide the next item too.
pub(super) fn confine_to_items(secrets: &mut [Range<usize>], text: &str, parts: &[ListPart]) {
    let is_closed = |item: &Range<usize>| {
        let after_quote = text[item.end..].strip_prefix(['\'', '"']);
        after_quote.is_some_and(|rest| rest.starts_with(',') || rest.starts_with(CLOSERS))
    };
    let items: Vec<_> = parts
        .iter()
        .filter_map(|part| match part {
            ListPart::Item(item) if is_closed(item) => Some(item),
            _ => None,
        })
        .collect();

    for secret in secrets {
        let next = items.partition_point(|item| item.end <= secret.start);
        if let Some(item) = items.get(next).filter(|item| item.contains(&secret.start)) {
            secret.end = secret.end.min(item.end);
        }
    }
}

/// Most round brackets are prose, and most braces are objects. Go prints `[]string{"a", "b"}`.
fn opens_list(text: &str, at: usize) -> bool {
    let (before, rest) = text.split_at(at);
    let has_quoted_item = opening_quote(rest[1..].trim_start()).is_some();
    match rest.as_bytes()[0] {
        b'(' => has_quoted_item,
        b'{' => has_quoted_item && before.ends_with(char::is_alphanumeric),
        _ => true,
    }
}

/// Appends the parts of the list whose inside begins at an offset, and returns where it ends.
fn read_list(text: &str, mut at: usize, parts: &mut Vec<ListPart>) -> usize {
    let mut depth = 1_usize;
    let mut expects_item = true;
    while let Some(c) = text[at..].chars().next() {
        if c == '\n' && !expects_item {
            break;
        }

        if c.is_whitespace() || c == ',' {
            expects_item |= c == ',';
            at += c.len_utf8();
        } else if OPENERS.contains(&c) {
            parts.push(ListPart::InnerStart);
            depth += 1;
            expects_item = true;
            at += 1;
        } else if CLOSERS.contains(&c) {
            depth -= 1;
            if depth == 0 {
                break;
            }
            parts.push(ListPart::InnerEnd);
            expects_item = false;
            at += 1;
        } else {
            let (item, end) = quoted_item(text, at).unwrap_or_else(|| bare_item(text, at));
            parts.push(ListPart::Item(item));
            expects_item = false;
            at = end;
        }
    }
    at
}

/// Returns the quote with which a text begins, and the offset after it. Python may put a letter
/// before it, as in `b'…'`.
fn opening_quote(text: &str) -> Option<(&'static str, usize)> {
    let rest = text.strip_prefix(['b', 'u']).unwrap_or(text);
    let quote = ["'", "\"", "\\'", "\\\""]
        .into_iter()
        .find(|quote| rest.starts_with(quote))?;
    Some((quote, text.len() - rest.len() + quote.len()))
}

/// Returns the inside of the quotes at an offset, and the offset after them. A quote that is never
/// closed reaches to the end of its line.
fn quoted_item(text: &str, at: usize) -> Option<(Range<usize>, usize)> {
    let (quote, length) = opening_quote(&text[at..])?;
    let start = at + length;

    let mut letters = text[start..].char_indices();
    while let Some((distance, c)) = letters.next() {
        let end = start + distance;
        if text[end..].starts_with(quote) {
            return Some((start..end, end + quote.len()));
        }
        if c == '\n' {
            return Some((start..end, end));
        }
        if c == '\\' {
            letters.next();
        }
    }
    Some((start..text.len(), text.len()))
}

/// Returns the span of an item without quotes, and its end. A password may itself contain commas and
/// brackets, so what follows them decides whether they end the item.
fn bare_item(text: &str, start: usize) -> (Range<usize>, usize) {
    let ends_item = |&(distance, c): &(usize, char)| {
        let after = &text[start + distance + c.len_utf8()..];
        let is_before_quote = opening_quote(after).is_some();
        match c {
            ',' => {
                is_before_quote
                    || after.starts_with(|next: char| next.is_whitespace() || next == '-')
            }
            _ if OPENERS.contains(&c) => is_before_quote,
            _ if CLOSERS.contains(&c) => !after.starts_with(char::is_alphanumeric),
            _ => c.is_whitespace(),
        }
    };

    let found = text[start..].char_indices().skip(1).find(ends_item);
    let end = found.map_or(text.len(), |(distance, _)| start + distance);
    (start..end, end)
}
