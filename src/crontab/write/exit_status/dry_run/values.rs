//! The variables of a script that is played through, and the values of its words. A value is `None` if it
//! comes from the environment, the list of a loop, or a program.

use std::collections::BTreeMap;

use super::super::variables::{assigned_name, is_of_name, uses_variable};
use super::arithmetic::{evaluate, split_assignment};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::syntax::AndOr;

/// After `failed=$name`, it only matters that the variable is no longer empty.
const SOME_TEXT: &str = "?";

/// More does not matter, and each `a=$a$a` would double it.
const LENGTH_MAX: usize = 32;

#[derive(Clone)]
pub(super) struct Variables {
    /// All that the script assigns anywhere. These are its own, and so are empty until then.
    values: BTreeMap<String, Option<String>>,
    /// `$?`
    pub last_status: i64,
}

impl Variables {
    pub(super) fn of(script: &[AndOr<'_>]) -> Self {
        let tokens = script.iter().flat_map(|command| command.tokens);
        let names = tokens.filter_map(assigned_name);
        let values = names.map(|name| (name.to_owned(), Some(String::new())));
        Self {
            values: BTreeMap::from_iter(values),
            last_status: 0,
        }
    }

    pub(super) fn assign(&mut self, command: &[ShellToken]) {
        for word in command {
            if let Some(name) = assigned_name(word) {
                let value = self.value_from(word, name.len() + 1);
                self.set(name, value.or_else(|| Some(SOME_TEXT.to_owned())));
            }
        }
    }

    pub(super) fn set(&mut self, name: &str, value: Option<String>) {
        self.values.insert(name.to_owned(), value);
    }

    /// Returns the value of an arithmetic expression, and makes its assignment.
    pub(super) fn calculate(&mut self, text: &str) -> Option<i64> {
        let (name, expression) = split_assignment(text);
        let value = self.number(&expression);
        if let Some(name) = name {
            self.set(name, value.map(|it| it.to_string()));
        }
        value
    }

    pub(super) fn value_of(&self, word: &ShellToken) -> Option<String> {
        self.value_from(word, 0)
    }

    fn value_from(&self, word: &ShellToken, start: usize) -> Option<String> {
        let text = &word.text[start..];
        if word.kind == TokenKind::Literal {
            Some(text.to_owned())
        } else if text.contains("$(") || text.contains('`') {
            let exact = expression_in(text).and_then(|it| self.number(&split_assignment(it).1));
            Some(exact.or_else(|| self.highest_operand(word))?.to_string())
        } else {
            self.expanded(text)
        }
    }

    /// It stands in for the result of any other computation, such as `$(echo $?)` or `$((a > b ? a : b))`.
    fn highest_operand(&self, word: &ShellToken) -> Option<i64> {
        let names = word.text.split(|letter| !is_of_name(letter)).chain(["?"]);
        let numbers = names.filter_map(|name| Some((name, self.get(name)?.parse().ok()?)));
        let operands = numbers.filter(|(name, _)| uses_variable(word, name));
        operands.map(|(_, number)| number).max()
    }

    /// In arithmetic, a variable that is unset or empty counts as 0.
    fn number(&self, expression: &str) -> Option<i64> {
        evaluate(expression, &|name| match self.get(name).as_deref() {
            None | Some("") => (!name.is_empty()).then_some(0),
            Some(text) => text.parse().ok(),
        })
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
        let default = modifier.trim_start_matches(':').strip_prefix(['-', '=']);
        match (self.get(name), default) {
            (Some(value), Some(_)) if !value.is_empty() => Some((value, rest)),
            (_, Some(default)) => Some((default.to_owned(), rest)),
            (value, None) => Some((value?, rest)),
        }
    }

    fn get(&self, name: &str) -> Option<String> {
        match name {
            "?" => Some(self.last_status.to_string()),
            _ => self.values.get(name)?.clone(),
        }
    }
}

/// Returns what `$((…))` or `$(expr …)` calculates.
pub(super) fn expression_in(word: &str) -> Option<&str> {
    let forms = [("$((", "))"), ("$(expr ", ")"), ("`expr ", "`")];
    (forms.iter()).find_map(|(start, end)| word.strip_prefix(start)?.strip_suffix(end))
}

fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(['?', '!']) {
        return text.split_at(1);
    }
    text.split_at(
        text.find(|letter| !is_of_name(letter))
            .unwrap_or(text.len()),
    )
}
