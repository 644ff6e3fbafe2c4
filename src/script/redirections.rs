//! Where a command sends its output.

use super::roles::is_preparation;
use super::shell::{self, ShellToken, TokenKind};
use super::steps::parse_shell_call;
use super::syntax;

/// Returns the file that gets the errors of `SHELL -c SCRIPT`, if all work in the script has both of
/// its streams redirected.
pub(crate) fn file_for_errors(command: &str) -> Option<String> {
    let call = parse_shell_call(&shell::tokenize(command)?)?;
    let tokens = shell::tokenize(&call.script.text)?;
    let list = syntax::parse(&tokens)?;

    let pipelines = list.iter().flat_map(|and_or| &and_or.pipelines);
    let mut file = None;
    for command in pipelines.flat_map(|pipeline| &pipeline.commands) {
        if !is_preparation(command.tokens) {
            // The redirections of a group follow its last operator.
            let end = command.tokens.rsplit(ShellToken::is_control).next()?;
            let error_file = redirection_target(end)?;
            if file.is_none() {
                file = Some(error_file);
            }
        }
    }
    file.map(str::to_owned)
}

fn redirection_target(tokens: &[ShellToken]) -> Option<&str> {
    let mut output = None;
    let mut errors = None;
    for pair in tokens
        .windows(2)
        .filter(|pair| pair[0].kind == TokenKind::Redirection)
    {
        let operator = &pair[0];
        let target = &*pair[1].text;
        match (operator.descriptor, &*operator.text, target) {
            (None | Some(1), ">" | ">>", file) => output = Some(file),
            (Some(2), ">" | ">>", file) => errors = Some(file),
            (Some(2), ">&", "1") => errors = output,
            (None | Some(1), ">&", "2") => output = errors,
            (None, "&>" | "&>>", file) => {
                output = Some(file);
                errors = Some(file);
            }
            _ => {}
        }
    }

    // Output to `/dev/stdout` or `/dev/stderr` still reaches dblock.
    if output?.starts_with("/dev/std") || errors?.starts_with("/dev/std") {
        return None;
    }
    errors
}

/// Returns whether an operator may act on every host, to judge by the token after it.
pub(crate) fn is_harmless_on_every_host(operator: &ShellToken, next: Option<&ShellToken>) -> bool {
    let target = next.map_or("", |token| &*token.text);
    let program = next.map_or("", ShellToken::file_name);
    match &*operator.text {
        ">" | ">|" | "&>" | ">&" => {
            target.starts_with("/dev/")
                || target.starts_with("/proc/")
                || target == "-"
                || target.parse::<u8>().is_ok()
        }
        "|" | "|&" => ["logger", "systemd-cat", "ts"].contains(&program),
        "&&" | "||" | ";" | "&" => ["", "true", ":", "fi", "}"].contains(&program),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_streams_of_all_work_have_to_be_redirected() {
        for (script, expected) in [
            ("job >/dev/null 2>&1", Some("/dev/null")),
            ("cd /srv && job >>out 2>>err", Some("err")),
            ("(a; b) &>log", Some("log")),
            ("job >log", None),
            ("job 2>&1 >log", None),
            ("job >/dev/stdout 2>&1", None),
            ("a && b >log 2>&1", None),
        ] {
            let file = file_for_errors(&format!("/bin/sh -c '{script}'"));
            assert_eq!(file.as_deref(), expected, "{script}");
        }
    }
}
