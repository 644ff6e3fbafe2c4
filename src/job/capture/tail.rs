//! The last lines of a job's output, as plain text without secrets. Pure.

use crate::masking::{SecretValues, mask_output};

/// The maximum length of the tail, in bytes.
const TAIL_BYTES_MAX: usize = 4096;
/// The number of raw bytes to keep, allowing for colour codes and progress bars.
const RAW_BYTES_MAX: usize = 4 * TAIL_BYTES_MAX;

#[derive(Default)]
pub(super) struct Tail {
    bytes: Vec<u8>,
    /// Whether earlier output has been dropped.
    is_cut: bool,
    secrets: SecretValues,
}

impl Tail {
    pub(super) fn new(secrets: &SecretValues) -> Self {
        Self {
            secrets: secrets.transformed(plain_text),
            ..Self::default()
        }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        if self.bytes.len() > 2 * RAW_BYTES_MAX {
            self.bytes.drain(..self.bytes.len() - RAW_BYTES_MAX);
            self.is_cut = true;
        }
    }

    /// Returns the last lines that fit, without a trailing newline.
    pub(super) fn lines(&self) -> String {
        // Mask before shortening, which could separate a secret from its name.
        let masked = |raw: &str| mask_output(&plain_text(raw), &self.secrets);
        let raw = String::from_utf8_lossy(&self.bytes);
        let text = masked(&raw);
        if text.len() <= TAIL_BYTES_MAX {
            return match raw.split_once(['\n', '\r']) {
                // The first line has lost its beginning, and perhaps the name of a secret.
                Some((_, whole_lines)) if self.is_cut => masked(whole_lines),
                _ => text,
            };
        }

        // `get` fails in the middle of a character, so this cuts at the next boundary.
        let end = (text.len() - TAIL_BYTES_MAX..text.len())
            .find_map(|start| text.get(start..))
            .unwrap_or_default();
        // The end of a very long line is more useful than the few words after it.
        match end.split_once('\n') {
            Some((cut, whole)) if cut.len() < TAIL_BYTES_MAX / 4 => whole.to_owned(),
            _ => end.to_owned(),
        }
    }
}

fn plain_text(raw: &str) -> String {
    let lines: Vec<_> = raw.lines().map(visible_text).collect();
    lines.join("\n").trim_matches('\n').to_owned()
}

/// Returns a line without control characters and sequences (ECMA-48), and only the last
/// state of a progress bar.
fn visible_text(line: &str) -> String {
    line.rsplit('\r')
        .map(without_controls)
        .find(|state| !state.is_empty())
        .unwrap_or_default()
}

fn without_controls(text: &str) -> String {
    let mut shown = String::new();
    let mut letters = text.chars();
    while let Some(c) = letters.next() {
        match c {
            '\x1b' => skip_sequence(&mut letters),
            '\t' => shown.push(' '),
            _ if c.is_control() => {}
            _ => shown.push(c),
        }
    }
    shown.trim_end().to_owned()
}

fn skip_sequence(letters: &mut std::str::Chars<'_>) {
    let is_last: fn(&char) -> bool = match letters.next() {
        Some('[') => |c| ('@'..='~').contains(c),
        Some(']') => |c| matches!(c, '\x07' | '\\'),
        Some(' '..='/') => |_| true,
        _ => return,
    };
    letters.find(is_last);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(output: &[u8]) -> String {
        let mut tail = Tail::default();
        output.chunks(7).for_each(|chunk| tail.push(chunk));
        assert!(tail.bytes.len() <= 2 * RAW_BYTES_MAX);
        tail.lines()
    }

    #[test]
    fn only_text_is_kept() {
        for (output, kept) in [
            (&b"\n\n"[..], ""),
            (b"one\r\n\n\ttwo\n", "one\n\n two"),
            (b"\x1b[1;31merror\x1b(B\x1b[m: no", "error: no"),
            (b"\x1b]0;title\x07a\x1b]8;;url\x1b\\b", "ab"),
            (b"10%\r20%\r\x1b[K", "20%"),
            (b"a\0\x08\xc2\x9b\xff\x1b", "a\u{fffd}"),
        ] {
            assert_eq!(lines(output), kept);
        }
    }

    #[test]
    fn secrets_are_masked_and_the_rest_is_kept() {
        for line in [
            "can't reach postgres://shop:SECRET@db/shop: it's down",
            "+ PGPASSWORD=SECRET psql -h db",
            "+ mysql -pSECRET shop",
            "+ curl -H 'Authorization: SECRET' https://example.org/",
            "> Authorization: SECRET",
            "  password: SECRET",
            r#"sent {"user": "me", "password": "SECRET", "page": 2}"#,
            "GET /orders?token=SECRET&page=2 failed",
            "error: invalid token, and no password was given",
        ] {
            let output = format!("it's late\n{line}\nthat's all");
            let kept = lines(output.replace("SECRET", "tulip\x1b[1m4711").as_bytes());
            assert_eq!(kept, output.replace("SECRET", "***"));
        }
    }

    #[test]
    fn a_value_of_several_lines_is_masked() {
        let key = "BEGIN KEY\r\n\ttulip4711\r\nEND KEY\r\n";
        let secrets = SecretValues::from_variables([("DEPLOY_KEY".into(), key.into())]);
        let mut tail = Tail::new(&secrets);
        tail.push(format!("bad key {key}giving up").as_bytes());
        assert_eq!(tail.lines(), "bad key ***\ngiving up");
    }

    #[test]
    fn no_cut_separates_a_secret_from_its_name() {
        let long_line = format!("password=tulip4711 {}", "x".repeat(TAIL_BYTES_MAX - 10));
        assert!(!lines(long_line.as_bytes()).contains("4711"));

        let mut tail = Tail::default();
        let padding = "\r".repeat(RAW_BYTES_MAX - "tulip4711\nend".len());
        tail.push(&[b'\n'; 2 * RAW_BYTES_MAX]);
        tail.push(format!("password=tulip4711\n{padding}end").as_bytes());
        assert_eq!(tail.lines(), "end");
    }

    #[test]
    fn the_cut_is_between_lines_or_else_between_letters() {
        let kept = lines(("some words\n".repeat(9000) + "end\n").as_bytes());
        assert!(kept.starts_with("some words\n") && kept.ends_with("\nend"));
        assert!((TAIL_BYTES_MAX - 11..=TAIL_BYTES_MAX).contains(&kept.len()));
        assert_eq!(
            lines("€".repeat(20_000).as_bytes()),
            "€".repeat(TAIL_BYTES_MAX / 3)
        );
    }
}
