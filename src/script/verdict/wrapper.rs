//! The shell code with which a step notes its failure in a file. The script must not be able to tell:
//!
//! - It opens the file anew for each note, so no descriptor is taken or inherited.
//! - A wrapper sets no variable, defines no function, and ends with the step's own status.
//! - It adds and removes no newline, so `$LINENO` and the shell's messages stay the same, and a
//!   here-document still begins on the next line.
//! - A step stays in its shell process, and is never put before `||`, which would turn `set -e` off
//!   in a step that is a shell function.

use crate::script::requests::is_file;
use crate::script::shell::{ShellToken, TokenKind, mentions_any, reads_status};

/// Stands for the path of the notes. No script has it, because no argument can.
pub(super) const PATH: &str = "\0";

/// What a note has after its number, unless that is a status.
pub(super) const REDIRECTING: &str = "redirecting";
pub(super) const REDIRECTED: &str = "redirected";
pub(super) const LOOP_BEGINS: &str = "loop";

/// The shell process that runs a step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StepShell {
    /// It goes on after the step, or else the failure is not hidden.
    Continues,
    /// A subshell that runs nothing else, as for `job | gzip` and `job &`.
    Own,
    /// A subshell that runs other steps too, and that `set -e` may end unnoticed.
    SharedWithErrexit,
}

/// Returns a step that notes its status: any status if it `is_retried`, and otherwise all but 0.
pub(super) fn with_note_of_status(
    step: &str,
    number: usize,
    shell: StepShell,
    is_retried: bool,
) -> String {
    let write = format!("echo {number} $? >>{PATH} || :");
    let on_success = if is_retried { &*write } else { "" };
    // The shell expands each `$?` before `eval` runs anything. `2>/dev/null` hides the wrapper from
    // `set -x`, and `&& :` keeps it clear of `set -e`.
    let note_after = |preparation: &str| {
        format!(
            "{{ eval \"{preparation}case $? in 0) {on_success};; *) {write}; (exit $?) && :;; \
             esac\"; }} 2>/dev/null"
        )
    };
    let note = note_after("");
    let trap = format!("{{ trap '{note}' EXIT; }} 2>/dev/null");

    match shell {
        StepShell::Continues => format!("{{ {step}; {note}; }}"),
        StepShell::Own => format!("{{ {trap}; {step}; }}"),
        StepShell::SharedWithErrexit => {
            format!("{{ {trap}; {step}; {}; }}", note_after("trap - EXIT; "))
        }
    }
}

/// Returns a command that writes a note, and resets `$?`.
pub(super) fn note(number: usize, event: &str) -> String {
    format!("{{ echo {number} {event} >>{PATH} || :; }} 2>/dev/null")
}

/// Like [`note`], but keeps `$?`, though not `PIPESTATUS`.
pub(super) fn note_keeping_status(number: usize, event: &str) -> String {
    format!("{{ eval \"echo {number} {event} >>{PATH} || :; (exit $?)\"; }} 2>/dev/null && :")
}

/// Returns whether a command opens a file, and would do the same if its redirections came before
/// the expansion of its words.
pub(super) fn has_movable_redirections(command: &[ShellToken]) -> bool {
    let opens_file = command.windows(2).any(|pair| {
        let is_opening = ["<", "<>", ">", ">>", ">|", "&>", "&>>"].contains(&&*pair[0].text);
        pair[0].kind == TokenKind::Redirection && is_opening && is_file(&pair[1].text)
    });

    // A pattern could match the new file, and a substitution could read it or write to it.
    let depends_on_order = |word: &ShellToken| {
        word.kind == TokenKind::Expanded && word.text.contains(['*', '?', '[', '(', '{', '`'])
    };
    let has_unsafe_word = (0..command.len())
        .filter(|&at| !is_of_redirection(command, at))
        .any(|at| depends_on_order(&command[at]));
    // The shell itself would expand these, and no longer its child.
    let has_side_effect = mentions_any(command, &["$((", ":=", ":?"]);

    opens_file && !has_unsafe_word && !has_side_effect && !reads_status(command)
}

/// Returns a command with one note before its redirections and one after them. `texts` has the
/// text of each of its tokens.
pub(super) fn with_notes_of_redirections(
    command: &[ShellToken],
    texts: &[&str],
    number: usize,
) -> String {
    let join = |of_redirection: bool| {
        let positions = 0..command.len();
        let chosen = positions.filter(|&at| is_of_redirection(command, at) == of_redirection);
        chosen.map(|at| texts[at]).collect::<Vec<_>>().join(" ")
    };
    let (before, after) = (note(number, REDIRECTING), note(number, REDIRECTED));
    format!(
        "{{ {before}; {{ {after}; {}; }} {}; }}",
        join(false),
        join(true)
    )
}

fn is_of_redirection(command: &[ShellToken], at: usize) -> bool {
    command[at.saturating_sub(1)..=at]
        .iter()
        .any(|token| token.kind == TokenKind::Redirection)
}
