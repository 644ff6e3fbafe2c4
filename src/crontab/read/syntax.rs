//! The structure of a shell command: lists, `&&` and `||`, pipelines and groups.
//!
//! `steps.rs` says which programs a command starts. This says whose exit status goes where.

use std::ops::Range;

use super::shell::ShellToken;
use super::steps::is_among;

/// How deeply groups within groups are followed.
const DEPTH_MAX: usize = 8;

const COMPOUND_BEGINNINGS: &str = "case for if until while";
const COMPOUND_ENDS: &str = "done esac fi";
const BEFORE_CONDITION: &str = "elif if until while";
const BEFORE_BODY: &str = "do else then";
const AFTER_BODY: &str = "done elif else esac fi";
/// The reserved words that a command follows.
const BEFORE_COMMAND: &str = "! { do elif else if then until while";

/// Pipelines that are joined by `&&` and `||`. A list has one or more of these.
#[derive(Debug)]
pub(in crate::crontab) struct AndOr<'t> {
    pub tokens: &'t [ShellToken],
    /// Not empty.
    pub pipelines: Vec<Pipeline<'t>>,
    /// The `&` after it, if it runs in the background.
    pub ampersand: Option<&'t ShellToken>,
}

#[derive(Debug)]
pub(in crate::crontab) struct Pipeline<'t> {
    pub tokens: &'t [ShellToken],
    /// Whether it follows `||`.
    pub runs_on_failure: bool,
    pub is_negated: bool,
    /// Whether `set -e` applies to it. The parser leaves this and the next field to `errexit.rs`.
    pub is_under_errexit: bool,
    /// Whether the option is on after it, even if the shell ignores it there.
    pub leaves_errexit_on: bool,
    /// Not empty.
    pub commands: Vec<Command<'t>>,
}

#[derive(Debug)]
pub(in crate::crontab) struct Command<'t> {
    /// With its redirections.
    pub tokens: &'t [ShellToken],
    pub kind: CommandKind<'t>,
}

#[derive(Debug)]
pub(in crate::crontab) enum CommandKind<'t> {
    Simple,
    /// `{ LIST; }`
    Braces(Vec<AndOr<'t>>),
    /// `( LIST )`
    Subshell(Vec<AndOr<'t>>),
    /// `if`, `case` or a loop, which has only one branch.
    Compound(Vec<Branch<'t>>),
}

/// A list that is missing or has an unknown syntax is empty.
#[derive(Debug)]
pub(in crate::crontab) struct Branch<'t> {
    /// What precedes the body, such as `elif CONDITION; then`, `else` or `PATTERN)`.
    pub header: &'t [ShellToken],
    pub condition: Vec<AndOr<'t>>,
    pub body: Vec<AndOr<'t>>,
}

impl<'t> Branch<'t> {
    fn parse(header: &'t [ShellToken], body: &'t [ShellToken], depth: usize) -> Self {
        let condition = match header {
            [first, condition @ .., _] if is_reserved(first, BEFORE_CONDITION) => condition,
            _ => &[],
        };
        Self {
            header,
            condition: parse_at(condition, depth).unwrap_or_default(),
            body: parse_at(body, depth).unwrap_or_default(),
        }
    }
}

/// Returns where some tokens stand in their text. There must be at least one.
pub(in crate::crontab) fn span_of(tokens: &[ShellToken]) -> Range<usize> {
    tokens[0].span.start..tokens[tokens.len() - 1].span.end
}

/// Returns the list that the tokens form, or `None` if they have any other syntax, such as a function.
pub(in crate::crontab) fn parse(tokens: &[ShellToken]) -> Option<Vec<AndOr<'_>>> {
    parse_at(tokens, 0)
}

fn parse_at(tokens: &[ShellToken], depth: usize) -> Option<Vec<AndOr<'_>>> {
    let mut parser = Parser { tokens, at: 0 };
    let list = parser.list(depth)?;
    parser.peek().is_none().then_some(list)
}

struct Parser<'t> {
    tokens: &'t [ShellToken],
    at: usize,
}

impl<'t> Parser<'t> {
    fn peek(&self) -> Option<&'t ShellToken> {
        self.tokens.get(self.at)
    }

    fn take_if(&mut self, fits: impl Fn(&ShellToken) -> bool) -> Option<&'t ShellToken> {
        let token = self.peek().filter(|token| fits(token))?;
        self.at += 1;
        Some(token)
    }

    fn list(&mut self, depth: usize) -> Option<Vec<AndOr<'t>>> {
        let ends_group = |token: &ShellToken| token.is(&[")"]) || is_reserved(token, "}");
        let mut list = Vec::new();
        while self.peek().is_some_and(|token| !ends_group(token)) {
            let mut and_or = self.and_or(depth)?;
            let separator = self.take_if(|token| token.is(&[";", "&"]));
            and_or.ampersand = separator.filter(|token| token.text == "&");
            list.push(and_or);
            if separator.is_none() {
                break;
            }
        }
        (!list.is_empty()).then_some(list)
    }

    fn and_or(&mut self, depth: usize) -> Option<AndOr<'t>> {
        let start = self.at;
        let mut pipelines = vec![self.pipeline(false, depth)?];
        while let Some(operator) = self.take_if(|token| token.is(&["&&", "||"])) {
            pipelines.push(self.pipeline(operator.text == "||", depth)?);
        }
        Some(AndOr {
            tokens: &self.tokens[start..self.at],
            pipelines,
            ampersand: None,
        })
    }

    fn pipeline(&mut self, runs_on_failure: bool, depth: usize) -> Option<Pipeline<'t>> {
        let start = self.at;
        let is_negated = self.take_if(|token| is_reserved(token, "!")).is_some();
        let mut commands = vec![self.command(depth)?];
        while self.take_if(|token| token.is(&["|", "|&"])).is_some() {
            commands.push(self.command(depth)?);
        }
        Some(Pipeline {
            tokens: &self.tokens[start..self.at],
            runs_on_failure,
            is_negated,
            is_under_errexit: false,
            leaves_errexit_on: false,
            commands,
        })
    }

    fn command(&mut self, depth: usize) -> Option<Command<'t>> {
        if depth > DEPTH_MAX {
            return None;
        }
        let start = self.at;
        let kind = if self.take_if(|token| token.is(&["("])).is_some() {
            let list = self.list(depth + 1)?;
            self.take_if(|token| token.is(&[")"]))?;
            CommandKind::Subshell(list)
        } else if self.take_if(|token| is_reserved(token, "{")).is_some() {
            let list = self.list(depth + 1)?;
            self.take_if(|token| is_reserved(token, "}"))?;
            CommandKind::Braces(list)
        } else if is_reserved(self.peek()?, COMPOUND_BEGINNINGS) {
            CommandKind::Compound(self.branches(depth + 1)?)
        } else {
            CommandKind::Simple
        };
        // The words of a simple command, or the redirections of any other.
        while self.take_if(|token| !token.is_control()).is_some() {}
        let tokens = &self.tokens[start..self.at];
        (!tokens.is_empty()).then_some(Command { tokens, kind })
    }

    /// Goes on to the word that ends the compound command which begins here. Returns its branches.
    fn branches(&mut self, depth: usize) -> Option<Vec<Branch<'t>>> {
        let is_case = is_reserved(self.peek()?, "case");
        let (mut open, mut branches) = (0, Vec::new());
        let (mut start_of_header, mut start_of_body) = (self.at, None);
        // A word is reserved only where a command may begin: `echo done` ends no loop.
        let mut expects_command = true;
        loop {
            let token = self.take_if(|_| true)?;
            let is_one_of = |words| expects_command && is_reserved(token, words);
            if open == 1
                && (is_one_of(AFTER_BODY) || token.is(&[";;"]))
                && let Some(start) = start_of_body.take()
            {
                let (header, end) = (&self.tokens[start_of_header..start], self.at - 1);
                branches.push(Branch::parse(header, &self.tokens[start..end], depth));
                start_of_header = end;
            }
            if open == 1 && (is_one_of(BEFORE_BODY) || (is_case && token.is(&[")"]))) {
                start_of_body.get_or_insert(self.at);
            }
            if is_one_of(COMPOUND_BEGINNINGS) {
                open += 1;
            } else if is_one_of(COMPOUND_ENDS) {
                open -= 1;
            }
            if open == 0 {
                return Some(branches);
            }
            expects_command =
                token.is_control() || (expects_command && is_reserved(token, BEFORE_COMMAND));
        }
    }
}

/// Returns whether a token is one of these words, without any quotes.
fn is_reserved(token: &ShellToken, words: &str) -> bool {
    token.is_word() && token.span.len() == token.text.len() && is_among(words, &token.text)
}
