//! Follows a command through its launchers, to tell the program from its arguments. Pure.
//!
//! Any unknown program may start another, or pass a password on. So a word that looks like
//! `mysql` is certain to be a mere path only among the arguments of a few well-known tools.

use super::names::{is_among, is_name_char};
use crate::system::launchers::{LAUNCHERS, Launcher, launcher};

/// Programs that take paths but no password, and whose arguments are no command.
const FILE_TOOLS: &str = "basename bzip2 cat chattr chgrp chmod chown cmp cp cpio df diff dirname \
    du egrep fgrep fuser getfacl grep gunzip gzip head ln ls lsof md5sum mkdir mktemp mv ncdu pax \
    pbzip2 pigz readlink realpath rm rmdir rsync scp setfacl sha1sum sha256sum shred stat tail tar \
    tee tmpreaper tmpwatch touch tree truncate wc xz zcat zstd";

/// The words of the shell that stand before a command.
const RESERVED: &str = "! { do elif else if then until while";

/// The launchers that only the search for passwords looks through.
static OTHER_LAUNCHERS: [Launcher; 4] = [
    launcher("busybox command", "", 0),
    launcher("chroot", "", 1),
    launcher(
        "ssh",
        "-B -D -E -F -I -J -L -O -P -Q -R -S -W -b -c -e -i -l -m -o -p -w",
        1,
    ),
    launcher("xargs", "-E -I -L -P -a -d -n -s", 0),
];

/// The `exec` of Docker, whose operand is the container.
static IN_CONTAINER: Launcher = launcher("", "-e -u -w", 1);

/// The long options of launchers that take no value. After any other, the program is unclear.
const LONG_SWITCHES: &str = "-- --foreground --interactive --no-run-if-empty --non-interactive \
    --nonblock --null --preserve-env --preserve-status --tty --verbose";

/// What the next word of a command is.
#[derive(Clone, Copy, Default)]
enum WordRole {
    #[default]
    Program,
    /// After a time field of a crontab: another field, a user or the program.
    AfterTime,
    /// An argument of a launcher that has this many operands left, or else the program.
    InLauncher(&'static Launcher, usize),
    /// The value of an option of that launcher.
    LauncherValue(&'static Launcher, usize),
    /// A subcommand of Docker.
    InDocker,
    /// An argument of a program that starts what follows its `--`.
    BeforeDashes,
    InFind,
    InFileTool,
    Unclear,
}

/// How far a command has been read.
#[derive(Clone, Copy, Default)]
pub(super) struct Position {
    role: WordRole,
    /// Whether the words are those of an `-exec` of find(1).
    is_in_exec: bool,
}

impl Position {
    /// Returns a position at which the role of the next words is unknown.
    pub(super) fn unclear() -> Self {
        Self {
            role: WordRole::Unclear,
            is_in_exec: false,
        }
    }

    /// Returns whether the next word may be in the place of the program.
    pub(super) fn expects_program(self) -> bool {
        matches!(
            self.role,
            WordRole::Program | WordRole::AfterTime | WordRole::InLauncher(_, 0)
        )
    }

    /// Returns whether the next word is an argument of a program that takes no password.
    pub(super) fn is_in_passwordless_program(self) -> bool {
        matches!(self.role, WordRole::InFind | WordRole::InFileTool)
    }

    /// Notes the brackets and redirections that a script has before the next word.
    pub(super) fn advance_past_separator(&mut self, separator: &str) {
        let is_target = separator.contains(['<', '>']) && !self.is_in_passwordless_program();
        if separator.trim_end().ends_with('(') {
            *self = Self::default();
        } else if is_target || separator.contains(['(', ')']) {
            *self = Self::unclear();
        }
    }

    pub(super) fn advance_past_word(&mut self, word: &str, previous: &str) {
        let ends_exec = matches!((previous, word), (_, ";" | "\\;") | ("{}", "+"));
        if self.is_in_exec && ends_exec {
            self.is_in_exec = false;
            self.role = WordRole::InFind;
        } else if matches!(word, ";" | "|" | "||" | "&" | "&&") {
            // The shell behind ssh(1) takes such an argument for an operator.
            *self = Self::default();
        } else if may_begin_command(word) {
            self.role = WordRole::Unclear;
        } else if matches!(self.role, WordRole::InFind)
            && is_among("-exec -execdir -ok -okdir", word)
        {
            self.is_in_exec = true;
            self.role = WordRole::Program;
        } else {
            self.role = self.role.next_role(word, previous);
        }
    }
}

impl WordRole {
    fn next_role(self, word: &str, previous: &str) -> Self {
        match self {
            Self::Program | Self::AfterTime if is_time_field(word) => Self::AfterTime,
            Self::AfterTime if word == "root" => Self::Program,
            // This is also the name of a user.
            Self::AfterTime if word == "rsync" => Self::Unclear,
            Self::Program | Self::AfterTime => Self::role_after_program(word),
            Self::InLauncher(launcher, operands) => {
                Self::role_in_launcher(launcher, word, operands)
            }
            Self::LauncherValue(launcher, operands) => Self::InLauncher(launcher, operands),
            Self::InDocker if word == "exec" => Self::InLauncher(&IN_CONTAINER, 1),
            Self::InDocker if is_among("compose container", word) => Self::InDocker,
            Self::InDocker => Self::Unclear,
            Self::BeforeDashes if word == "--" => Self::Program,
            // A message may quote a whole line of dblock.
            Self::Unclear if word == "run" && previous.ends_with("dblock") => Self::BeforeDashes,
            Self::BeforeDashes | Self::InFind | Self::InFileTool | Self::Unclear => self,
        }
    }

    fn role_after_program(word: &str) -> Self {
        if is_among(RESERVED, word) || is_assignment(word) {
            return Self::Program;
        }

        // In any other directory, `tar` may be anybody's script.
        let name = word
            .strip_prefix("/usr/bin/")
            .or_else(|| word.strip_prefix("/bin/"))
            .unwrap_or(word);
        match name {
            "find" => Self::InFind,
            "docker" | "docker-compose" | "podman" => Self::InDocker,
            "kubectl" => Self::BeforeDashes,
            _ if is_among(FILE_TOOLS, name) => Self::InFileTool,
            _ => match LAUNCHERS
                .iter()
                .chain(&OTHER_LAUNCHERS)
                .find(|launcher| is_among(launcher.names, name))
            {
                Some(launcher) => Self::InLauncher(launcher, launcher.operands),
                None => Self::Unclear,
            },
        }
    }

    fn role_in_launcher(launcher: &'static Launcher, word: &str, operands: usize) -> Self {
        let is_long_option = word.starts_with("--");
        match word {
            "--user" => Self::LauncherValue(launcher, operands),
            _ if is_long_option && !word.contains('=') && !is_among(LONG_SWITCHES, word) => {
                Self::Unclear
            }
            _ if launcher.takes_value(word) => Self::LauncherValue(launcher, operands),
            _ if word.starts_with('-') => Self::InLauncher(launcher, operands),
            _ if operands > 0 => Self::InLauncher(launcher, operands - 1),
            _ => Self::role_after_program(word),
        }
    }
}

/// Returns whether a shell that reads a word again may find an operator or a comment in it.
fn may_begin_command(word: &str) -> bool {
    let is_bracket_of_find = matches!(word, "(" | "\\(");
    let has_operator = word.contains([';', '|', '&', '(', '`', '\n']) && !is_bracket_of_find;
    has_operator || word.starts_with('#')
}

fn is_assignment(word: &str) -> bool {
    let Some((name, _)) = word.split_once('=') else {
        return false;
    };
    name.chars().all(is_name_char) && !word.contains(char::is_whitespace)
}

fn is_time_field(word: &str) -> bool {
    let is_of_field = |c: char| c.is_ascii_digit() || "*/,-~".contains(c);
    word.starts_with('@') || word.chars().all(is_of_field)
}
