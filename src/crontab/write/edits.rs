//! Changes to parts of a text, which are collected first so that the positions of its tokens stay valid.

use std::ops::Range;

#[derive(Default)]
pub(super) struct Edits(Vec<(Range<usize>, String)>);

impl Edits {
    pub(super) fn replace(&mut self, span: Range<usize>, text: impl Into<String>) {
        self.0.push((span, text.into()));
    }

    /// Adds a text after those that have been inserted at this position before.
    pub(super) fn insert(&mut self, position: usize, text: impl Into<String>) {
        self.replace(position..position, text);
    }

    /// Returns a part of the changed text, or `None` if two changes overlap.
    pub(super) fn applied_to(&self, text: &str, part: Range<usize>) -> Option<String> {
        let is_within = |span: &Range<usize>| part.start <= span.start && span.end <= part.end;
        let mut edits = Vec::from_iter(self.0.iter().filter(|(span, _)| is_within(span)));
        edits.sort_by_key(|(span, _)| (span.start, span.end));
        let mut result = String::new();
        let mut copied_up_to = part.start;
        for (span, replacement) in edits {
            result += text.get(copied_up_to..span.start)?;
            result += replacement;
            copied_up_to = span.end;
        }
        Some(result + &text[copied_up_to..part.end])
    }

    /// Removes a part of the text, and returns it with the changes that were made to it.
    pub(super) fn cut(&mut self, text: &str, part: Range<usize>) -> Option<String> {
        let cut = self.applied_to(text, part.clone())?;
        self.0
            .retain(|(span, _)| span.start <= part.start || span.end > part.end);
        self.replace(part, "");
        Some(cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_that_overlap_give_no_text() {
        let mut edits = Edits::default();
        edits.replace(0..3, "one");
        edits.insert(3, ";");
        assert_eq!(edits.applied_to("job x", 0..5).as_deref(), Some("one; x"));
        edits.replace(0..3, "two");
        assert_eq!(edits.applied_to("job x", 0..5), None);
    }
}
