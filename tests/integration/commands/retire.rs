//! `dblock retire` in a terminal, where scripts run too.

use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;

#[test]
fn retires_without_a_question_and_says_what_that_means() {
    let store = TestStore::embedded();
    for key in ["k", "other"] {
        store.run(key).arg("--every=1h").job("true").run().code(0);
    }
    let mut terminal = Terminal::with(&store, DASH);
    for line in ["dblock retire k", "dblock retire other --yes"] {
        let said = terminal.command(line);
        assert!(said.contains("no longer be reported"), "{said}");
        assert!(!said.contains("--once"), "{said}");
        assert_eq!(terminal.status(), 0);
    }
    let again = terminal.command("dblock retire k");
    assert!(again.contains("has no schedule"));
}
