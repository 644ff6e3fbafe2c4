//! The key generator's own copies of the word lists in `script/`.
//!
//! Every version has to generate the same key for an entry, so **never edit these**.

use crate::script::shell::ShellToken;
use crate::script::steps::{Launcher, Starters, is_among};

/// Returns whether the name of a job leaves out a simple command, because it only prepares for the next one.
pub(super) fn is_preparation(command: &[ShellToken]) -> bool {
    const NAMES: &str = "cd test [ [[ sleep . source export set umask ulimit mkdir true : if then ! \
         command pgrep mountpoint";

    let program = command.iter().find(|word| !word.is_assignment());
    program.is_none_or(|program| is_among(NAMES, program.file_name()))
}

/// Returns whether a command keeps its shell under the lock. Two lines share a key only if they
/// have the same words there.
pub(super) fn is_built_in(name: &str) -> bool {
    const BUILT_IN: &str = "! . : alias builtin case cd command declare echo eval exec exit export for \
     function if kill let local printf pwd read set source test time trap type ulimit umask unset \
     until wait while";

    is_among(BUILT_IN, name)
}

/// What may stand before a program that reads a piped password. Such a program names the job.
pub(super) const STARTERS: Starters = Starters {
    launchers: &[
        Launcher {
            names: "chronic cronic exec nohup run-one setsid stdbuf",
            options_with_values: "-i -o -e",
            operands: 0,
        },
        Launcher {
            names: "chrt taskset",
            options_with_values: "",
            operands: 1,
        },
        Launcher {
            names: "time",
            options_with_values: "-f -o",
            operands: 0,
        },
        Launcher {
            names: "doas runuser sudo",
            options_with_values: "-u -g --user --group",
            operands: 0,
        },
        Launcher {
            names: "ionice nice",
            options_with_values: "-c -n",
            operands: 0,
        },
        Launcher {
            names: "env",
            options_with_values: "-u -C --unset --chdir",
            operands: 0,
        },
        Launcher {
            names: "systemd-cat",
            options_with_values: "-t -p",
            operands: 0,
        },
        Launcher {
            names: "flock",
            options_with_values: "-w -E --timeout --wait",
            operands: 1,
        },
        Launcher {
            names: "timeout",
            options_with_values: "-s -k --signal --kill-after",
            operands: 1,
        },
    ],
    shells: "ash bash dash flock ksh runuser sh su zsh",
    shells_with_operand: "flock runuser su",
};
