//! Something to say about a line of a crontab: a problem, a warning, or what has been done.

use crate::problem::Problem;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LineNote {
    /// Counted from 1.
    pub line: usize,
    pub text: String,
    /// The end of `text`, if a terminal should show it as a hint when the note is an error.
    pub hint: String,
}

impl LineNote {
    pub(crate) fn new(line: usize, text: impl Into<Problem>) -> Self {
        let problem = text.into();
        Self {
            line,
            text: problem.to_string(),
            hint: problem.hint(),
        }
    }
}

/// A warning that changes no exit status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    pub note: LineNote,
    /// The entry to write instead, with its secrets masked.
    pub entry: Option<String>,
}

impl Advice {
    /// Returns the advice as one line. The entry comes last, so that it is easy to copy.
    pub(crate) fn to_line_note(&self) -> LineNote {
        match &self.entry {
            Some(entry) => LineNote::new(self.note.line, format!("{} {entry}", self.note.text)),
            None => self.note.clone(),
        }
    }
}
