//! The last lines of a job's output, as plain text. Pure.

/// The maximum length of the tail, in bytes.
const TAIL_BYTES_MAX: usize = 4096;
/// The number of raw bytes to keep, allowing for colour codes and progress bars.
const RAW_BYTES_MAX: usize = 4 * TAIL_BYTES_MAX;

#[derive(Debug, Default)]
pub(super) struct Tail(Vec<u8>);

impl Tail {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
        if self.0.len() > 2 * RAW_BYTES_MAX {
            self.0.drain(..self.0.len() - RAW_BYTES_MAX);
        }
    }

    /// Returns the last lines that fit, without a trailing newline.
    pub(super) fn lines(&self) -> String {
        let lines: Vec<_> = String::from_utf8_lossy(&self.0)
            .lines()
            .map(visible_text)
            .collect();
        let text = lines.join("\n");
        let text = text.trim_matches('\n');
        if text.len() <= TAIL_BYTES_MAX {
            return text.to_owned();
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
        assert!(tail.0.len() <= 2 * RAW_BYTES_MAX);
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
