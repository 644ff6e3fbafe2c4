//! The script in the arguments of `sh -c`, for the decisions that `dblock run` bases on it.
//!
//! A remark of `--check` may rest on a guess, but a change to a run may not. So this accepts only
//! the options and the syntax that `shell.rs` reads as the shells do.

use super::lines;
use super::obstacle::Obstacle;
use super::shell::{ShellToken, TokenKind, redirects_as_in_bash};
use super::steps::{ShellCall, is_among, launched_command};
use crate::system::launchers::PLAIN_LAUNCHERS;

const SHELLS: &str = "ash bash dash sh";

/// The options that affect neither how a script is parsed, nor whether it may write to a file.
const KNOWN_FLAGS: &str = "Cacefloux";
const KNOWN_LONG_OPTIONS: &str = "--login --noprofile --norc --posix";
const KNOWN_OPTION_NAMES: &str = "allexport errexit noclobber noglob nounset pipefail xtrace";

/// These limits keep the analysis quick, and a wrapped script short enough for one argument.
const BYTES_MAX: usize = 16 << 10;
/// A newline between two commands counts as an operator.
const OPERATORS_MAX: usize = 128;

pub(crate) struct InlineScript<'a> {
    /// The word that names the shell.
    pub shell: &'a str,
    /// The script's position among the words.
    pub position: usize,
    pub text: &'a str,
    pub has_errexit: bool,
    pub has_pipefail: bool,
    pub has_nounset_or_xtrace: bool,
}

impl<'a> InlineScript<'a> {
    /// Finds the script in `SHELL [OPTIONS] -c [--] SCRIPT [ARGUMENTS]`.
    pub(crate) fn find(words: &[&'a str]) -> Option<Self> {
        let is_applet = file_name(words.first()?) == "busybox";
        let mut position = usize::from(is_applet);
        if !is_among(SHELLS, file_name(words.get(position)?)) {
            return None;
        }

        let mut flags = String::new();
        let mut names = Vec::new();
        position += 1;
        while let Some(option) = words.get(position)?.strip_prefix('-') {
            // Manifests of Kubernetes often have `-c --`.
            if option == "-" {
                position += 1;
                break;
            }
            if !is_among(KNOWN_LONG_OPTIONS, words[position]) {
                flags += option;
                for _ in option.matches('o') {
                    position += 1;
                    names.push(*words.get(position)?);
                }
            }
            position += 1;
        }

        let text = *words.get(position)?;
        let knows_all = flags.chars().all(|flag| KNOWN_FLAGS.contains(flag))
            && names.iter().all(|name| is_among(KNOWN_OPTION_NAMES, name))
            && !text.starts_with('+');
        if !knows_all || !flags.contains('c') {
            return None;
        }

        Some(Self {
            shell: words[0],
            position,
            text,
            has_errexit: flags.contains('e') || names.contains(&"errexit"),
            has_pipefail: names.contains(&"pipefail"),
            has_nounset_or_xtrace: flags.contains(['u', 'x'])
                || names.iter().any(|name| is_among("nounset xtrace", name)),
        })
    }

    /// Like [`Self::find`], but also behind `nice` and the like, and in `flock FILE -c SCRIPT`.
    /// That starts the `login_shell`, which may be unknown.
    pub(crate) fn find_behind_launchers(
        words: &'a [ShellToken],
        login_shell: Option<&'a str>,
    ) -> Option<Self> {
        let mut rest = words;
        while let Some(first) = rest.first() {
            if first.is_assignment() {
                rest = &rest[1..];
            } else if is_among(PLAIN_LAUNCHERS, first.file_name()) {
                rest = launched_command(rest)?;
            } else {
                break;
            }

            if let [option, script] = rest
                && first.file_name() == "flock"
                && is_among("-c --command", &option.text)
            {
                return Some(Self {
                    position: words.len() - 1,
                    ..Self::find(&[login_shell?, "-c", &script.text])?
                });
            }
        }

        let texts: Vec<_> = rest.iter().map(|word| &*word.text).collect();
        let mut script = Self::find(&texts)?;
        script.position += words.len() - rest.len();
        Some(script)
    }

    /// Returns the script of any shell, read as if that were one of the known ones. Its position is
    /// not set.
    pub(crate) fn from_call(call: &'a ShellCall) -> Self {
        Self {
            shell: &call.program.text,
            position: 0,
            text: &call.script.text,
            has_errexit: call.has_errexit(),
            has_pipefail: call.has_option("pipefail"),
            has_nounset_or_xtrace: false,
        }
    }

    pub(crate) fn is_bash(&self) -> bool {
        file_name(self.shell) == "bash"
    }

    pub(crate) fn has_several_lines(&self) -> bool {
        lines::has_several_lines(self.text)
    }

    /// Returns the script's tokens, unless the shell may split it in another way.
    pub(crate) fn tokens(
        &self,
        is_dash: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<ShellToken>, Obstacle> {
        let text = self.text;
        if text.trim_end_matches('\n').len() > BYTES_MAX {
            return Err(Obstacle::TooLong);
        }
        // Within bash's `$'…'`, a backslash escapes a quote.
        if text.contains("$'") && text.contains("\\'") {
            return Err(Obstacle::EscapedQuote);
        }

        let tokens = lines::tokenize(text)?;
        let has_arithmetic = tokens
            .iter()
            .any(|token| token.is_control() && text[token.span.start..].starts_with("(("));
        if has_arithmetic || text.contains("$[") {
            return Err(Obstacle::Arithmetic);
        }
        if tokens.iter().filter(|token| !token.is_word()).count() > OPERATORS_MAX {
            return Err(Obstacle::TooManyOperators);
        }

        if tokens.iter().any(redirects_as_in_bash) && is_dash(self.shell) {
            return Ok(tokens.into_iter().flat_map(read_as_in_dash).collect());
        }
        Ok(tokens)
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// Splits `&>` into `&` and `>`.
fn read_as_in_dash(token: ShellToken) -> Vec<ShellToken> {
    if !redirects_as_in_bash(&token) {
        return vec![token];
    }

    let middle = token.span.start + 1;
    let ampersand = ShellToken {
        span: token.span.start..middle,
        text: "&".to_owned(),
        kind: TokenKind::Control,
        descriptor: None,
    };
    let redirection = ShellToken {
        span: middle..token.span.end,
        text: token.text[1..].to_owned(),
        ..token
    };
    vec![ampersand, redirection]
}
