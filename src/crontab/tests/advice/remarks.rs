//! The remarks on exit statuses: which commands get a remark, and which entry it prints.

use super::*;

/// With this option, a run observes no step.
const UNOBSERVED: &str = "--leftovers kill";

fn remark(command: &str) -> Option<Advice> {
    remark_with(UNOBSERVED, command)
}

/// Returns the remark on a command. The comment has host-local jobs converted too.
fn remark_with(options: &str, command: &str) -> Option<Advice> {
    let text = format!(
        "# dblock: --key k {options}\n0 2 * * * {}",
        command.replace("JOB", "/opt/job")
    );
    let text = converted(&text, Some(Format::User)).expect(&text).text;
    advice_for(&text)
        .into_iter()
        .find(|it| !is_on_host_check(it))
}

#[test]
fn a_plain_shape_gets_an_entry_that_has_no_remark() {
    let table = r"
        JOB &                          => -- /opt/job
        cd /srv && JOB >log &          => -- /bin/sh -c 'cd /srv && /opt/job >log'
        JOB 1&>>log                    => -- /bin/sh -c '/opt/job 1 >>log 2>&1'
        . /env; JOB &> log &           => -- /bin/sh -c '. /env; /opt/job > log 2>&1'
        JOB | gzip >$(date +\%F)       => -- bash -o pipefail -c '/opt/job | gzip >$(date +\%F)'
        cd /srv; JOB 2>&1 | logger     => -- bash -o pipefail -c 'cd /srv; /opt/job 2>&1 | logger'
        mysqldump -ptulip a | gzip >a  => -- bash -o pipefail -c 'mysqldump -p*** a | gzip >a'
        JOB && curl u >/dev/null       => --on-success 'curl u >/dev/null' -- /opt/job
        cd /srv && JOB && curl u       => --on-success 'curl u' -- /bin/sh -c 'cd /srv && /opt/job'";
    for (command, ending) in cases(table) {
        let entry = remark(&command).and_then(|it| it.entry).expect(&command);
        assert_eq!(entry, format!("{START}k {UNOBSERVED} {ending}"));
        assert_eq!(advice_for(&entry), [], "{entry}");
    }
}

#[test]
fn any_other_shape_of_a_rule_gets_only_the_remark() {
    let table = "
        JOB | gzip &                         => background
        [ -f new ] && JOB &                  => background
        JOB 'a\tb' &                         => background
        JOB | grep -v noise | logger         => pipe
        JOB | head -5                        => pipe
        cat input | head | JOB               => pipe
        (cd /srv && JOB) | logger            => pipe
        nice sh -c 'JOB | gzip'              => pipe
        ( (JOB | gzip) )                     => pipe
        set -e; JOB | gzip; date             => pipe
        ( ( (JOB | gzip) ) )                 => pipe
        JOB & JOB & wait                     => background
        set -e; JOB && gzip a; date          => last command
        mount a; JOB                         => last command
        JOB; date                            => last command
        php a.php; php b.php                 => last command
        JOB || echo failed                   => last command
        set -e; JOB || echo failed           => last command
        for db in a b; do JOB $db; done      => last command
        . /env && JOB && curl $URL           => only a ping
        cd /srv && JOB && curl u >>log       => only a ping
        curl -s https://a/cron               => --fail
        cd /srv; /usr/bin/curl u >/dev/null  => --fail";
    for (command, words) in cases(table) {
        let Advice { note, entry } = remark(&command).expect(&command);
        assert_one_note(&[note], words, &command);
        assert_eq!(entry, None, "{command}");
    }
}

#[test]
fn a_command_that_keeps_or_waives_its_status_gets_none() {
    for command in [
        "cd /srv; . /env; export A=1; sleep 9; JOB >log 2>&1",
        "cd /srv || exit; JOB && /opt/upload",
        "rm -f old; JOB",
        "[ $(cat mode) = on ] && JOB",
        "ps ax | grep -q name || JOB",
        "JOB | gzip || true",
        "(JOB; date) || true",
        "JOB && curl u || true",
        "JOB; s=$?; curl u/$s; exit $s",
        "JOB || { curl u/fail; exit 1; }",
        "set -eu; JOB; date",
        "sh -ec 'for db in a b; do JOB; done'",
        "set -o pipefail; JOB | gzip",
        "bash -o pipefail -c 'JOB | gzip'",
        "bash -c 'JOB &>log'",
        "JOB && curl -T report u",
        "curl -fsS u",
        "curl u || true",
        "php artisan schedule:run | logger",
        "JOB | gzip; exit 0",
        "JOB || exit 1; date; exit $?",
        "JOB & wait $!",
    ] {
        assert_eq!(remark(command), None, "{command}");
    }
    assert_eq!(
        advice_for(&format!("{START}k --leftovers leave -- sh -c './job &'")),
        []
    );
}

#[test]
fn only_steps_that_are_not_observed_get_a_remark() {
    let table = "
        JOB &                                =>
        JOB &>log                            =>
        set -e; JOB | gzip; date             =>
        (cd /srv && JOB) | logger            =>
        JOB || echo failed                   =>
        rm old; mysqldump a >a               =>
        for db in a b; do JOB $db; done      =>
        JOB | grep -v noise | logger         =>
        JOB | gzip; JOB | head -5            => pipe
        nice sh -c 'JOB | gzip'              =>
        sh -c 'JOB | gzip'; date             =>
        sudo sh -c 'JOB | gzip'              => pipe
        f() { JOB; }; f | gzip               => pipe
        /opt/tunnel & JOB                    => background
        JOB || { /opt/notify; exit 1; }      =>
        zsh -c 'JOB | gzip'                  => pipe
        exec JOB | gzip                      => pipe
        JOB & echo $! >pid                   => background
        setsid JOB &                         => background
        JOB || /opt/notify                   => last command
        case $A in a) JOB;; esac; date       =>
        curl -s https://a/cron | logger      => --fail
        JOB | gzip >a && curl u              => only a ping";
    for (command, words) in cases(table) {
        let notes = Vec::from_iter(remark_with("", &command).map(|advice| advice.note));
        assert_one_note(&notes, words, &command);
    }
}

#[test]
fn a_job_that_runs_once_is_observed_too() {
    for (options, count) in [("--once", 0), ("--once-per 1d", 0), ("", 1)] {
        let line = format!("0 2 * * * dblock run --key k {options} -- sh -c 'dump | gzip >a'");
        assert_eq!(advice_for(&line).len(), count, "{line}");
    }
}

#[test]
fn a_rule_is_explained_once() {
    let advice = advice_for(&converted_entry("curl a\n0 3 * * * curl b\n"));
    assert!(advice[0].note.text.contains("HTTP error"), "{advice:?}");
    assert_eq!(
        advice[1].note.text,
        "curl is run without --fail (see the explanation above)"
    );
}

#[test]
fn a_dispatcher_whose_runs_overlap_gets_a_remark_only_where_a_run_cannot_observe_it() {
    let table = "
        -- sh -c 'php artisan schedule:run | tee log'                     =>
        --leftovers leave -- sh -c 'php magento cron:run | grep -v Ran'   =>
        -- sh -c 'php artisan schedule:run &'                             =>
        --leftovers leave -- sh -c 'php magento cron:run &'               => background
        --leftovers kill -- sh -c 'php artisan schedule:run | tee log'    => pipe
        -- zsh -c 'php artisan schedule:run | tee log'                    => pipe";
    for (rest, words) in cases(table) {
        let entry =
            format!("* * * * * dblock run --every '* * * * *' -k k --shared --timeout 1h {rest}");
        let notes = Vec::from_iter(advice_for(&entry).into_iter().map(|advice| advice.note));
        assert_one_note(&notes, words, &entry);
    }
}
