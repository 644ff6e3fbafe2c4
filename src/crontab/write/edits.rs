//! Changes to parts of a text, which are collected first so that the positions of its tokens stay valid.

use std::ops::Range;

#[derive(Default)]
pub(super) struct Edits(Vec<(Range<usize>, String)>);

impl Edits {
    /// The span must not overlap that of another change.
    pub(super) fn replace(&mut self, span: Range<usize>, text: impl Into<String>) {
        self.0.push((span, text.into()));
    }

    /// Adds a text after those that have been inserted at this position before.
    pub(super) fn insert(&mut self, position: usize, text: impl Into<String>) {
        self.replace(position..position, text);
    }

    /// Returns a part of the changed text.
    pub(super) fn applied_to(&self, text: &str, part: Range<usize>) -> String {
        let is_within = |span: &Range<usize>| part.start <= span.start && span.end <= part.end;
        let mut edits = Vec::from_iter(self.0.iter().filter(|(span, _)| is_within(span)));
        edits.sort_by_key(|(span, _)| (span.start, span.end));
        let mut result = String::new();
        let mut copied_up_to = part.start;
        for (span, replacement) in edits {
            result += &text[copied_up_to..span.start];
            result += replacement;
            copied_up_to = span.end;
        }
        result + &text[copied_up_to..part.end]
    }

    /// Removes a part of the text, and returns it with the changes that were made to it.
    pub(super) fn cut(&mut self, text: &str, part: Range<usize>) -> String {
        let cut = self.applied_to(text, part.clone());
        self.0
            .retain(|(span, _)| span.start <= part.start || span.end > part.end);
        self.replace(part, "");
        cut
    }
}
