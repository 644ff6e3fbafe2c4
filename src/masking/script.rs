//! Reads a shell script as far as masking needs to: its words, quotes and variables. Pure.
//!
//! It accepts any text, because a command may be truncated, and a message may have apostrophes. A
//! quote or a substitution that is never closed is read as ordinary characters.

use std::cell::OnceCell;
use std::mem;
use std::ops::Range;

use super::ends::ClosingMarks;

/// A script and its parts. All offsets count bytes in its text, and all lists are in order.
#[derive(Default)]
pub(super) struct ParsedScript {
    pub commands: Vec<Vec<Word>>,
    /// The scripts within `$(…)` and backticks.
    pub substitutions: Vec<Range<usize>>,
    /// Where the shell expands a variable or a substitution.
    expansions: Vec<usize>,
    quotations: Vec<Range<usize>>,
    /// Computed on first use, because most scripts never need the closing marks.
    ends: OnceCell<ClosingMarks>,
}

/// A word of a script.
#[derive(Default)]
pub(super) struct Word {
    /// The word without its quotes. A single `$` stands for a whole substitution.
    pub value: String,
    /// Where each byte of the value comes from.
    origins: Vec<WrittenChar>,
    pub span: Range<usize>,
}

#[derive(Clone)]
struct WrittenChar {
    /// The letter, with the backslash that escapes it.
    span: Range<usize>,
    /// Where the quotation begins that encloses it.
    quotation: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quoting {
    Bare,
    Single,
    Double,
    /// Bash's `$'…'`.
    DollarSingle,
}

impl ParsedScript {
    pub(super) fn read(text: &str) -> Self {
        let mut script = Self::default();
        let mut command = Vec::new();
        let mut at = 0;
        while let Some(c) = text[at..].chars().next() {
            if text[at..].starts_with("\\\n") {
                at += 2;
            } else if is_separator(c) {
                if ends_command(text, at) {
                    script.commands.push(mem::take(&mut command));
                }
                at += c.len_utf8();
            } else {
                let word = script.read_word(text, at);
                at = word.span.end;
                command.push(word);
            }
        }

        script.commands.push(command);
        script
    }

    /// Returns whether a variable or a substitution begins at this offset.
    pub(super) fn has_expansion_at(&self, at: usize) -> bool {
        self.expansions.binary_search(&at).is_ok()
    }

    /// Returns whether this offset is outside of all quotations and substitutions.
    pub(super) fn is_unquoted_at(&self, at: usize) -> bool {
        !encloses(&self.quotations, at) && !encloses(&self.substitutions, at)
    }

    fn read_word(&mut self, text: &str, mut at: usize) -> Word {
        let mut word = Word {
            span: at..at,
            ..Word::default()
        };
        while text[at..].starts_with(|c| !is_separator(c)) {
            let Some((quoting, inside)) = self.quotation_at(text, at) else {
                let (c, span) = self.read_char(text, at..text.len(), Quoting::Bare);
                at = word.push(c, span, None);
                continue;
            };

            let start = at;
            at = inside.start;
            while at < inside.end {
                let (c, span) = self.read_char(text, at..inside.end, quoting);
                at = word.push(c, span, Some(start));
            }
            at = inside.end + 1;
            self.quotations.push(start..at);
        }

        word.span.end = at;
        word
    }

    /// Returns the first character of `part`, and its span with any escaping backslash. A whole
    /// substitution is read as one `$`.
    fn read_char(
        &mut self,
        text: &str,
        part: Range<usize>,
        quoting: Quoting,
    ) -> (char, Range<usize>) {
        let at = part.start;
        let mut letters = text[part.clone()].chars();
        let c = letters.next().unwrap_or_default();
        let end = at + c.len_utf8();

        let expands = matches!(quoting, Quoting::Bare | Quoting::Double);
        if expands
            && let Some(inside) = self.substitution_at(text, at)
            && inside.end < part.end
        {
            let span = at..inside.end + 1;
            self.expansions.push(at);
            self.substitutions.push(inside);
            return ('$', span);
        }

        match (c, letters.next()) {
            ('\\', Some(next)) if quoting.escapes(next) => (next, at..end + next.len_utf8()),
            ('$', Some(next))
                if expands && (next.is_ascii_alphanumeric() || "_{".contains(next)) =>
            {
                self.expansions.push(at);
                (c, at..end)
            }
            _ => (c, at..end),
        }
    }

    /// Returns the kind and the inside of the quotation that begins at this offset.
    fn quotation_at(&self, text: &str, at: usize) -> Option<(Quoting, Range<usize>)> {
        let (quoting, start) = match text.as_bytes()[at..] {
            [b'\'', ..] => (Quoting::Single, at + 1),
            [b'"', ..] => (Quoting::Double, at + 1),
            [b'$', b'\'', ..] => (Quoting::DollarSingle, at + 2),
            _ => return None,
        };

        let rest = &text[start..];
        let unescaped = |quote| Some(start + find_unescaped(quote, rest)?);
        let end = match quoting {
            Quoting::Double => self
                .find_end(b'"', text, start)
                .or_else(|| unescaped('"'))?,
            Quoting::DollarSingle => unescaped('\'')?,
            Quoting::Single | Quoting::Bare => start + rest.find('\'')?,
        };
        Some((quoting, start..end))
    }

    /// Returns the inside of the substitution that begins at this offset.
    fn substitution_at(&self, text: &str, at: usize) -> Option<Range<usize>> {
        let (closer, start) = match text.as_bytes()[at..] {
            [b'`', ..] => (b'`', at + 1),
            [b'$', b'(', ..] => (b')', at + 2),
            _ => return None,
        };
        Some(start..self.find_end(closer, text, start)?)
    }

    fn find_end(&self, closer: u8, text: &str, start: usize) -> Option<usize> {
        self.ends
            .get_or_init(|| ClosingMarks::from_script(text))
            .find(closer, start)
    }
}

impl Word {
    /// Appends a character, and returns the offset after it in the script.
    fn push(&mut self, c: char, span: Range<usize>, quotation: Option<usize>) -> usize {
        let end = span.end;
        self.value.push(c);
        self.origins
            .resize(self.value.len(), WrittenChar { span, quotation });
        end
    }

    /// Returns the offset in the script from which a byte of the value comes.
    pub(super) fn offset_in_script(&self, at: usize) -> usize {
        self.origins[at].span.start
    }

    /// Returns the span of the script that stands for a part of the value, which must not be empty.
    /// If the part is the rest of the word, as in `--password='a b'`, its own quotes belong to it.
    pub(super) fn span_of(&self, part: &Range<usize>) -> Range<usize> {
        let first = &self.origins[part.start];
        let last = &self.origins[part.end - 1];
        let is_rest = part.end == self.value.len();
        let opens_quotation = self.origins[..part.start]
            .last()
            .is_some_and(|before| before.quotation != first.quotation);

        match first.quotation {
            Some(start) if is_rest && opens_quotation => start..self.span.end,
            None if is_rest => first.span.start..self.span.end,
            _ => first.span.start..last.span.end,
        }
    }
}

impl Quoting {
    /// Returns whether a backslash escapes this letter.
    fn escapes(self, c: char) -> bool {
        match self {
            Self::Bare | Self::DollarSingle => true,
            Self::Single => false,
            Self::Double => "\"\\$`".contains(c),
        }
    }
}

/// Returns whether an offset is in one of the spans, which must be in order.
fn encloses(spans: &[Range<usize>], at: usize) -> bool {
    let next = spans.partition_point(|span| span.end <= at);
    spans.get(next).is_some_and(|span| span.contains(&at))
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || ";|&()<>".contains(c)
}

/// Returns whether the separator at this offset ends a command. The `&` of `2>&1` does not.
fn ends_command(text: &str, at: usize) -> bool {
    let (before, rest) = text.split_at(at);
    let is_redirection = before.ends_with(['<', '>']) || rest.starts_with("&>");
    rest.starts_with([';', '|', '&', '\n']) && !is_redirection
}

fn find_unescaped(quote: char, text: &str) -> Option<usize> {
    let mut letters = text.char_indices();
    while let Some((at, c)) = letters.next() {
        if c == quote {
            return Some(at);
        }
        if c == '\\' {
            letters.next();
        }
    }
    None
}
