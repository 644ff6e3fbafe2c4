//! `--match` and `--except`, which choose keys in several commands.

use clap::Args;

#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct PatternArgs {
    /// Select the keys that match; * matches any text, and ? any character; may be repeated
    #[arg(long, value_name = "PATTERN")]
    pub r#match: Vec<String>,
    /// Leave out the keys that match, even if --match selects them; may be repeated
    #[arg(long, value_name = "PATTERN")]
    pub except: Vec<String>,
}

impl PatternArgs {
    pub(crate) fn is_empty(&self) -> bool {
        self.r#match.is_empty() && self.except.is_empty()
    }

    /// Returns the values of both options.
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        self.r#match.iter().chain(&self.except).map(String::as_str)
    }
}
