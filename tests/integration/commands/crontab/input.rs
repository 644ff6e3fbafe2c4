//! Input that is no crontab, or that cannot be converted safely.

use std::fs;

use super::install::Host;
use super::{NIGHTLY, crontab};
use crate::support::dblock::Dblock;
use crate::support::pty::{CTRL_D, DASH, Terminal};
use crate::support::store::TestStore;

#[test]
fn a_device_is_refused_and_never_copied() {
    for (arguments, status) in [
        ("/dev/zero", 78),
        ("--undo /dev/urandom", 78),
        ("--check /dev/zero", 78),
        ("</dev/zero", 78),
        ("--check </dev/zero", 78),
        ("no-such-file </dev/zero", 78),
        ("--no-such-option </dev/zero", 64),
        ("--install - </dev/zero", 64),
    ] {
        // If dblock did copy the device, `head` would end that.
        let script = format!("{{ dblock crontab {arguments}; echo $?; }} | head -c 100");
        let output = Dblock::shell(&script).run();
        assert_eq!(output.text(), format!("{status}\n"), "{arguments}");
    }

    let named = Dblock::shell("dblock crontab /dev/zero >/dev/null").run();
    named.one_line(&["/dev/zero", "device"]);
    let endless = Dblock::shell("cat /dev/zero | dblock crontab >/dev/null").run();
    endless.code(78).says(&["too large"]);
}

#[test]
fn dev_null_and_a_terminal_are_read() {
    let empty = Dblock::shell("dblock crontab /dev/null && dblock crontab </dev/null");
    empty.run().code(0).stdout("");

    let store = TestStore::embedded();
    let mut terminal = Terminal::with(&store, DASH);
    terminal.line("dblock crontab /dev/tty");
    terminal.line(&format!("{NIGHTLY}/opt/report.sh"));
    terminal.key(CTRL_D);
    terminal.expect("-- /opt/report.sh");
    terminal.prompt();
    terminal.exit();
}

#[test]
fn a_named_pipe_needs_a_writer_which_may_be_slow() {
    let store = TestStore::embedded();
    let pipe = store.file("pipe");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
    let calls = ["--quiet", "--check", "--undo"].map(|option| {
        let call = Dblock::unconfigured().args(["crontab", option]);
        call.arg(&pipe).start()
    });

    // The writer is slower than the limit for its arrival.
    let slow = format!("(sleep 4; echo '{NIGHTLY}/opt/a') | dblock crontab /dev/stdin");
    let converted = Dblock::shell(&slow).run().code(0);
    assert!(converted.text().starts_with(NIGHTLY));
    assert!(converted.text().ends_with(" -- /opt/a\n"));
    for call in calls {
        call.wait()
            .code(78)
            .one_line(&["pipe", "nothing writes to"]);
    }
}

#[test]
fn a_crontab_past_a_limit_is_refused_and_printed_in_full() {
    let store = TestStore::embedded();
    let with_line_of = |length| format!("{NIGHTLY}/opt/a\n{}\n", "#".repeat(length));
    let too_large = format!("{NIGHTLY}/opt/a\n").repeat(300_000);
    for (text, words) in [
        (
            with_line_of((128 << 10) + 1),
            "line 2: this line is longer than the limit of 128 KiB",
        ),
        (too_large, "too large"),
    ] {
        fs::write(store.file("old"), &text).expect("a file");
        let in_folder = |script| Dblock::shell(script).cwd(&store.file("")).run();
        in_folder("cat old | dblock crontab >new")
            .code(78)
            .says(&[words]);
        in_folder("cmp old new").code(0);
        in_folder("dblock crontab --check old").fails();
    }

    fs::write(store.file("old"), with_line_of(128 << 10)).expect("a file");
    let longest = Dblock::shell("dblock crontab old >/dev/null");
    longest.cwd(&store.file("")).run().code(0);
}

const LATIN_COMMENT: &[u8] = b"# G\xe9n\xe9ral\n";

#[test]
fn no_key_is_generated_from_utf8_in_a_file_that_is_not_utf8() {
    let job = format!("{NIGHTLY}/opt/report Zürich\n");
    let host = Host::new("");
    let mixed = [b"\n", LATIN_COMMENT, job.as_bytes()].concat();
    fs::write(host.store.file("tab"), &mixed).expect("a file");

    let words = ["tab:2: this line is not UTF-8", "line 3", "--key"];
    let filter = host.shell("dblock crontab tab >printed").run();
    filter.code(78).says(&words);
    host.install("--yes tab").code(78).says(&words);
    for name in ["tab", "printed"] {
        assert_eq!(fs::read(host.store.file(name)).expect(name), mixed);
    }
}

#[test]
fn a_file_that_is_not_utf8_is_converted_if_no_key_depends_on_that() {
    let job = format!("{NIGHTLY}/opt/report Zürich\n");
    let host = Host::new("");
    for rest in [
        format!("# dblock: --key zurich\n{job}"),
        format!("# dblock: skip\n{job}"),
        format!("# Zürich\n{NIGHTLY}/opt/report\n"),
        crontab(&[], &job).code(0).text().to_owned(),
    ] {
        let mixed = [LATIN_COMMENT, rest.as_bytes()].concat();
        fs::write(host.store.file("tab"), mixed).expect("a file");
        host.shell("dblock crontab <tab >printed").run().code(0);

        let clean = host.shell("dblock crontab").stdin(&rest).run().code(0);
        let printed = fs::read(host.store.file("printed")).expect("a file");
        assert_eq!(printed, [LATIN_COMMENT, clean.text().as_bytes()].concat());
    }
}
