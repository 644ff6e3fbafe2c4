//! The keys that `--match` and `--except` select.

use std::collections::BTreeSet;
use std::fmt;

use wildmatch::WildMatch;

use crate::cli::PatternArgs;
use crate::lock::Key;
use crate::output::text::list_first_names;

/// Selects the keys that fit any `--match` and no `--except`. Without a `--match`, all keys fit.
#[derive(Clone, Default)]
pub(in crate::commands) struct KeyPatterns {
    wanted: PatternSet,
    excepted: PatternSet,
}

impl KeyPatterns {
    pub(in crate::commands) fn new(args: &PatternArgs) -> Self {
        Self {
            wanted: PatternSet::new(&args.r#match),
            excepted: PatternSet::new(&args.except),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.wanted.is_empty() && self.excepted.is_empty()
    }

    pub(super) fn selects(&self, key: &Key) -> bool {
        (self.wanted.is_empty() || self.wanted.fits(key)) && !self.excepted.fits(key)
    }

    /// Returns a text that is the same for any order of the patterns. It is part of a recipient's
    /// checksum, and so a stored format: one `--match` stands for itself, and none is `*`.
    pub(in crate::commands) fn identity(&self) -> String {
        // No argument can contain a NUL.
        let mut text = if self.wanted.is_empty() {
            "*".to_owned()
        } else {
            Vec::from_iter(self.wanted.texts()).join("\0")
        };
        for pattern in self.excepted.texts() {
            text += "\0\0";
            text += pattern;
        }
        text
    }
}

/// Completes a sentence such as "no key matches …".
impl fmt::Display for KeyPatterns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.wanted)?;
        if !self.excepted.is_empty() {
            write!(f, " (except {})", self.excepted)?;
        }
        Ok(())
    }
}

/// The values of one option, without duplicates.
#[derive(Clone, Default)]
pub(in crate::commands) struct PatternSet {
    /// The patterns without a wildcard. A deployment passes one for each job, so they are looked
    /// up instead of being tried in turn.
    exact: BTreeSet<String>,
    wild: Vec<(String, WildMatch)>,
}

impl PatternSet {
    pub(in crate::commands) fn new(patterns: &[String]) -> Self {
        let (wild, exact): (BTreeSet<String>, _) = patterns
            .iter()
            .cloned()
            .partition(|pattern| pattern.contains(['*', '?']));
        let wild = wild
            .into_iter()
            .map(|text| (text.clone(), WildMatch::new(&text)))
            .collect();
        Self { exact, wild }
    }

    pub(in crate::commands) fn is_empty(&self) -> bool {
        self.exact.is_empty() && self.wild.is_empty()
    }

    fn fits(&self, key: &Key) -> bool {
        let key = key.as_str();
        self.exact.contains(key) || self.wild.iter().any(|(_, pattern)| pattern.matches(key))
    }

    /// Removes the patterns that fit a key.
    pub(in crate::commands) fn remove_fitting(&mut self, key: &Key) {
        let key = key.as_str();
        self.exact.remove(key);
        self.wild.retain(|(_, pattern)| !pattern.matches(key));
    }

    pub(in crate::commands) fn texts(&self) -> BTreeSet<&str> {
        let wild = self.wild.iter().map(|(text, _)| text);
        self.exact.iter().chain(wild).map(String::as_str).collect()
    }
}

impl fmt::Display for PatternSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted: Vec<_> = self.texts().iter().map(|it| format!("'{it}'")).collect();
        f.write_str(&list_first_names(&quoted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn patterns(wanted: &[&str], excepted: &[&str]) -> KeyPatterns {
        let owned = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect();
        KeyPatterns::new(&PatternArgs {
            r#match: owned(wanted),
            except: owned(excepted),
        })
    }

    #[test]
    fn a_key_needs_one_match_and_no_exception() {
        let selected = |wanted: &[&str], excepted: &[&str]| {
            let patterns = patterns(wanted, excepted);
            let mut keys = vec!["a", "a,b", "ab", "b"];
            keys.retain(|key| patterns.selects(&Key::new(*key).expect("a key")));
            keys.join(" ")
        };
        assert_eq!(selected(&[], &[]), "a a,b ab b");
        assert_eq!(selected(&["a,b"], &[]), "a,b");
        assert_eq!(selected(&["a?", "b"], &[]), "ab b");
        assert_eq!(selected(&[], &["a?*", "b"]), "a");
        assert_eq!(selected(&["a", "*b"], &["a", "a?"]), "a,b b");
    }

    #[test]
    fn the_identity_ignores_order_and_repetition_but_not_the_option() {
        for (wanted, excepted, identity) in [
            (&[][..], &[][..], "*"),
            (&["a,b*"], &[], "a,b*"),
            (&["a", "a"], &[], "a"),
            (&["b", "a*"], &[], "a*\0b"),
            (&["a*", "b"], &[], "a*\0b"),
            (&["a*"], &["b"], "a*\0\0b"),
            (&[], &["c", "b"], "*\0\0b\0\0c"),
        ] {
            assert_eq!(patterns(wanted, excepted).identity(), identity);
        }
    }
}
