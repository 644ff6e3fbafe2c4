//! The structure of a shell command: lists, `&&` and `||`, pipelines and groups.
//!
//! `steps.rs` says which programs a command starts. This says whose exit status goes where.

use std::ops::Range;

use super::lines::BEFORE_COMMAND;
use super::obstacle::Obstacle;
use super::shell::{NEWLINE, ShellToken, TokenKind};
use super::steps::is_among;

/// How deeply groups within groups are followed.
const DEPTH_MAX: usize = 8;

const COMPOUND_BEGINNINGS: &str = "case for if until while";
const COMPOUND_ENDS: &str = "done esac fi";

/// Pipelines that are joined by `&&` and `||`. A list has one or more of these.
#[derive(Debug)]
pub(crate) struct AndOr<'t> {
    pub tokens: &'t [ShellToken],
    /// Not empty.
    pub pipelines: Vec<Pipeline<'t>>,
    pub is_in_background: bool,
}

#[derive(Debug)]
pub(crate) struct Pipeline<'t> {
    pub tokens: &'t [ShellToken],
    /// Whether it follows `||`.
    pub runs_on_failure: bool,
    /// Not empty.
    pub commands: Vec<Command<'t>>,
}

#[derive(Debug)]
pub(crate) struct Command<'t> {
    /// With its redirections.
    pub tokens: &'t [ShellToken],
    pub kind: CommandKind<'t>,
}

#[derive(Debug)]
pub(crate) enum CommandKind<'t> {
    Simple,
    /// `{ LIST; }` or `( LIST )`
    Group(Vec<AndOr<'t>>),
    /// `if`, `case` or a loop.
    Compound(Vec<Section<'t>>),
}

/// A list within a compound command. It has not been parsed.
#[derive(Debug)]
pub(crate) struct Section<'t> {
    pub kind: SectionKind,
    /// Not empty.
    pub tokens: &'t [ShellToken],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SectionKind {
    /// After `if`, `elif`, `while` or `until`.
    Condition,
    /// After `then`, `else` or a pattern of `case`.
    Branch,
    LoopBody,
}

impl<'t> AndOr<'t> {
    pub(crate) fn commands(&self) -> impl Iterator<Item = &Command<'t>> {
        self.pipelines
            .iter()
            .flat_map(|pipeline| &pipeline.commands)
    }
}

impl<'t> Pipeline<'t> {
    /// Returns the tokens from the pipe after the command at this position, if there is one.
    pub(crate) fn tokens_after(&self, position: usize) -> &'t [ShellToken] {
        let end = span_of(self.commands[position].tokens).end;
        &self.tokens[self.tokens.partition_point(|token| token.span.start < end)..]
    }

    /// Returns whether it begins with `!`.
    pub(crate) fn is_negated(&self) -> bool {
        is_reserved(&self.tokens[0], "!")
    }
}

/// Returns where some tokens stand in their text. There must be at least one.
pub(crate) fn span_of(tokens: &[ShellToken]) -> Range<usize> {
    tokens[0].span.start..tokens[tokens.len() - 1].span.end
}

/// Returns the list that the tokens form, or `None` if they have any other syntax, such as a function.
pub(crate) fn parse(tokens: &[ShellToken]) -> Option<Vec<AndOr<'_>>> {
    parse_or_explain(tokens).ok()
}

/// Like [`parse`], but names the syntax that is in the way.
pub(super) fn parse_or_explain(tokens: &[ShellToken]) -> Result<Vec<AndOr<'_>>, Obstacle> {
    let mut parser = Parser {
        tokens,
        at: 0,
        is_too_deep: false,
    };
    match parser.parse_list(0) {
        Some(list) if parser.peek().is_none() => Ok(list),
        _ if parser.is_too_deep => Err(Obstacle::TooManyGroups),
        _ => Err(name_unknown_syntax(tokens)),
    }
}

/// Returns the first construct that the parser does not know, in tokens that it has misread.
pub(super) fn name_unknown_syntax(tokens: &[ShellToken]) -> Obstacle {
    let mut is_in_test = false;
    let mut expects_command = true;
    for (at, token) in tokens.iter().enumerate() {
        let precedes = |offset, operator| {
            (tokens.get(at + offset)).is_some_and(|it: &ShellToken| it.is_operator_in(&[operator]))
        };
        is_in_test = (is_in_test || is_reserved(token, "[[")) && !is_reserved(token, "]]");

        if is_in_test && token.is_control() {
            return Obstacle::CompoundTest;
        } else if token.kind == TokenKind::Redirection && precedes(1, "(") {
            return Obstacle::ProcessSubstitution;
        } else if !is_in_test && token.text.ends_with('=') && precedes(1, "(") {
            return Obstacle::Array;
        } else if expects_command
            && (is_reserved(token, "function") || (precedes(1, "(") && precedes(2, ")")))
        {
            return Obstacle::Function;
        }
        expects_command = token.is_control() || is_reserved(token, BEFORE_COMMAND);
    }
    Obstacle::UnknownSyntax
}

struct Parser<'t> {
    tokens: &'t [ShellToken],
    at: usize,
    is_too_deep: bool,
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

    /// Skips the newline after a reserved word such as `{` or `then`, which ends no command.
    fn skip_newline(&mut self) {
        self.take_if(|token| token.is_operator_in(&[NEWLINE]));
    }

    fn parse_list(&mut self, depth: usize) -> Option<Vec<AndOr<'t>>> {
        self.skip_newline();
        let mut list = Vec::new();
        while self.peek().is_some_and(|token| !ends_group(token)) {
            let mut and_or = self.parse_and_or(depth)?;
            let separator = self.take_if(|token| token.is_operator_in(&[";", "&", NEWLINE]));
            and_or.is_in_background = separator.is_some_and(|token| token.text == "&");
            list.push(and_or);
            if separator.is_none() {
                break;
            }
        }

        if list.is_empty() { None } else { Some(list) }
    }

    fn parse_and_or(&mut self, depth: usize) -> Option<AndOr<'t>> {
        let start = self.at;
        let mut pipelines = vec![self.parse_pipeline(false, depth)?];
        while let Some(operator) = self.take_if(|token| token.is_operator_in(&["&&", "||"])) {
            pipelines.push(self.parse_pipeline(operator.text == "||", depth)?);
        }

        Some(AndOr {
            tokens: &self.tokens[start..self.at],
            pipelines,
            is_in_background: false,
        })
    }

    fn parse_pipeline(&mut self, runs_on_failure: bool, depth: usize) -> Option<Pipeline<'t>> {
        let start = self.at;
        self.take_if(|token| is_reserved(token, "!"));
        let mut commands = vec![self.parse_command(depth)?];
        while self
            .take_if(|token| token.is_operator_in(&["|", "|&"]))
            .is_some()
        {
            commands.push(self.parse_command(depth)?);
        }

        Some(Pipeline {
            tokens: &self.tokens[start..self.at],
            runs_on_failure,
            commands,
        })
    }

    fn parse_command(&mut self, depth: usize) -> Option<Command<'t>> {
        if depth > DEPTH_MAX {
            self.is_too_deep = true;
            return None;
        }

        let start = self.at;
        let kind = if self.take_if(|token| token.is_operator_in(&["("])).is_some() {
            let list = self.parse_list(depth + 1)?;
            self.take_if(|token| token.is_operator_in(&[")"]))?;
            CommandKind::Group(list)
        } else if self.take_if(|token| is_reserved(token, "{")).is_some() {
            let list = self.parse_list(depth + 1)?;
            self.take_if(|token| is_reserved(token, "}"))?;
            CommandKind::Group(list)
        } else if is_reserved(self.peek()?, COMPOUND_BEGINNINGS) {
            CommandKind::Compound(self.skip_compound()?)
        } else {
            CommandKind::Simple
        };

        // The words of a simple command, or the redirections of any other.
        while self.take_if(|token| !token.is_control()).is_some() {}
        let tokens = &self.tokens[start..self.at];
        if tokens.is_empty() {
            return None;
        }
        Some(Command { tokens, kind })
    }

    /// Goes on to the word that ends the compound command which begins here.
    fn skip_compound(&mut self) -> Option<Vec<Section<'t>>> {
        let is_case = is_reserved(self.peek()?, "case");
        let mut sections = Vec::new();
        // The kind of the current section, and where it starts.
        let mut current = None;
        let mut open = 0;
        // A word is reserved only where a command may begin: `echo done` ends no loop.
        let mut expects_command = true;
        loop {
            let token = self.take_if(|_| true)?;
            let is_keyword = |words| expects_command && is_reserved(token, words);
            let ends_section =
                is_keyword("do done elif else esac fi then") || token.is_operator_in(&[";;"]);
            if open == 1
                && ends_section
                && let Some((kind, start)) = current.take()
                && start < self.at - 1
            {
                let tokens = &self.tokens[start..self.at - 1];
                sections.push(Section { kind, tokens });
            }

            let ends_pattern = is_case && current.is_none() && token.is_operator_in(&[")"]);
            let next = match open {
                0 if is_keyword("if until while") => Some(SectionKind::Condition),
                1 if is_keyword("elif") => Some(SectionKind::Condition),
                1 if is_keyword("else then") || ends_pattern => Some(SectionKind::Branch),
                1 if is_keyword("do") => Some(SectionKind::LoopBody),
                _ => None,
            };
            if let Some(kind) = next {
                self.skip_newline();
                current = Some((kind, self.at));
            }

            if expects_command && is_reserved(token, COMPOUND_BEGINNINGS) {
                open += 1;
            } else if expects_command && is_reserved(token, COMPOUND_ENDS) {
                open -= 1;
            }
            if open == 0 {
                return Some(sections);
            }

            expects_command =
                token.is_control() || (expects_command && is_reserved(token, BEFORE_COMMAND));
        }
    }
}

fn ends_group(token: &ShellToken) -> bool {
    token.is_operator_in(&[")"]) || is_reserved(token, "}")
}

/// Returns whether a token is one of these words, without any quotes.
pub(crate) fn is_reserved(token: &ShellToken, words: &str) -> bool {
    token.is_word() && token.span.len() == token.text.len() && is_among(words, &token.text)
}
