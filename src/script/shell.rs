//! Splits a command into words and operators, as a POSIX shell does. It expands nothing.

use std::ops::Range;

use crate::system::shell::skip_substitution;

/// Redirections and control operators. Each comes before its prefixes, so that `&&` matches before
/// `&`.
const OPERATORS: [&str; 20] = [
    "&>>", "<<<", "&&", "||", "|&", "&>", ">>", ">&", ">|", "<<", "<&", "<>", ";;", ";", "|", "&",
    ">", "<", "(", ")",
];

/// The control operator that ends a line of a script.
pub(super) const NEWLINE: &str = "\n";

/// Joins two lines of a script.
pub(super) const CONTINUATION: &str = "\\\n";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShellToken {
    pub span: Range<usize>,
    /// A word without its quotes, or an operator without the number of its descriptor.
    pub text: String,
    pub kind: TokenKind,
    /// The number before a redirection, as in `2>`.
    pub descriptor: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// A word that the shell passes on as it is.
    Literal,
    /// A word with a variable, a substitution, a pattern or a backslash.
    Expanded,
    Redirection,
    Control,
}

impl ShellToken {
    /// Returns a word that has been through its shell already, such as an argument of dblock.
    pub(crate) fn from_word(word: &str) -> Self {
        Self {
            span: 0..0,
            text: word.to_owned(),
            kind: TokenKind::Literal,
            descriptor: None,
        }
    }

    pub(crate) fn is_word(&self) -> bool {
        matches!(self.kind, TokenKind::Literal | TokenKind::Expanded)
    }

    pub(crate) fn is_control(&self) -> bool {
        self.kind == TokenKind::Control
    }

    /// Returns whether it is one of these control operators.
    pub(crate) fn is_operator_in(&self, operators: &[&str]) -> bool {
        self.is_control() && operators.contains(&&*self.text)
    }

    /// Returns whether it sends standard output to the file that follows it.
    pub(crate) fn redirects_output(&self) -> bool {
        self.kind == TokenKind::Redirection
            && [">", ">>", "&>", "&>>"].contains(&&*self.text)
            && matches!(self.descriptor, None | Some(1))
    }

    /// Returns the text after the last slash.
    pub(crate) fn file_name(&self) -> &str {
        self.text.rsplit('/').next().unwrap_or_default()
    }

    /// Returns whether it may have a variable, a command or a list in braces, which the shell replaces.
    pub(crate) fn has_substitution(&self) -> bool {
        self.kind == TokenKind::Expanded && may_have_substitution(&self.text)
    }

    /// Returns whether the shell may leave no word in its place, as with `$MORE` but not `$HOME/job`.
    pub(crate) fn may_expand_to_nothing(&self) -> bool {
        let after_brackets = self.text.rsplit([')', '}', '`']).next().unwrap_or_default();
        self.has_substitution()
            && self.text.starts_with(['$', '`'])
            && !after_brackets.contains('/')
    }

    pub(crate) fn is_assignment(&self) -> bool {
        let Some((name, _)) = self.text.split_once('=') else {
            return false;
        };
        name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    }
}

/// Returns whether a token is `&>` or `&>>`, which dash reads as `&` and a redirection.
pub(crate) fn redirects_as_in_bash(token: &ShellToken) -> bool {
    token.kind == TokenKind::Redirection && token.text.starts_with('&')
}

/// Returns whether a word, whose quotes are gone, has a character with which a substitution begins.
pub(crate) fn may_have_substitution(word: &str) -> bool {
    word.contains(['$', '`', '{'])
}

/// Returns whether some tokens use the status of the command before them.
pub(super) fn reads_status(tokens: &[ShellToken]) -> bool {
    mentions_any(tokens, &["$?", "${?", "PIPESTATUS"])
}

/// Returns whether the shell may expand one of these texts.
pub(super) fn mentions_any(tokens: &[ShellToken], texts: &[&str]) -> bool {
    tokens
        .iter()
        .filter(|token| token.has_substitution())
        .any(|token| texts.iter().any(|text| token.text.contains(text)))
}

/// Returns whether the word that is written as `source` always has the text that [`tokenize`] gives it.
pub(super) fn is_constant(source: &str) -> bool {
    let mut letters = source.chars();
    let mut quote = None;
    while let Some(c) = letters.next() {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None | Some('"'), '\\') => {
                // Before any other character, double quotes keep the backslash.
                let is_special = letters.next().is_some_and(|next| "$`\"\\".contains(next));
                if quote.is_some() && !is_special {
                    return false;
                }
            }
            (None | Some('"'), '$' | '`') | (None, '*' | '?' | '[' | '~' | '{') => return false,
            _ => {}
        }
    }
    true
}

/// Returns the tokens before any comment, or `None` if a quotation or a substitution is not closed.
///
/// This is for one line, and generated keys depend on it. `lines.rs` reads whole scripts.
pub(crate) fn tokenize(command: &str) -> Option<Vec<ShellToken>> {
    let mut tokens = Vec::new();
    let mut at = 0;
    loop {
        let rest = command[at..].trim_start_matches([' ', '\t']);
        at = command.len() - rest.len();
        if rest.is_empty() || rest.starts_with('#') {
            return Some(tokens);
        }

        let token = read_token(command, at, false)?;
        at = token.span.end;
        tokens.push(token);
    }
}

/// Reads the token at an offset of a script, where there must be no blank, newline or comment. Returns
/// `None` at the script's end, or if a quotation or a substitution is not closed.
pub(super) fn read_token_of_script(script: &str, at: usize) -> Option<ShellToken> {
    read_token(script, at, true).filter(|token| !token.span.is_empty())
}

/// With `knows_lines`, a newline ends a word, unless a backslash joins the lines.
fn read_token(command: &str, at: usize, knows_lines: bool) -> Option<ShellToken> {
    let rest = &command[at..];
    let (length, text, kind) = read_operator(rest).or_else(|| read_word(rest, knows_lines))?;
    let descriptor = if kind == TokenKind::Redirection
        && let Some(digits) = rest[..length].strip_suffix(&*text)
    {
        digits.parse().ok()
    } else {
        None
    };

    Some(ShellToken {
        span: at..at + length,
        text,
        kind,
        descriptor,
    })
}

pub(super) fn is_operator(text: &str) -> bool {
    OPERATORS.contains(&text)
}

/// Reads the operator at the beginning of a text. Returns its length, its text and its kind.
fn read_operator(text: &str) -> Option<(usize, String, TokenKind)> {
    // A redirection may begin with the number of a descriptor.
    let after_digits = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let rest = if after_digits.starts_with(['<', '>']) {
        after_digits
    } else {
        text
    };

    let operator = OPERATORS
        .into_iter()
        .find(|operator| rest.starts_with(operator))?;
    let kind = if operator.contains(['<', '>']) {
        TokenKind::Redirection
    } else {
        TokenKind::Control
    };
    let length = text.len() - rest.len() + operator.len();
    Some((length, operator.to_owned(), kind))
}

/// Reads the word at the beginning of a text. Returns its length, its value and its kind.
fn read_word(text: &str, knows_lines: bool) -> Option<(usize, String, TokenKind)> {
    let mut letters = text.char_indices().peekable();
    let mut value = String::new();
    let mut kind = TokenKind::Literal;
    let mut quote = None;
    while let Some((at, c)) = letters.next() {
        match (quote, c) {
            (None, ' ' | '\t' | ';' | '&' | '|' | '<' | '>' | '(' | ')') => {
                return Some((at, value, kind));
            }
            (None, '\n') if knows_lines => return Some((at, value, kind)),
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None | Some('"'), '\\') if knows_lines && text[at..].starts_with(CONTINUATION) => {
                letters.next();
            }
            (None | Some('"'), '\\') => {
                kind = TokenKind::Expanded;
                if let Some((_, escaped)) = letters.next() {
                    value.push(escaped);
                }
            }
            (None | Some('"'), '$' | '`') => {
                kind = TokenKind::Expanded;
                skip_substitution(c, &mut letters, 0)?;
                let end = letters.peek().map_or(text.len(), |(end, _)| *end);
                value += &text[at..end];
            }
            (None, '*' | '?' | '[' | '~' | '{') | (_, '\\') => {
                kind = TokenKind::Expanded;
                value.push(c);
            }
            _ => value.push(c),
        }
    }

    if quote.is_some() {
        return None;
    }
    Some((text.len(), value, kind))
}

/// Returns the text of a word with an `x` in place of each `$(…)`, `${…}`, other `$`, or pair of backquotes.
pub(crate) fn with_placeholders(word: &str) -> String {
    let mut result = String::new();
    let mut letters = word.char_indices().peekable();
    while let Some((_, c)) = letters.next() {
        if ['$', '`'].contains(&c) {
            _ = skip_substitution(c, &mut letters, 0);
            result.push('x');
        } else {
            result.push(c);
        }
    }
    result
}

/// Quotes a text as one word. It adds no backslash, because crons differ in what they make of one.
pub(crate) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\"'\"'"))
}

/// Returns the text that [`quoted`] turns into `word`, if there is one.
pub(crate) fn unquoted(word: &str) -> Option<String> {
    let text = word
        .strip_prefix('\'')?
        .strip_suffix('\'')?
        .replace("'\"'\"'", "'");
    (quoted(&text) == word).then_some(text)
}
