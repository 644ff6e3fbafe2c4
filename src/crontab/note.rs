//! Something to say about a line of a crontab: a problem, a warning, or what has been done.

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LineNote {
    /// Counted from 1.
    pub line: usize,
    pub text: String,
}

impl LineNote {
    pub(crate) fn new(line: usize, text: impl Into<String>) -> Self {
        Self {
            line,
            text: text.into(),
        }
    }
}
