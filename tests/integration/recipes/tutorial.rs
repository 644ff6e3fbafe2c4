//! Plays docs/tutorial.md in two terminals, and compares what they show with the page.

use std::fs;

use super::screen::{is_like, session};
use super::{HOUR, Host, OWN_SPOOL};
use crate::support::host_names::may_name_hosts;
use crate::support::pty::{BASH, Terminal};
use crate::support::wait;

const PAGE: &str = include_str!("../../../docs/tutorial.md");

/// What the page has for the reader's user, host, folders and time zone.
const PLACEHOLDERS: [&str; 4] = ["deploy", "laptop", "UTC", "/usr/bin/dblock"];

struct Window {
    terminal: Terminal,
    /// What the page has shown in it so far.
    page: String,
}

impl Window {
    fn open(host: &Host) -> Self {
        let mut terminal = Terminal::with(
            &host.store,
            &format!("unshare --map-root-user --mount {BASH}"),
        );
        // A long host name must not cost a table one of its columns.
        terminal.resize(200);
        let (home, programs) = (host.store.file(""), host.programs.display());
        // About noon, so that no key becomes due again.
        let zone = format!("Etc/GMT{:+}", *HOUR - 12);
        terminal.line(&format!(
            "export HOME='{}' PATH='{programs}':$PATH TZ={zone} TERM=dumb",
            home.display()
        ));
        // `dblock rerun` asks if the host's own date has changed since 02:00.
        terminal.line("mount --bind /usr/share/zoneinfo/$TZ /etc/localtime");
        terminal.line(OWN_SPOOL);
        terminal.line("stty -echo; PS1= PS2=; echo ready$((6 * 7))");
        terminal.expect("ready42");
        let page = String::new();
        Self { terminal, page }
    }

    /// Leaves out what bash says about its background jobs.
    fn screen(&mut self) -> String {
        let lines = self.terminal.unread().lines();
        let lines = lines.filter(|line| !line.starts_with("[1]"));
        lines.flat_map(|line| [line, "\n"]).collect()
    }

    fn expect(&mut self, output: &str) {
        self.page += output;
        wait::until("the output that the page has", || {
            let screen = self.screen();
            let facts = format!("--- the page\n{}--- the screen\n{screen}", self.page);
            wait::check(is_like(&screen, &self.page, &PLACEHOLDERS), facts)
        });
    }

    fn wait_until_idle(&mut self, host: &Host) {
        let sign = host.store.file("idle");
        self.terminal
            .line(&format!("wait; : >'{}'", sign.display()));
        wait::until("the shell to be idle", || {
            fs::remove_file(&sign).map_err(|_| self.terminal.facts())
        });
    }
}

/// Returns the terminals that a text names last.
fn windows_named_in(text: &str) -> Option<&'static [usize]> {
    let names: [(&str, &[usize]); 3] = [
        ("first terminal", &[0]),
        ("second terminal", &[1]),
        ("both terminals", &[0, 1]),
    ];
    let found = names.map(|(name, windows)| Some((text.rfind(name)?, windows)));
    Some(found.into_iter().flatten().max()?.1)
}

#[test]
fn the_tutorial_shows_what_happens() {
    if !may_name_hosts() {
        return;
    }

    let host = Host::new(&[]);
    let crontab = "case $1 in -l) cat $SPOOL ;; -) cat >new && install -m 600 new $SPOOL ;; esac";
    host.program("crontab", &format!("#!/bin/sh\n{crontab}"));
    // The job's 30 seconds are over when the page says so.
    let alarm = host.store.file("alarm");
    let sleep = format!(
        "until rm '{}' 2>/dev/null; do /bin/sleep 0.05; done",
        alarm.display()
    );
    // A shell would report that SIGTERM has ended its child.
    host.program("sleep", &format!("#!/bin/sh\nexec 2>/dev/null\n{sleep}"));
    let mut windows = [(); 2].map(|()| Window::open(&host));

    let parts = Vec::from_iter(PAGE.split("\n```"));
    let (mut current, mut is_job_running): (&[usize], _) = (&[], false);
    for pair in parts.chunks_exact(2) {
        current = windows_named_in(pair[0]).unwrap_or(current);
        let (language, code) = pair[1].split_once('\n').expect("a block");
        let (commands, output) = match language {
            "sh" => (code.lines().collect(), String::new()),
            _ => session(code),
        };
        for &window in current {
            let window = &mut windows[window];
            commands.iter().for_each(|it| window.terminal.line(it));
            match output.find("report: done\n").map(|at| output.split_at(at)) {
                Some((before_the_end, end)) => {
                    window.expect(before_the_end);
                    fs::write(&alarm, "").expect("a file");
                    window.expect(end);
                }
                None if output.is_empty() => {}
                None => window.expect(&output),
            }
        }
        if !output.is_empty() {
            is_job_running = output.ends_with("report: started\n");
        }
        if !is_job_running {
            windows.iter_mut().for_each(|it| it.wait_until_idle(&host));
        }
    }
    for window in &mut windows {
        assert!(
            window.page.contains("report: done"),
            "each host runs the job"
        );
        window.expect("");
    }
}
