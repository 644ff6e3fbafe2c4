//! Key completion in the common shells.

use crate::support::cleanup;
use crate::support::pty::Terminal;
use crate::support::store::TestStore;

/// Returns a store with a held key, and one that appears only in the history.
fn store() -> TestStore<'static> {
    let store = TestStore::embedded();
    let acquire = ["acquire", "--key", "nightly-report", "--ttl", "1h"];
    store.dblock().args(acquire).run().code(0);
    store.run("deploy-site").job("false").run().code(1);
    store
}

/// Command lines whose last word is no file, although it begins like one.
const NO_FILE: [&str; 5] = [
    "dblock run --ttl fil",
    "dblock run --ttl=fil",
    "dblock status --host fil",
    "dblock run --prefer fil",
    "dblock status fil",
];

#[test]
fn keys_of_the_history_are_printed_only_with_all() {
    let store = store();
    for (options, keys) in [
        ("--keys", "nightly-report\n"),
        ("--keys --all", "nightly-report\ndeploy-site\n"),
        ("--keys --all --match d*", "deploy-site\n"),
    ] {
        let status = store.dblock().arg("status").args(options.split(' '));
        status.run().code(0).stdout(keys);
    }
}

/// Types the start of a key and Tab, and waits for the completion.
fn complete(shell: &str, setup: &str) {
    let store = store();
    let mut terminal = Terminal::with(&store, shell);
    terminal.command(setup);
    for begin in [
        "dblock status ni",
        "dblock run --key ni",
        "dblock run --key=ni",
    ] {
        terminal.type_text(&format!("{begin}\t"));
        terminal.expect("nightly-report");
        terminal.line("; true");
        terminal.prompt();
    }
    terminal.type_text("dblock history --failed de\t");
    terminal.expect("deploy-site");
    terminal.line("; true");
    terminal.prompt();

    let directory = cleanup::directory();
    std::fs::write(directory.path().join("file-here"), "").expect("a file");
    // The function shows the words that the shell has ended up with.
    let show = r#"dblock() { [ "$2" = --keys ] || echo "words:" "$@" "end"; }"#;
    terminal.command(&format!("cd '{}'; {show}", directory.path().display()));
    let mut is_file_offered = |begin: &str| {
        terminal.line(&format!("{begin}\t"));
        terminal.expect("words:");
        let words = terminal.expect("end");
        terminal.prompt();
        words.contains("file-here")
    };
    assert!(is_file_offered("dblock status --config fil"));
    for begin in NO_FILE {
        assert!(!is_file_offered(begin), "{begin}");
    }
}

#[test]
fn bash_completes_keys() {
    complete(
        "bash --norc --noprofile +o history -i",
        "source <(dblock completions bash)",
    );
}

#[test]
fn zsh_completes_keys() {
    complete(
        "zsh -f -i",
        "autoload -U compinit; compinit -u -D; source <(dblock completions zsh)",
    );
}

#[test]
fn fish_completes_keys() {
    let (store, home) = (store(), cleanup::directory());
    std::fs::write(home.path().join("file-here"), "").expect("a file");
    let offered = |line: &str| {
        let script = format!("cd; dblock completions fish | source; complete -C '{line}'");
        let fish = store.shell(&format!("fish --no-config -c \"{script}\""));
        // It keeps files of its own there.
        fish.env("HOME", home.path())
            .run()
            .code(0)
            .text()
            .to_owned()
    };
    for (line, word) in [
        ("dblock status ni", "nightly-report"),
        ("dblock run --key ni", "nightly-report"),
        ("dblock history --failed de", "deploy-site"),
        ("dblock status --config fil", "file-here"),
    ] {
        assert!(offered(line).starts_with(word), "{line}");
    }
    for line in NO_FILE {
        assert!(!offered(line).contains("file-here"), "{line}");
    }
}

#[test]
fn bash_offers_each_of_many_keys() {
    // A function stands in for the store, whose speed is not the point here.
    let script = "source <(dblock completions bash); timeout() { seq -f \"job %g\" 10000; }; \
                  COMP_WORDS=(dblock status j); COMP_CWORD=2; _dblock_or_key dblock j status; \
                  read -a stat </proc/$$/stat; \
                  echo ${#COMPREPLY[@]} ${COMPREPLY[0]}, forks: $((stat[10] > 100000))";
    let store = TestStore::embedded();
    // The page faults of its children show whether bash has started one for each key.
    let output = store.shell(&format!("bash -c '{script}'")).run();
    output.code(0).stdout("10000 job\\ 1, forks: 0\n");
}

/// An unresponsive server must not block the prompt.
#[test]
fn without_a_store_nothing_is_completed_or_said() {
    let store = TestStore::embedded();
    let script = "source <(dblock completions bash); COMP_WORDS=(dblock status n); COMP_CWORD=2; \
                  _dblock_or_key dblock n status; echo \"${#COMPREPLY[@]}\"";
    let bash = store.shell(&format!("bash -c '{script}'"));
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = silent.local_addr().expect("an address");
    let bash = bash.env("DBLOCK_URL", format!("mysql://nobody@{address}/none"));
    let output = bash.run().code(0).stdout("0\n");
    output.took_at_most(std::time::Duration::from_secs(10));
}
