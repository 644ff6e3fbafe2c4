//! The programs that start another command, such as `nice` and `sudo`, and their options. Pure.

use super::shell::is_among;

/// A program that starts the command which follows its own arguments.
pub(crate) struct Launcher {
    pub names: &'static str,
    pub options_with_values: &'static str,
    /// The number of its other arguments.
    pub operands: usize,
}

pub(crate) const fn launcher(
    names: &'static str,
    options: &'static str,
    operands: usize,
) -> Launcher {
    Launcher {
        names,
        options_with_values: options,
        operands,
    }
}

pub(crate) const FLOCK: Launcher =
    launcher("flock", "-E -w --conflict-exit-code --timeout --wait", 1);

/// The value of `env -S` or `runuser -c` is the command itself, so those options are not listed.
pub(crate) static LAUNCHERS: [Launcher; 15] = [
    launcher("chronic cronic nohup run-one setsid", "", 0),
    launcher(
        "chrt",
        "-D -P -T --sched-deadline --sched-period --sched-runtime",
        1,
    ),
    launcher("doas", "-C -a -u", 0),
    launcher("env", "-C -a -u --argv0 --chdir --unset", 0),
    launcher("exec", "-a", 0),
    FLOCK,
    launcher("ionice", "-c -n --class --classdata", 0),
    launcher("nice", "-n --adjustment", 0),
    launcher(
        "runuser",
        "-G -g -s -u -w --group --shell --supp-group --user --whitelist-environment",
        0,
    ),
    launcher("stdbuf", "-e -i -o --error --input --output", 0),
    launcher(
        "sudo",
        "-C -D -R -T -U -g -h -p -r -t -u --chdir --chroot --close-from --command-timeout \
            --group --host --other-user --prompt --role --type --user",
        0,
    ),
    launcher(
        "systemd-cat",
        "-p -t --identifier --level-prefix --priority --stderr-priority",
        0,
    ),
    launcher("taskset", "", 1),
    launcher("time", "-f -o --format --output", 0),
    launcher("timeout", "-k -s --kill-after --signal", 1),
];

/// These start their command as the same user, and do not care about its arguments.
pub(crate) const PLAIN_LAUNCHERS: &str =
    "chrt env exec flock ionice nice nohup stdbuf taskset timeout";

/// Returns whether a program is known to start its command as the same user, and with the same files.
pub(crate) fn keeps_user_and_files(name: &str) -> bool {
    name == "chronic" || is_among(PLAIN_LAUNCHERS, name)
}

/// Returns whether a program is known to start its command as another user, or with other files.
pub(crate) fn changes_user_or_host(name: &str) -> bool {
    let programs = "chpst chroot doas docker gosu kubectl nsenter podman runuser setpriv ssh su \
        su-exec sudo systemd-run";
    is_among(programs, name)
}

impl Launcher {
    /// Returns whether the word after an option is that option's value.
    pub(crate) fn takes_value(&self, option: &str) -> bool {
        let is_known = |option: &str| is_among(self.options_with_values, option);
        match option.strip_prefix('-') {
            // In a cluster, the first letter that takes a value takes the rest of the word, if any.
            Some(letters) if !letters.starts_with('-') => letters
                .split_once(|letter| is_known(&format!("-{letter}")))
                .is_some_and(|(_, rest)| rest.is_empty()),
            _ => is_known(option),
        }
    }
}
