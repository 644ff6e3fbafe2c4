//! Key completion in the common shells.

use crate::support::cleanup;
use crate::support::pty::Terminal;
use crate::support::store::TestStore;

/// Returns a store with a held key.
fn store() -> TestStore<'static> {
    let store = TestStore::embedded();
    let acquire = ["acquire", "--key", "nightly-report", "--ttl", "1h"];
    store.dblock().args(acquire).run().code(0);
    store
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
    for line in ["dblock status ni", "dblock run --key ni"] {
        let script = format!("dblock completions fish | source; complete -C '{line}'");
        let fish = store.shell(&format!("fish --no-config -c \"{script}\""));
        // It keeps files of its own there.
        let output = fish.env("HOME", home.path()).run().code(0);
        assert!(output.text().starts_with("nightly-report"), "{output:?}");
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
