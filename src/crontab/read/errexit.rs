//! Where in a script `set -e` applies. It applies to less than most people expect: the shell ignores it in a
//! condition, after `!`, and in all that `&&` or `||` follows, even within a group.

use super::shell::ShellToken;
use super::steps::steps;
use super::syntax::{AndOr, Command, CommandKind};

/// Notes in each pipeline of a script whether `set -e` applies. Its shell may have the option from the start, as `sh -e` does.
/// Returns whether the option is on anywhere.
pub(in crate::crontab) fn mark_errexit(script: &mut [AndOr<'_>], is_on_at_start: bool) -> bool {
    let mut option = Errexit {
        is_on: is_on_at_start,
        was_ever_on: is_on_at_start,
    };
    option.mark_list(script, false);
    option.was_ever_on
}

struct Errexit {
    is_on: bool,
    was_ever_on: bool,
}

impl Errexit {
    fn mark_list(&mut self, list: &mut [AndOr<'_>], is_ignored: bool) {
        for and_or in list {
            let count = and_or.pipelines.len();
            for (at, pipeline) in and_or.pipelines.iter_mut().enumerate() {
                let is_ignored = is_ignored || pipeline.is_negated || at + 1 < count;
                pipeline.is_under_errexit = self.is_on && !is_ignored;
                let is_apart = pipeline.commands.len() > 1 || and_or.ampersand.is_some();
                for command in &mut pipeline.commands {
                    let outer = self.is_on;
                    self.mark_command(command, is_ignored);
                    // What a shell of its own has set ends with it.
                    if is_apart || matches!(command.kind, CommandKind::Subshell(_)) {
                        self.is_on = outer;
                    }
                }
                pipeline.leaves_errexit_on = self.is_on;
            }
        }
    }

    fn mark_command(&mut self, command: &mut Command<'_>, is_ignored: bool) {
        match &mut command.kind {
            CommandKind::Simple => {
                self.is_on = setting_in(command.tokens).unwrap_or(self.is_on);
                self.was_ever_on |= self.is_on;
            }
            CommandKind::Braces(list) | CommandKind::Subshell(list) => {
                self.mark_list(list, is_ignored);
            }
            CommandKind::Compound(branches) => {
                for branch in branches {
                    self.mark_list(&mut branch.condition, true);
                    self.mark_list(&mut branch.body, is_ignored);
                }
            }
        }
    }
}

/// Returns `true` for a command such as `set -eu` or `set -o errexit`, and `false` for `set +e`.
fn setting_in(command: &[ShellToken]) -> Option<bool> {
    let [step] = &steps(command)[..] else {
        return None;
    };
    let mut words = step.is_one_of("set").then(|| step.arguments())?;
    let mut setting = None;
    while let Some(word) = words.next() {
        let Some(letters) = word.strip_prefix(['-', '+']).filter(|it| *it != "-") else {
            break;
        };
        let name = letters.contains('o').then(|| words.next()).flatten();
        if letters.contains('e') || name == Some("errexit") {
            setting = Some(word.starts_with('-'));
        }
    }
    setting
}
