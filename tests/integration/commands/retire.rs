//! Nobody switches off an alarm by accident.

use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;

#[test]
fn a_person_is_asked_first() {
    let store = TestStore::embedded();
    for key in ["k", "other"] {
        store.run(key).arg("--every=1h").job("true").run().code(0);
    }
    let mut terminal = Terminal::with(&store, DASH);
    for (answer, said, status) in [
        ("", "nothing was retired", 64),
        (
            "yes",
            "\"k\" is retired and will no longer be reported as overdue",
            0,
        ),
    ] {
        terminal.line("dblock retire k");
        terminal.expect("Type yes to confirm: ");
        terminal.line(answer);
        terminal.expect(said);
        terminal.prompt();
        assert_eq!(terminal.status(), status);
    }
    assert!(
        terminal
            .command("dblock retire k")
            .contains("has no schedule")
    );
    assert!(
        terminal
            .command("dblock retire other --yes")
            .contains("no longer be reported as overdue")
    );
}
