//! Long commands take time in proportion to their length.

use super::{FakeHost, OPTIONS, converted};
use crate::crontab::{Table, changed_lines, collect_advice, find_mistakes, propose, review};
use crate::fuzz::proportion::assert_for_all_shapes;

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_crontab_takes_time_in_proportion_to_its_commands() {
    assert_for_all_shapes(|command| {
        let text = format!("0 3 * * * {command}\n");
        let Ok(table) = Table::read(&text, None, &FakeHost) else {
            return;
        };
        propose(&table, &OPTIONS, &FakeHost).ok();
        let edit = converted(&text, None).unwrap_or_default();
        let new = Table::read(&edit.text, None, &FakeHost).expect("its own output");
        changed_lines(&table, &new);
        find_mistakes(&new, &FakeHost);
        review(&new, &FakeHost);
        collect_advice(&new, &FakeHost);
    });
}
