//! The crontabs that the guides show.

use super::*;
use crate::manual::guides;
use crate::support::host_names::{may_name_hosts, on_host_with_mail};

#[test]
fn each_crontab_of_the_guides_passes_the_strict_check() {
    if !may_name_hosts() {
        return;
    }

    let store = TestStore::embedded();
    let host = on_host_with_mail("web-1", true);
    let mut count = 0;
    for (page, text) in guides() {
        for block in text.split("```crontab\n").skip(1) {
            let (entries, _) = block.split_once("```").expect("the end of the block");
            let has_user = entries.contains(" deploy  dblock ");
            let format = if has_user { "system" } else { "user" };
            let path = search_path().display().to_string();
            let table = format!("DBLOCK_URL={}\nPATH={path}\n{entries}", store.url());

            let script = format!("{host} dblock crontab --check --strict --format {format}");
            let check = Dblock::shell(&script).stdin(&table).run();
            assert!(
                check.exit_status().success(),
                "{}: {check:?}",
                page.display()
            );
            count += 1;
        }
    }
    assert!(count >= 20, "found only {count} crontabs");
}
