//! What is a working step. The lists are closed: any other program is one, wherever it lies.

use nix::libc::SIGPIPE;

use crate::script::requests::{is_file, may_download, transfers_file, values_of_option};
use crate::script::shell::ShellToken;
use crate::script::steps::{ShellStep, is_among, parse_shell_call, parse_steps};
use crate::script::words::{BUILT_IN, FILTERS, MESSENGERS, TESTS};

/// The shell's own commands on which work can depend.
pub(super) const PREREQUISITES: &str = "cd . source";

/// These are as incidental as the shell's own commands, but may be named with a directory.
const INCIDENTAL: &str = "break continue date echo kill printf pwd seq sleep true yes";

pub(super) const GREPS: &str = "egrep fgrep grep zgrep";

const DELETERS: &str = "rm rmdir unlink";

/// These fail if there is nothing to do. `ls` lists the backups to rotate.
const OTHER_TIDYING: &str = "killall ls mkdir pkill";

/// What a command does, from the least important.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// An assignment, or one of the shell's own commands.
    Incidental,
    Test,
    Message,
    /// This counts only in a script without real work, and so does a ping.
    Tidying,
    Ping,
    /// `cat FILE` at the head of a pipe. Its failure counts, but it may only feed a message.
    Source,
    Work,
}

/// Returns the kind of a simple command. `readers` is the rest of its pipeline, if there is any.
pub(crate) fn kind_of_command(
    command: &[ShellToken],
    is_head: bool,
    readers: &[ShellToken],
) -> Kind {
    let steps = parse_steps(command);
    let [step] = &steps[..] else {
        // `flock -n 9` starts no program, and `sh -c` may start several.
        let is_flock = command.iter().any(|word| word.file_name() == "flock");
        let least = if is_flock {
            Kind::Test
        } else {
            Kind::Incidental
        };
        let kinds = steps.iter().map(|step| kind_of_step(step, true));
        return kinds.max().unwrap_or(least);
    };

    let reads_file = step.operands().any(is_file) || command.iter().any(|it| it.text == "<");
    if step.is_one_of("cat") && reads_file && is_head && !readers.is_empty() {
        return Kind::Source;
    }
    if step.is_one_of("find") && parse_steps(readers).first().is_some_and(deletes) {
        return Kind::Tidying;
    }

    let may_keep_output =
        !readers.is_empty() || writes_file(command) || parse_shell_call(command).is_some();
    kind_of_step(step, may_keep_output)
}

fn kind_of_step(step: &ShellStep, may_keep_output: bool) -> Kind {
    if step.is_one_of(TESTS) || is_filter(step) {
        Kind::Test
    } else if is_among(BUILT_IN, &step.words[0].text) || step.is_one_of(INCIDENTAL) {
        Kind::Incidental
    } else if step.is_one_of(MESSENGERS) {
        Kind::Message
    } else if step.is_one_of(OTHER_TIDYING) || deletes(step) {
        Kind::Tidying
    } else if is_ping(step) && !may_keep_output {
        Kind::Ping
    } else {
        Kind::Work
    }
}

fn is_ping(step: &ShellStep) -> bool {
    step.is_one_of("curl wget") && !transfers_file(step) && !may_download(step)
}

pub(super) fn is_filter(step: &ShellStep) -> bool {
    FILTERS.contains(&step.program())
}

fn deletes(step: &ShellStep) -> bool {
    let is_deleter = |word: &ShellToken| is_among(DELETERS, word.file_name());
    match step.program() {
        "xargs" => step.words.iter().any(is_deleter),
        "find" => {
            let mut commands = step
                .words
                .windows(2)
                .filter(|pair| is_among("-exec -execdir", &pair[0].text))
                .map(|pair| &pair[1])
                .peekable();
            let has_action =
                commands.peek().is_some() || step.arguments().any(|word| word == "-delete");
            // `-exec gzip {} + -delete` does more than delete.
            has_action && commands.all(is_deleter)
        }
        _ => step.is_one_of(DELETERS),
    }
}

pub(super) fn writes_file(command: &[ShellToken]) -> bool {
    command
        .windows(2)
        .any(|pair| (pair[0].redirects_output() || pair[0].text == ">|") && is_file(&pair[1].text))
}

/// Returns whether a program may stop reading early. Not every writer then dies of SIGPIPE.
pub(super) fn may_stop_reading(reader: &ShellStep) -> bool {
    const OPTIONS: &str = "-q -m -l --quiet --silent --max-count --files-with-matches";

    let is_grep = reader.is_one_of(GREPS);
    reader.is_one_of("head") || (is_grep && values_of_option(reader, OPTIONS).next().is_some())
}

/// Their 1 means that a file has changed while it was read. The archive is usable, but `tar … && upload` has
/// not uploaded it.
pub(super) const TARS: &str = "gtar tar";

/// Returns whether a status is no failure, whatever the options of the run. `skips_work` says whether
/// the script leaves out work after any status but 0.
pub(super) fn is_harmless(program: &ShellStep, status: u8, skips_work: bool) -> bool {
    let is_warning_of_tar = status == 1 && program.is_one_of(TARS) && !skips_work;
    status == 0 || i32::from(status) == 128 + SIGPIPE || is_warning_of_tar
}
