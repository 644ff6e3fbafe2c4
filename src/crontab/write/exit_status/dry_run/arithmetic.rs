//! The shell's arithmetic, as far as scripts use it to count failures and to compare statuses.

use super::super::variables::is_of_name;

/// From those that bind least. Each comes before the shorter ones that it begins with.
const OPERATORS: [&[&str]; 8] = [
    &["||"],
    &["&&"],
    &["|"],
    &["&"],
    &["==", "!="],
    &["<=", ">=", "<", ">"],
    &["+", "-"],
    &["*"],
];

/// A longer expression is not about a status, and its parentheses might exhaust the stack.
const LENGTH_MAX: usize = 200;

/// Splits `n++`, `n += 1` and the like into the variable that changes, and an expression for its new value.
pub(super) fn split_assignment(text: &str) -> (Option<&str>, String) {
    let text = text.trim();
    if let Some(name) = text.strip_prefix("++").or(text.strip_suffix("++")) {
        return (Some(name.trim()), format!("{name} + 1"));
    }
    let (name, rest) = text.split_at(text.find(|it| !is_of_name(it)).unwrap_or(text.len()));
    match rest.trim_start().split_once('=') {
        Some(("", value)) if !value.starts_with('=') => (Some(name), value.to_owned()),
        Some((operator @ ("+" | "|"), value)) => {
            (Some(name), format!("{name} {operator} ({value})"))
        }
        _ => (None, text.to_owned()),
    }
}

/// Returns the value of an expression, or `None` if it has an unknown syntax or an unknown variable.
pub(super) fn evaluate(text: &str, variable: &dyn Fn(&str) -> Option<i64>) -> Option<i64> {
    if text.len() > LENGTH_MAX {
        return None;
    }
    let compact = text.replace([' ', '$', '{', '}'], "");
    let mut parser = Parser {
        rest: &compact,
        variable,
    };
    let value = parser.expression(0)?;
    parser.rest.is_empty().then_some(value)
}

struct Parser<'a> {
    rest: &'a str,
    variable: &'a dyn Fn(&str) -> Option<i64>,
}

impl Parser<'_> {
    fn take(&mut self, symbol: &str) -> bool {
        let is_half = ["|", "&"].contains(&symbol) && self.rest.starts_with(&symbol.repeat(2));
        let rest = self.rest.strip_prefix(symbol).filter(|_| !is_half);
        rest.inspect(|rest| self.rest = rest).is_some()
    }

    fn expression(&mut self, level: usize) -> Option<i64> {
        let Some(operators) = OPERATORS.get(level) else {
            return self.operand();
        };
        let mut value = self.expression(level + 1)?;
        while let Some(operator) = operators.iter().find(|it| self.take(it)) {
            value = apply(value, operator, self.expression(level + 1)?)?;
        }
        Some(value)
    }

    fn operand(&mut self) -> Option<i64> {
        if self.take("!") {
            return Some((self.operand()? == 0).into());
        }
        if self.take("(") {
            let value = self.expression(0)?;
            return self.take(")").then_some(value);
        }
        if self.take("?") {
            return (self.variable)("?");
        }
        let length = self.rest.find(|it| !is_of_name(it));
        let (word, rest) = self.rest.split_at(length.unwrap_or(self.rest.len()));
        self.rest = rest;
        word.parse().ok().or_else(|| (self.variable)(word))
    }
}

pub(super) fn apply(left: i64, operator: &str, right: i64) -> Option<i64> {
    Some(match operator {
        "+" => left.wrapping_add(right),
        "-" => left.wrapping_sub(right),
        "*" => left.wrapping_mul(right),
        "|" => left | right,
        "&" => left & right,
        "||" => (left != 0 || right != 0).into(),
        "&&" => (left != 0 && right != 0).into(),
        "==" | "-eq" => (left == right).into(),
        "!=" | "-ne" => (left != right).into(),
        "<" | "-lt" => (left < right).into(),
        "<=" | "-le" => (left <= right).into(),
        ">" | "-gt" => (left > right).into(),
        ">=" | "-ge" => (left >= right).into(),
        _ => return None,
    })
}
