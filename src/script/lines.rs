//! Splits a whole script into words and operators. This adds newlines, comments, backslash-newline
//! and here-documents to what `shell.rs` knows, and refuses text on which the shells may disagree.
//!
//! A crontab's command has no newline, so no generated key depends on this file.

use super::obstacle::Obstacle;
use super::shell::{self, CONTINUATION, NEWLINE, ShellToken, TokenKind};
use super::words::is_among;
use crate::system::shell::skip_substitution;

/// The reserved words that a command follows.
pub(super) const BEFORE_COMMAND: &str = "! { do elif else if then until while";
const OTHER_RESERVED: &str = "} [[ ]] case done esac fi for function in time";

/// Returns whether a script has a newline other than at its end.
pub(super) fn has_several_lines(script: &str) -> bool {
    script.trim_end_matches('\n').contains('\n')
}

/// Returns the tokens of a script.
///
/// A newline is a control operator if it stands between a word or a `)` and another token. The word
/// after `<<` has the body of its here-document as its text, if the shell expands that.
pub(super) fn tokenize(script: &str) -> Result<Vec<ShellToken>, Obstacle> {
    let mut lexer = Lexer {
        script,
        at: 0,
        tokens: Vec::new(),
        open_documents: Vec::new(),
        has_several_lines: has_several_lines(script),
    };
    while lexer.advance()? {}

    if !lexer.open_documents.is_empty() {
        return Err(Obstacle::OddHereDocument);
    }
    lexer.tokens.pop_if(|last| last.is_operator_in(&[NEWLINE]));
    Ok(lexer.tokens)
}

/// Returns the offset after the blanks at `start`, if they include a backslash-newline, and otherwise
/// `start`.
pub(super) fn skip_continuations(script: &str, start: usize) -> usize {
    let end = script.len() - skip_blanks(&script[start..]).len();
    if script[start..end].contains('\n') {
        end
    } else {
        start
    }
}

fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches([' ', '\t']);
        match text.strip_prefix(CONTINUATION) {
            Some(rest) => text = rest,
            None => return text,
        }
    }
}

struct Lexer<'a> {
    script: &'a str,
    at: usize,
    tokens: Vec<ShellToken>,
    /// The position of each `<<` whose body begins after the current line.
    open_documents: Vec<usize>,
    has_several_lines: bool,
}

impl Lexer<'_> {
    /// Reads a token, a comment or the end of a line. Returns false at the end of the script.
    fn advance(&mut self) -> Result<bool, Obstacle> {
        let rest = skip_blanks(&self.script[self.at..]);
        self.at = self.script.len() - rest.len();
        match rest.chars().next() {
            None => return Ok(false),
            Some('#') => self.at += rest.find('\n').unwrap_or(rest.len()),
            Some('\n') => self.end_line()?,
            Some(_) => self.read_token()?,
        }
        Ok(true)
    }

    fn read_token(&mut self) -> Result<(), Obstacle> {
        let token = shell::read_token_of_script(self.script, self.at);
        let end = token.as_ref().map_or(self.script.len(), |it| it.span.end);
        let source = &self.script[self.at..end];
        if self.has_several_lines {
            // This comes first, because the apostrophe in a comment looks like an unclosed quote.
            check_substitutions(source)?;
        }
        let mut token = token.ok_or(Obstacle::UnclosedQuote)?;

        if is_split_by_continuation(&token, source, &self.script[end..]) {
            return Err(Obstacle::OddContinuation);
        }
        // The shells disagree on whether the body begins after a newline within `$(…)`.
        if !self.open_documents.is_empty() && has_newline_in_substitution(source) {
            return Err(Obstacle::OddHereDocument);
        }

        if token.is_word() {
            // Otherwise `done\` at the end of a line would not be taken for a reserved word.
            token.span.end = self.at + source.trim_end_matches(CONTINUATION).len();
        } else if starts_here_document(&token) {
            token.span.end += usize::from(self.script[end..].starts_with('-'));
            self.open_documents.push(self.tokens.len());
        }
        self.at = token.span.end;
        self.tokens.push(token);
        Ok(())
    }

    fn end_line(&mut self) -> Result<(), Obstacle> {
        // After `|`, `&&` or `;`, a newline is only white space.
        let ends_command =
            (self.tokens.last()).is_some_and(|it| !it.is_control() || it.is_operator_in(&[")"]));
        if ends_command {
            self.tokens.push(ShellToken {
                span: self.at..self.at + 1,
                text: NEWLINE.to_owned(),
                kind: TokenKind::Control,
                descriptor: None,
            });
        }
        self.at += 1;

        for operator in self.open_documents.split_off(0) {
            self.read_here_document(operator)?;
        }
        Ok(())
    }

    fn read_here_document(&mut self, operator: usize) -> Result<(), Obstacle> {
        let strips_tabs = self.script[self.tokens[operator].span.clone()].ends_with('-');
        let word = &mut self.tokens[operator + 1];
        let source = &self.script[word.span.clone()];
        if !word.is_word() || !shell::is_constant(source) || source.contains('\n') {
            return Err(Obstacle::OddHereDocument);
        }

        let is_expanded = source == word.text;
        let (body, length) = find_body(
            &self.script[self.at..],
            &word.text,
            strips_tabs,
            is_expanded,
        )
        .ok_or(Obstacle::OddHereDocument)?;
        self.at += length;

        if is_expanded {
            check_substitutions(body)?;
            if !closes_substitutions(body) {
                return Err(Obstacle::OddHereDocument);
            }
            // A `$?` in the body reads the status, like one in an argument.
            body.clone_into(&mut word.text);
            word.kind = TokenKind::Expanded;
        }
        Ok(())
    }
}

pub(super) fn starts_here_document(token: &ShellToken) -> bool {
    token.kind == TokenKind::Redirection && token.text == "<<"
}

/// Returns the body with which a text begins, and its length with the line of the delimiter.
fn find_body<'a>(
    text: &'a str,
    delimiter: &str,
    strips_tabs: bool,
    is_expanded: bool,
) -> Option<(&'a str, usize)> {
    let mut start = 0;
    let mut continued = None;
    for whole_line in text.split_inclusive('\n') {
        let indentation: &[char] = if strips_tabs { &['\t'] } else { &[] };
        let line = whole_line
            .trim_end_matches('\n')
            .trim_start_matches(indentation);

        let joined = match continued.take() {
            None if line == delimiter => return Some((&text[..start], start + whole_line.len())),
            None => line.to_owned(),
            Some(beginning) => format!("{beginning}{line}"),
        };
        // The shells disagree on a delimiter that is part of a continued line.
        if line == delimiter || joined == delimiter {
            return None;
        }

        if is_expanded && ends_in_backslash(line) {
            continued = joined.strip_suffix('\\').map(str::to_owned);
        }
        start += whole_line.len();
    }
    None
}

/// Returns whether a text ends in a backslash that no other one escapes.
fn ends_in_backslash(text: &str) -> bool {
    (text.len() - text.trim_end_matches('\\').len()) % 2 == 1
}

/// Returns whether each substitution in the body of a here-document ends there. Otherwise dash reads
/// on past the delimiter, and bash does not.
fn closes_substitutions(body: &str) -> bool {
    let mut letters = body.char_indices().peekable();
    while let Some((_, c)) = letters.next() {
        if c == '\\' {
            letters.next();
        } else if ['$', '`'].contains(&c) && skip_substitution(c, &mut letters, 0).is_none() {
            return false;
        }
    }
    true
}

fn has_newline_in_substitution(word: &str) -> bool {
    let start = [word.find("$("), word.find('`')]
        .into_iter()
        .flatten()
        .min();
    start.is_some_and(|start| word[start..].trim_end_matches(CONTINUATION).contains('\n'))
}

/// Returns whether a token becomes something else once the shell has joined its lines, as `&\` does
/// before a line that begins with `&`. `after` is the rest of the script.
fn is_split_by_continuation(token: &ShellToken, source: &str, after: &str) -> bool {
    if !token.is_word() {
        let next = after.trim_start_matches(CONTINUATION).chars().next();
        let joined: String = token.text.chars().chain(next).collect();
        let is_longer = shell::is_operator(&joined) || ["((", "<<-"].contains(&&*joined);
        return after.starts_with(CONTINUATION) && next.is_some() && is_longer;
    }
    // A wrapper's `;` would be escaped.
    if ends_in_backslash(source) {
        return true;
    }
    if !source.contains(CONTINUATION) {
        return false;
    }

    let joined = source.replace(CONTINUATION, "");
    let is_descriptor = joined.parse::<u32>().is_ok() && after.starts_with(['<', '>']);
    let is_reserved = is_among(BEFORE_COMMAND, &joined) || is_among(OTHER_RESERVED, &joined);
    let is_split_keyword = is_reserved && !source.starts_with(&joined);
    let splits_expansion = ["$\\\n(", "$\\\n{"].iter().any(|it| source.contains(it));
    is_descriptor || is_split_keyword || splits_expansion
}

/// Refuses a `$(…)` whose end cannot be found by counting parentheses and quotes. To be safe, this
/// also looks at one within single quotes.
fn check_substitutions(text: &str) -> Result<(), Obstacle> {
    for (at, opening) in text.match_indices("$(") {
        let inside = &text[at + opening.len()..];
        // In `$((1 << 2))`, the `<<` is a shift.
        if !inside.starts_with('(') {
            check_commands_in_substitution(inside)?;
        }
    }
    Ok(())
}

/// Looks at the text after a `$(`, up to the `)` that seems to close it.
fn check_commands_in_substitution(mut text: &str) -> Result<(), Obstacle> {
    let mut open = 1;
    let mut expects_command = true;
    while open > 0 {
        text = skip_blanks(text);
        if text.starts_with('#') {
            return Err(Obstacle::CommentInSubstitution);
        }
        if let Some(rest) = text.strip_prefix('\n') {
            text = rest;
            expects_command = true;
            continue;
        }

        let Some(token) = shell::read_token_of_script(text, 0) else {
            break;
        };
        if starts_here_document(&token) {
            return Err(Obstacle::HereDocumentInSubstitution);
        }
        if expects_command && token.text == "case" {
            return Err(Obstacle::CaseInSubstitution);
        }

        open += i32::from(token.is_operator_in(&["("])) - i32::from(token.is_operator_in(&[")"]));
        expects_command =
            token.is_control() || (expects_command && is_among(BEFORE_COMMAND, &token.text));
        text = &text[token.span.end..];
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newlines_comments_and_here_documents_are_read_as_a_shell_reads_them() {
        for (script, expected) in [
            ("\n# it's first\na # one\n\nb\n", "a,\n,b"),
            ("a |\n b &&\n # why\n c;\nd", "a,|,b,&&,c,;,d"),
            ("a \\\n b\\\nc \"d\\\ne\" 'f\\\ng'", "a,bc,de,f\\\ng"),
            ("a # b \\\nc#d", "a,\n,c#d"),
            ("a <<E | b\n$? '\nE\nc", "a,<<,$? '\n,|,b,\n,c"),
            ("a <<-'E' <<\\F &&\n\t$(\\\n\tE\nF\nb", "a,<<,E,<<,F,&&,b"),
            ("a <<E\nx\\\ny\n E\nE", "a,<<,x\\\ny\n E\n"),
            (
                "a=$(b case\nc $((1<<2)))\nd",
                "a=$(b case\nc $((1<<2))),\n,d",
            ),
        ] {
            let tokens = tokenize(script).expect(script);
            let texts: Vec<_> = tokens.into_iter().map(|token| token.text).collect();
            assert_eq!(texts.join(","), expected, "{script}");
        }
    }

    #[test]
    fn text_on_which_the_shells_may_disagree_is_refused() {
        for (script, expected) in [
            ("a \"$(b # it's\n)\"", Obstacle::CommentInSubstitution),
            (
                "a ${x:-$(b <<E\nE\n)}",
                Obstacle::HereDocumentInSubstitution,
            ),
            (
                "a $(b\ncase x in x) c;; esac)",
                Obstacle::CaseInSubstitution,
            ),
            ("a <<E", Obstacle::OddHereDocument),
            ("a <<\nb", Obstacle::OddHereDocument),
            ("a <<E\nx\n  E", Obstacle::OddHereDocument),
            ("a <<$E\n$E", Obstacle::OddHereDocument),
            ("a <<EF\nE\\\nF\nEF", Obstacle::OddHereDocument),
            ("a <<E\n$(b\nE\n)\nE", Obstacle::OddHereDocument),
            ("a <<E $(b\nc)\nE", Obstacle::OddHereDocument),
            ("a &\\\n& b", Obstacle::OddContinuation),
            ("a 2\\\n>b", Obstacle::OddContinuation),
            ("i\\\nf a; then b; fi", Obstacle::OddContinuation),
            ("a\nb \\", Obstacle::OddContinuation),
            ("a\nb '", Obstacle::UnclosedQuote),
        ] {
            assert_eq!(tokenize(script), Err(expected), "{script}");
        }
    }
}
