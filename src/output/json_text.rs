//! JSON as dblock prints it: with escapes for the characters that are not safe on a terminal.

use serde::Serialize;

use super::text::is_invisible_or_unassigned;

/// Returns `value` as indented JSON with a final newline.
pub(crate) fn pretty_json(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string_pretty(value).map(|text| escape_unprintable(text) + "\n")
}

/// A JSON array that is written one element at a time, formatted like [`pretty_json`].
#[derive(Debug, Default)]
pub(crate) struct JsonArray {
    begun: bool,
}

impl JsonArray {
    /// Returns the text of the next element, with the separator before it.
    pub(crate) fn format_element(&mut self, value: &impl Serialize) -> serde_json::Result<String> {
        let before = if self.begun { "," } else { "[" };
        self.begun = true;
        // JSON strings never contain a raw newline.
        let text = escape_unprintable(serde_json::to_string_pretty(value)?).replace('\n', "\n  ");
        Ok(format!("{before}\n  {text}"))
    }

    /// Returns the end of the array.
    pub(crate) fn closing_text(self) -> String {
        String::from(if self.begun { "\n]\n" } else { "[]\n" })
    }
}

/// Returns `value` as a single line of JSON.
pub(crate) fn json_line(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string(value).map(|text| escape_unprintable(text) + "\n")
}

/// Escapes the characters in a JSON text that [`sanitize`](super::text::sanitize) would not print. The value
/// stays the same.
fn escape_unprintable(json: String) -> String {
    if json.chars().all(is_printable) {
        return json;
    }

    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        if is_printable(c) {
            text.push(c);
            continue;
        }
        for unit in c.encode_utf16(&mut [0; 2]) {
            text.push_str(&format!("\\u{unit:04x}"));
        }
    }
    text
}

fn is_printable(c: char) -> bool {
    match c {
        '\n' => true,
        '\u{2028}' | '\u{2029}' => false,
        _ => !c.is_control() && !is_invisible_or_unassigned(c),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_in_parts_is_the_same_as_whole() {
        for elements in [&[][..], &["a"], &["a\nb", "c"]] {
            let rows: Vec<_> = elements.iter().map(|text| [text, "x"]).collect();
            let mut array = JsonArray::default();
            let parts = rows
                .iter()
                .map(|row| array.format_element(row).expect("JSON"));
            let mut text: String = parts.collect();
            text += &array.closing_text();
            assert_eq!(text, pretty_json(&rows).expect("JSON"));
        }
    }

    #[test]
    fn escaped_json_keeps_its_meaning() {
        let value = ["a\u{9b}\u{202e}\u{7f}\u{e0041}é", "b\nc"];
        for text in [
            pretty_json(&value),
            json_line(&value),
            JsonArray::default().format_element(&value),
        ] {
            let text = text.expect("JSON");
            assert!(
                !text.contains(['\u{9b}', '\u{202e}', '\u{7f}', '\u{e0041}']),
                "{text}"
            );
            assert!(
                text.contains("\\u009b\\u202e\\u007f\\udb40\\udc41é"),
                "{text}"
            );
        }
        let text = pretty_json(&value).expect("JSON");
        let read: Vec<String> = serde_json::from_str(&text).expect("JSON");
        assert_eq!(read, value);
    }
}
