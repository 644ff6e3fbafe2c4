//! The variables of a script that is played through, and the values of its words. A value is `None` if it
//! comes from the environment, the list of a loop, or a program.

use std::collections::BTreeMap;

use super::super::variables::{assigned_name, is_of_name, uses_variable};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::syntax::AndOr;

/// After `failed=$name`, it only matters that the variable is no longer empty.
const SOME_TEXT: &str = "?";

/// More does not matter, and each `a=$a$a` would double it.
const LENGTH_MAX: usize = 32;

#[derive(Clone)]
pub(super) struct Variables {
    /// All that the script assigns anywhere.
    values: BTreeMap<String, Option<String>>,
    /// `$?`
    pub last_status: i64,
}

impl Variables {
    pub(super) fn of(script: &[AndOr<'_>], initial_value: Option<&str>) -> Self {
        let tokens = script.iter().flat_map(|command| command.tokens);
        let names = tokens.filter_map(assigned_name);
        let values = names.map(|name| (name.to_owned(), initial_value.map(str::to_owned)));
        Self {
            values: BTreeMap::from_iter(values),
            last_status: 0,
        }
    }

    pub(super) fn assign(&mut self, command: &[ShellToken]) {
        for word in command {
            if let Some(name) = assigned_name(word) {
                let value = self.value_from(word, name.len() + 1);
                let value = value.unwrap_or_else(|| SOME_TEXT.to_owned());
                self.values.insert(name.to_owned(), Some(value));
            }
        }
    }

    pub(super) fn value_of(&self, word: &ShellToken) -> Option<String> {
        self.value_from(word, 0)
    }

    fn value_from(&self, word: &ShellToken, start: usize) -> Option<String> {
        let text = &word.text[start..];
        if word.kind == TokenKind::Literal {
            Some(text.to_owned())
        } else if text.contains("$(") || text.contains('`') {
            self.computed(word).map(|number| number.to_string())
        } else {
            self.expanded(text)
        }
    }

    /// Takes any computation for a sum. All that matters about `$((a | b))` or `$(expr $n + 1)` is that the
    /// result is 0 only if the operands are.
    fn computed(&self, word: &ShellToken) -> Option<i64> {
        let names = word.text.split(|letter| !is_of_name(letter));
        let names = names
            .filter(|name| self.values.contains_key(*name))
            .chain(["?"]);
        let mut operands = names.filter(|name| uses_variable(word, name)).peekable();
        operands.peek()?;
        let numbers = operands.filter_map(|name| self.get(name)?.parse().ok());
        let terms = word.text.split('+').skip(1);
        let increments = terms.map(|term| i64::from(term.trim_start().starts_with('1')));
        Some(numbers.chain(increments).fold(0, i64::saturating_add))
    }

    fn expanded(&self, text: &str) -> Option<String> {
        let mut pieces = text.split('$');
        let mut result = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let (value, rest) = self.parameter(piece)?;
            result.extend(value.chars().take(LENGTH_MAX));
            result += rest;
        }
        Some(result)
    }

    /// Returns the value of the `NAME`, `{NAME}` or `{NAME:-DEFAULT}` that follows a `$`, and the rest.
    fn parameter<'t>(&self, text: &'t str) -> Option<(String, &'t str)> {
        let Some((inner, rest)) = text.strip_prefix('{').and_then(|it| it.split_once('}')) else {
            let (name, rest) = split_name(text);
            return Some((self.get(name)?, rest));
        };
        let (name, modifier) = split_name(inner);
        let value = self.get(name)?;
        match modifier.trim_start_matches(':').strip_prefix(['-', '=']) {
            Some(default) if value.is_empty() => Some((default.to_owned(), rest)),
            _ => Some((value, rest)),
        }
    }

    fn get(&self, name: &str) -> Option<String> {
        match name {
            "?" => Some(self.last_status.to_string()),
            _ => self.values.get(name)?.clone(),
        }
    }
}

fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with('?') {
        return text.split_at(1);
    }
    text.split_at(
        text.find(|letter| !is_of_name(letter))
            .unwrap_or(text.len()),
    )
}
