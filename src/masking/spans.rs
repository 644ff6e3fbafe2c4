//! Where the secrets in a text are, and the text without them. Pure.

use std::ops::Range;

/// The parts of a text that are secret. They are not empty, but may overlap and be in any order.
pub(crate) type Secrets = Vec<Range<usize>>;

/// Returns a text with one `***` in place of each run of secrets.
pub(super) fn mask_spans(text: &str, mut secrets: Secrets) -> String {
    secrets.sort_by_key(|secret| secret.start);

    let mut shown = String::new();
    let mut copied_until = 0;
    for secret in secrets {
        if shown.is_empty() || secret.start > copied_until {
            shown += &text[copied_until..secret.start];
            shown += "***";
        }
        copied_until = copied_until.max(secret.end);
    }
    shown + &text[copied_until..]
}

/// Returns where the secrets of a part are in the whole text, in which the part begins at `offset`.
pub(super) fn shifted(secrets: Secrets, offset: usize) -> Secrets {
    secrets
        .into_iter()
        .map(|secret| secret.start + offset..secret.end + offset)
        .collect()
}
