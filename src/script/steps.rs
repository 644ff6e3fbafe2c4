//! The programs that a command starts, as far as its text shows them.

use super::lines;
use super::shell::{self, ShellToken, TokenKind};
pub(crate) use super::words::is_among;
pub(crate) use crate::system::launchers::Launcher;
use crate::system::launchers::{FLOCK, LAUNCHERS};

/// How deeply scripts within scripts are followed.
pub(crate) const DEPTH_MAX: usize = 4;

/// The programs that start a step, and are not the step themselves.
pub(crate) struct Starters {
    pub launchers: &'static [Launcher],
    /// Programs that take a script after `-c`.
    pub shells: &'static str,
    /// Those shells that take a file or a user first, as in `flock FILE -c SCRIPT`.
    pub shells_with_operand: &'static str,
}

/// Returns whether the word after an option of a launcher is that option's value.
type TakesValue = fn(&Launcher, &str) -> bool;

impl Launcher {
    /// Looks only at the ends of a cluster, and so misreads `-Huubuntu`. Generated keys depend on that.
    fn takes_value_for_keys(&self, option: &str) -> bool {
        match option.char_indices().nth(2).zip(option.chars().last()) {
            Some(((third, _), last)) if !option.starts_with("--") => {
                !self.takes_value(&option[..third]) && self.takes_value(&format!("-{last}"))
            }
            _ => self.takes_value(option),
        }
    }

    /// Returns the command that follows the launcher's own options and operands.
    fn command<'a>(
        &self,
        arguments: &'a [ShellToken],
        takes_value: TakesValue,
    ) -> &'a [ShellToken] {
        self.operands(arguments, takes_value)
            .get(self.operands..)
            .unwrap_or_default()
    }

    /// Returns the arguments that follow the launcher's own options.
    fn operands<'a>(
        &self,
        mut arguments: &'a [ShellToken],
        takes_value: TakesValue,
    ) -> &'a [ShellToken] {
        while let Some(option) = arguments.first()
            && option.text.starts_with('-')
        {
            let length = 1 + usize::from(takes_value(self, &option.text));
            arguments = arguments.get(length..).unwrap_or_default();
        }
        arguments
    }
}

const STARTERS: Starters = Starters {
    launchers: &LAUNCHERS,
    shells: "ash bash dash flock ksh runuser sh su zsh",
    shells_with_operand: "flock runuser su",
};

/// Where a system installs programs. Elsewhere, a name such as `export` may be anybody's script.
const SYSTEM_PATHS: [&str; 7] = [
    "/bin/",
    "/etc/",
    "/lib/",
    "/sbin/",
    "/snap/",
    "/usr/",
    "/opt/puppetlabs/",
];

/// Programs whose first argument is the real job.
const INTERPRETERS: &str = "ash bash dash ksh node perl php python ruby sh zsh";

/// Shell keywords that can precede a command. Those in `CONDITIONAL` make the command a condition.
const CONDITIONAL: &str = "case elif if until while";
const RESERVED: &str = "! { } do done else esac fi then";

/// Returns the words at the beginning of a command that belong to the shell's grammar, and the rest.
pub(crate) fn split_reserved(words: &[ShellToken]) -> (&[ShellToken], &[ShellToken]) {
    let reserved_count = words
        .iter()
        .take_while(|word| is_among(CONDITIONAL, &word.text) || is_among(RESERVED, &word.text))
        .count();
    words.split_at(reserved_count)
}

/// One program with its arguments.
#[derive(Clone, Debug)]
pub(crate) struct ShellStep {
    /// The program and its arguments, without launchers, variables and redirections. Not empty.
    pub words: Vec<ShellToken>,
    /// Whether it follows `if`, `while` or the like.
    pub is_condition: bool,
    /// The control operator after it, or an empty text at the end of the command.
    pub operator_after: String,
}

impl ShellStep {
    /// Returns the name of the program, without its directory.
    pub(crate) fn program(&self) -> &str {
        self.words[0].file_name()
    }

    /// Returns a copy with `is_condition` cleared. `role_of_step` treats every condition as a test,
    /// so use this to get the role of the program itself, such as `curl` in `if curl URL`.
    pub(crate) fn as_non_condition(&self) -> Self {
        Self {
            is_condition: false,
            ..self.clone()
        }
    }

    pub(crate) fn is_one_of(&self, programs: &str) -> bool {
        is_among(programs, self.program())
    }

    /// Returns whether the program is found in `PATH`, or lies where a system installs programs.
    pub(crate) fn is_system_program(&self) -> bool {
        let path = &self.words[0].text;
        !path.contains('/') || SYSTEM_PATHS.iter().any(|start| path.starts_with(start))
    }

    pub(crate) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.words[1..].iter().map(|word| &*word.text)
    }

    /// Returns the arguments that are no options.
    pub(crate) fn operands(&self) -> impl Iterator<Item = &str> {
        self.arguments().filter(|word| !word.starts_with('-'))
    }

    /// Returns the path of the script that an interpreter is given, or else that of the program.
    pub(crate) fn script(&self) -> &str {
        let is_version = |c: char| c.is_ascii_digit() || c == '.';
        let name = self.program().trim_end_matches(is_version);
        match self.operands().next() {
            Some(script) if is_among(INTERPRETERS, name) => script,
            _ => &self.words[0].text,
        }
    }

    /// Returns whether its status decides which command runs next.
    pub(crate) fn decides_next_command(&self) -> bool {
        self.is_condition || ["&&", "||"].contains(&&*self.operator_after)
    }
}

/// Returns the steps of a command in their order, including those of `sh -c '…'`.
pub(crate) fn parse_steps(tokens: &[ShellToken]) -> Vec<ShellStep> {
    let mut steps = Vec::new();
    collect_steps(&STARTERS, Launcher::takes_value, tokens, 0, &mut steps);
    steps
}

/// Like [`parse_steps`], for a caller whose answer must not change when dblock learns of a launcher.
pub(crate) fn parse_steps_behind(starters: &Starters, tokens: &[ShellToken]) -> Vec<ShellStep> {
    let mut steps = Vec::new();
    collect_steps(
        starters,
        Launcher::takes_value_for_keys,
        tokens,
        0,
        &mut steps,
    );
    steps
}

/// A command of the form `SHELL OPTIONS -c SCRIPT`.
pub(crate) struct ShellCall {
    pub program: ShellToken,
    /// The words between the program and the script.
    options: Vec<ShellToken>,
    pub script: ShellToken,
}

impl ShellCall {
    /// Returns whether the program is a shell, and not one such as su that starts a shell.
    pub(crate) fn is_shell(&self) -> bool {
        !is_among(STARTERS.shells_with_operand, self.program.file_name())
    }

    /// Returns whether the shell gets an option such as `-e`, perhaps among other letters.
    pub(crate) fn has_flag(&self, c: char) -> bool {
        let has_letter = |word: &ShellToken| is_short_option(word) && word.text.contains(c);
        self.is_shell() && self.options.iter().any(has_letter)
    }

    /// Returns whether the shell gets `-o NAME`.
    pub(crate) fn has_option(&self, name: &str) -> bool {
        self.options.iter().any(|word| word.text == name)
    }

    pub(crate) fn has_errexit(&self) -> bool {
        self.has_flag('e') || self.has_option("errexit")
    }
}

/// Returns the parts of a simple command that gives a script to a shell, perhaps behind launchers.
pub(crate) fn parse_shell_call(command: &[ShellToken]) -> Option<ShellCall> {
    let words = without_redirections(command);
    let words = without_launchers(&STARTERS, Launcher::takes_value, &words);
    let [program, options @ .., script] = words else {
        return None;
    };

    // `script_of` would take the `pipefail` of `bash -o pipefail -c SCRIPT` for another command.
    script_of(&STARTERS, &without_option_names(words))?;

    Some(ShellCall {
        program: program.clone(),
        options: options.to_vec(),
        script: script.clone(),
    })
}

/// Leaves out each word that follows `-o`, or a cluster such as `-eo`.
fn without_option_names(words: &[ShellToken]) -> Vec<ShellToken> {
    let mut others = Vec::new();
    let mut expects_name = false;
    for word in words {
        if !expects_name {
            others.push(word.clone());
        }
        expects_name = is_short_option(word) && word.text.ends_with('o');
    }
    others
}

fn is_short_option(word: &ShellToken) -> bool {
    word.text.starts_with('-') && !word.text.starts_with("--")
}

/// A call of flock(1) that names its file.
pub(crate) struct FlockCall {
    pub file: String,
    /// Whether it gives up at once if the file is locked, as with `-n`.
    pub is_nonblocking: bool,
}

impl FlockCall {
    fn from_arguments(arguments: &[ShellToken]) -> Option<Self> {
        let operands = FLOCK.operands(arguments, Launcher::takes_value);
        let file = operands.first()?;
        // A number is a descriptor, which says nothing about the file.
        if !file.is_word() || file.text.parse::<u32>().is_ok() {
            return None;
        }

        let options = &arguments[..arguments.len() - operands.len()];
        Some(Self {
            file: file.text.clone(),
            is_nonblocking: options.iter().any(|option| {
                is_among("--nb --nonblock --nonblocking", &option.text)
                    || (is_short_option(option) && option.text.contains('n'))
            }),
        })
    }
}

/// Returns a command's calls of flock(1), including those within a script.
pub(crate) fn flock_calls(tokens: &[ShellToken]) -> Vec<FlockCall> {
    let mut calls = Vec::new();
    collect_flock_calls(tokens, 0, &mut calls);
    calls
}

fn collect_flock_calls(tokens: &[ShellToken], depth: usize, calls: &mut Vec<FlockCall>) {
    for (at, token) in tokens.iter().enumerate() {
        if token.file_name() == "flock" {
            calls.extend(FlockCall::from_arguments(&tokens[at + 1..]));
        } else if token.text.contains("flock ") && depth < DEPTH_MAX {
            let script = shell::tokenize(&token.text).unwrap_or_default();
            collect_flock_calls(&script, depth + 1, calls);
        }
    }
}

fn collect_steps(
    starters: &Starters,
    takes_value: TakesValue,
    tokens: &[ShellToken],
    depth: usize,
    steps: &mut Vec<ShellStep>,
) {
    for piece in tokens.split_inclusive(ShellToken::is_control) {
        let words = without_redirections(piece);
        let (reserved, words) = split_reserved(&words);
        let words = without_launchers(starters, takes_value, words);

        match script_of(starters, words) {
            Some(script) if depth < DEPTH_MAX => {
                collect_steps(starters, takes_value, &script, depth + 1, steps)
            }
            _ if words.is_empty() => {}
            _ => steps.push(ShellStep {
                words: words.to_vec(),
                is_condition: reserved
                    .iter()
                    .any(|word| is_among(CONDITIONAL, &word.text)),
                operator_after: String::new(),
            }),
        }

        // An operator after a closing parenthesis belongs to the last step inside the parentheses.
        if let Some(operator) = piece.last()
            && operator.is_control()
            && !operator.is_operator_in(&["(", ")"])
            && let Some(step) = steps.last_mut()
        {
            step.operator_after.clone_from(&operator.text);
        }
    }
}

pub(super) fn without_redirections(command: &[ShellToken]) -> Vec<ShellToken> {
    words_of(command).into_iter().cloned().collect()
}

/// Returns the words of a command, other than the files of its redirections.
fn words_of(command: &[ShellToken]) -> Vec<&ShellToken> {
    let mut words = Vec::new();
    let mut tokens = command.iter();
    while let Some(token) = tokens.next() {
        match token.kind {
            TokenKind::Literal | TokenKind::Expanded => words.push(token),
            TokenKind::Redirection => drop(tokens.next()),
            TokenKind::Control => {}
        }
    }
    words
}

/// Returns what follows a launcher's own arguments, if the words begin with a launcher.
pub(super) fn launched_command(words: &[ShellToken]) -> Option<&[ShellToken]> {
    let (first, rest) = words.split_first()?;
    let launcher = LAUNCHERS
        .iter()
        .find(|launcher| is_among(launcher.names, first.file_name()))?;
    Some(launcher.command(rest, Launcher::takes_value))
}

fn without_launchers<'a>(
    starters: &Starters,
    takes_value: TakesValue,
    mut words: &'a [ShellToken],
) -> &'a [ShellToken] {
    while let Some((first, rest)) = words.split_first() {
        let launcher = starters
            .launchers
            .iter()
            .find(|launcher| is_among(launcher.names, first.file_name()));
        words = match launcher {
            // In `flock FILE -c SCRIPT`, the launcher acts as a shell.
            Some(_) if script_of(starters, words).is_some() => break,
            Some(launcher) => launcher.command(rest, takes_value),
            None if first.is_assignment() => rest,
            None => break,
        };
    }
    words
}

/// Returns the tokens of the script in `sh -c SCRIPT`.
fn script_of(starters: &Starters, words: &[ShellToken]) -> Option<Vec<ShellToken>> {
    let [program, between @ .., option, script] = words else {
        return None;
    };
    let announces_script = is_short_option(option) && option.text.ends_with('c');
    if !is_among(starters.shells, program.file_name()) || !announces_script {
        return None;
    }

    // An extra operand starts another command, which owns the `-c`, as in `flock FILE job -c X`. A
    // number is taken for an option's value, as in `-w 5`.
    let own_operands = usize::from(is_among(starters.shells_with_operand, program.file_name()));
    let mut operands = between
        .iter()
        .filter(|word| !is_option_or_number(&word.text));
    if operands.nth(own_operands).is_some() {
        return None;
    }

    let mut tokens = if script.text.contains('\n') {
        lines::tokenize(&script.text).ok()?
    } else {
        shell::tokenize(&script.text)?
    };
    if script.has_substitution() {
        // The outer shell expands `$` and backticks, even within the inner script's quotes.
        for token in &mut tokens {
            if token.is_word() && token.text.contains(['$', '`']) {
                token.kind = TokenKind::Expanded;
            }
        }
    }
    Some(tokens)
}

fn is_option_or_number(word: &str) -> bool {
    word.starts_with(|c: char| c == '-' || c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_found_behind_launchers_and_within_shells() {
        for (command, expected) in [
            ("cd /srv && A=1 nice -n 5 ./job >log 2>&1", "cd&& job"),
            ("sudo -u www flock -w 5 /run/l timeout 1h job x", "job"),
            ("bash -l -c 'a | b' || c", "a| b|| c"),
            ("flock -n /run/l -c 'a; b'", "a; b"),
            ("test -x a || (cd / && b) && { c; }", "test|| cd&& b&& c;"),
            ("if a; then b; fi", "a; b;"),
            ("flock -xw 5 /run/l job -- sh -c 'a'", "job"),
            ("stdbuf -oL timeout --signal KILL 5 job", "job"),
            ("chronic -e exec -a name time --output log job", "job"),
            ("sudo -Huroot -D /srv --prompt x -iu www job", "job"),
            ("runuser -p -G adm -u www -- doas -C file job", "job"),
            ("systemd-cat --identifier x --priority 3 job", "job"),
            (">log", ""),
        ] {
            let steps = parse_steps(&shell::tokenize(command).expect(command));
            let programs = steps
                .iter()
                .map(|step| step.program().to_owned() + &step.operator_after);
            assert_eq!(Vec::from_iter(programs).join(" "), expected);
        }
    }
}
