//! The commands that serve nothing but their host. Every conversion leaves them alone.
//!
//! The list is closed, because deployments rely on the filter's output. A line that might do
//! anything else beside such a command is not host-local: that part would run on every host too.

use crate::crontab::read::job_line::JobLine;
use crate::script::steps::{ShellStep, is_among, parse_steps};

/// These are host-local wherever they are installed.
const HOST_LOCAL_PROGRAMS: &str = "certbot certbot-auto logrotate";

/// The cron jobs that distributions install.
const DISTRIBUTION_JOBS: &str = "anacron checkarray cron-apt debian-sa1 e2scrub_all e2scrub_all_cron \
    popularity-contest raid-check run-crons sa1 sa2 sessionclean";

/// What `docker … prune` can be about.
const DOCKER_OBJECTS: &str = "builder buildx container image network system volume";

/// What `find` may do with its files.
const DISPOSERS: &str = "bzip2 chmod chown gzip rm rmdir truncate xz zstd";

/// Programs that do no work: they prepare a job, or decide whether it runs.
const IDLE_PROGRAMS: &str = ": [ [[ cd date echo exit export false set sleep test true umask";

/// Programs that pass on the output of another.
const FORWARDERS: &str = "grep logger mail tee ts";

pub(in crate::crontab) fn is_certainly_host_local(job: &JobLine<'_>) -> bool {
    let steps = parse_steps(&job.tokens);
    if !steps.iter().any(is_host_local_step) || has_job_in_substitution(job.command) {
        return false;
    }

    // A server has to be told of new certificates and new logs.
    let needs_reload = steps.iter().any(|step| step.is_one_of(HOST_LOCAL_PROGRAMS));
    steps.iter().enumerate().all(|(index, step)| {
        let previous = steps[..index].last();
        is_host_local_step(step)
            || does_no_work(step)
            || previous.is_some_and(|previous| handles_output_of(step, previous))
            || (needs_reload && is_reload(step))
    })
}

/// Returns whether a step only passes on what the previous one prints, or disposes of those files.
fn handles_output_of(step: &ShellStep, previous: &ShellStep) -> bool {
    let reads_its_output = previous.operator_after == "|" && !does_no_work(previous);
    reads_its_output && (only_forwards_output(step) || disposes_of_files(step))
}

pub(super) fn is_host_local_step(step: &ShellStep) -> bool {
    if step.is_one_of(HOST_LOCAL_PROGRAMS) {
        return true;
    }
    if !step.is_system_program() {
        return false;
    }

    let arguments: Vec<_> = step.arguments().collect();
    match (step.program(), &arguments[..]) {
        ("docker", [object, "prune", ..]) => is_among(DOCKER_OBJECTS, object),
        ("invoke-rc.d", ["anacron", ..]) => true,
        ("run-parts", [.., directory]) => {
            directory.starts_with("/etc/cron.") || directory.starts_with("/etc/periodic/")
        }
        ("find", arguments) => tidies_local_files(arguments),
        _ => step.is_one_of(DISTRIBUTION_JOBS) || is_within(step.script(), "/usr/lib/zfs-linux"),
    }
}

/// Returns whether `find` with these arguments only tidies the host's logs and temporary files.
fn tidies_local_files(arguments: &[&str]) -> bool {
    let directories: Vec<_> = arguments
        .iter()
        .take_while(|word| !word.starts_with(['-', '(', '!']))
        .collect();
    let stays_local = directories
        .iter()
        .all(|path| is_within(path, "/tmp") || is_within(path, "/var/log"));
    if directories.is_empty() || !stays_local {
        return false;
    }

    let starts_a_job = arguments
        .windows(2)
        .any(|pair| pair[0].starts_with("-exec") && !is_file_cleanup_program(pair[1]));
    !starts_a_job
}

fn is_file_cleanup_program(program: &str) -> bool {
    let name = program.strip_prefix("/usr").unwrap_or(program);
    is_among(DISPOSERS, name.strip_prefix("/bin/").unwrap_or(name))
}

fn disposes_of_files(step: &ShellStep) -> bool {
    step.program() == "xargs" && step.operands().next().is_some_and(is_file_cleanup_program)
}

pub(super) fn is_within(path: &str, directory: &str) -> bool {
    let Some(rest) = path.strip_prefix(directory) else {
        return false;
    };
    (rest.is_empty() || rest.starts_with('/')) && !path.contains("..")
}

pub(super) fn does_no_work(step: &ShellStep) -> bool {
    let arguments: Vec<_> = step.arguments().collect();
    match (step.program(), &arguments[..]) {
        ("command", ["-v", _]) => true,
        // Debian and certbot's own instructions let Perl or Python sleep for a random time.
        (_, ["-c" | "-e", code]) if code.contains("sleep") => {
            let mut words = code.split(|c: char| !c.is_alphabetic());
            words.all(|word| word.is_empty() || is_among("import int rand random sleep time", word))
        }
        _ => step.is_system_program() && step.is_one_of(IDLE_PROGRAMS),
    }
}

pub(super) fn only_forwards_output(step: &ShellStep) -> bool {
    step.is_system_program() && step.is_one_of(FORWARDERS)
}

pub(super) fn is_reload(step: &ShellStep) -> bool {
    step.is_one_of("apache2ctl apachectl nginx service systemctl")
        && step
            .operands()
            .any(|word| is_among("graceful reload restart", word))
}

/// Returns whether a command has `$(…)` or backticks around anything that could be a job.
fn has_job_in_substitution(command: &str) -> bool {
    const HARMLESS: [&str; 4] = ["(", "date", "hostname", "shuf"];

    let in_parentheses = command.split("$(").skip(1);
    let in_backticks = command.split('`').skip(1).step_by(2);
    in_parentheses
        .chain(in_backticks)
        .any(|text| !HARMLESS.iter().any(|start| text.starts_with(start)))
}
