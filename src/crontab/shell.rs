//! Splits a command into words and operators, as a POSIX shell does. It expands nothing.

use std::iter::Peekable;
use std::ops::Range;
use std::str::CharIndices;

/// Redirections and control operators, each before those that it begins with.
const OPERATORS: [&str; 20] = [
    "&>>", "<<<", "&&", "||", "|&", "&>", ">>", ">&", ">|", "<<", "<&", "<>", ";;", ";", "|", "&",
    ">", "<", "(", ")",
];

/// How deeply quotes and substitutions may be nested.
const DEPTH_MAX: usize = 50;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub span: Range<usize>,
    /// A word without its quotes, or an operator without the number of its descriptor.
    pub text: String,
    pub kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A word that the shell passes on as it is.
    Literal,
    /// A word with a variable, a substitution, a pattern or a backslash.
    Expanded,
    Redirection,
    Control,
}

impl Token {
    pub(super) fn is_word(&self) -> bool {
        matches!(self.kind, Kind::Literal | Kind::Expanded)
    }

    pub(super) fn is(&self, control: &[&str]) -> bool {
        self.kind == Kind::Control && control.contains(&&*self.text)
    }

    /// Returns the text after the last slash.
    pub(super) fn file_name(&self) -> &str {
        self.text.rsplit('/').next().unwrap_or_default()
    }

    /// Returns whether it may have a variable, a command or a list in braces, which the shell replaces.
    pub(super) fn has_substitution(&self) -> bool {
        self.kind == Kind::Expanded && self.text.contains(['$', '`', '{'])
    }

    pub(super) fn is_assignment(&self) -> bool {
        let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        self.text
            .split_once('=')
            .is_some_and(|(name, _)| is_name(name))
    }
}

/// Returns the tokens before any comment, or `None` if a quotation or a substitution is not closed.
pub(super) fn tokens(command: &str) -> Option<Vec<Token>> {
    let (mut tokens, mut at) = (Vec::new(), 0);
    loop {
        let rest = command[at..].trim_start_matches([' ', '\t']);
        at = command.len() - rest.len();
        if rest.is_empty() || rest.starts_with('#') {
            return Some(tokens);
        }
        let (length, text, kind) = operator(rest).or_else(|| word(rest))?;
        let span = at..at + length;
        at = span.end;
        tokens.push(Token { span, text, kind });
    }
}

fn operator(text: &str) -> Option<(usize, String, Kind)> {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let rest = if rest.starts_with(['<', '>']) {
        rest
    } else {
        text
    };
    let found = OPERATORS.into_iter().find(|it| rest.starts_with(it))?;
    let kind = if found.contains(['<', '>']) {
        Kind::Redirection
    } else {
        Kind::Control
    };
    Some((
        text.len() - rest.len() + found.len(),
        found.to_owned(),
        kind,
    ))
}

type Letters<'a> = Peekable<CharIndices<'a>>;

fn word(text: &str) -> Option<(usize, String, Kind)> {
    let mut letters = text.char_indices().peekable();
    let (mut value, mut kind, mut quote) = (String::new(), Kind::Literal, None);
    while let Some((at, letter)) = letters.next() {
        match (quote, letter) {
            (None, ' ' | '\t' | ';' | '&' | '|' | '<' | '>' | '(' | ')') => {
                return Some((at, value, kind));
            }
            (None, '\'' | '"') => quote = Some(letter),
            (Some(open), _) if open == letter => quote = None,
            (None | Some('"'), '\\') => {
                kind = Kind::Expanded;
                value.extend(letters.next().map(|(_, escaped)| escaped));
            }
            (None | Some('"'), '$' | '`') => {
                kind = Kind::Expanded;
                skip_substitution(letter, &mut letters, 0)?;
                value += &text[at..letters.peek().map_or(text.len(), |(end, _)| *end)];
            }
            (None, '*' | '?' | '[' | '~' | '{') | (_, '\\') => {
                kind = Kind::Expanded;
                value.push(letter);
            }
            _ => value.push(letter),
        }
    }
    quote.is_none().then_some((text.len(), value, kind))
}

/// Skips what follows a `$` or a backtick, if that begins a substitution.
fn skip_substitution(first: char, letters: &mut Letters<'_>, depth: usize) -> Option<()> {
    match (
        first,
        letters.next_if(|(_, next)| first == '$' && "({".contains(*next)),
    ) {
        ('`', _) => skip_until('`', letters, depth),
        (_, Some((_, '('))) => skip_until(')', letters, depth),
        (_, Some(_)) => skip_until('}', letters, depth),
        (_, None) => Some(()),
    }
}

fn skip_until(end: char, letters: &mut Letters<'_>, depth: usize) -> Option<()> {
    let depth = Some(depth + 1).filter(|depth| *depth <= DEPTH_MAX)?;
    loop {
        match (end, letters.next()?.1) {
            (_, letter) if letter == end => return Some(()),
            ('\'', _) => {}
            (_, '\\') => drop(letters.next()),
            ('`', _) => {}
            (_, first @ ('$' | '`')) => skip_substitution(first, letters, depth)?,
            ('"', _) => {}
            (_, quote @ ('\'' | '"')) => skip_until(quote, letters, depth)?,
            (')', '(') => skip_until(')', letters, depth)?,
            _ => {}
        }
    }
}

/// Quotes a text as one word. It adds no backslash, because crons differ in what they make of one.
pub(super) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\"'\"'"))
}

/// Returns the text that [`quoted`] turns into `word`, if there is one.
pub(super) fn unquoted(word: &str) -> Option<String> {
    let text = word
        .strip_prefix('\'')?
        .strip_suffix('\'')?
        .replace("'\"'\"'", "'");
    (quoted(&text) == word).then_some(text)
}
