//! `--match` and `--except`, and the warning of `dblock alert` about a pattern that fits no key.

use crate::support::dblock::Output;
use crate::support::fleet::{Fleet, NIGHTLY};

const CHOSEN: &str = "--match 'invoices*' --match dump --except '*-test'";

fn fleet_with_failed_jobs() -> Fleet<'static> {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00");
    for key in ["dump", "invoices-eu", "invoices-test", "mail,sms"] {
        fleet
            .dblock(&format!("run {NIGHTLY} --key {key} false"))
            .code(1);
    }
    fleet.at("01-04 03:00");
    fleet
}

/// Returns the keys of those objects of `status --json` that pass a test in jq.
fn keys_in_status(fleet: &Fleet, options: &str, test: &str) -> String {
    let line =
        format!("dblock status --json {options} | jq -r '.[] | select({test}) | .key' | xargs");
    fleet.shell(&line).run().code(0).text().trim().to_owned()
}

/// Starts the pager's entry on a host that keeps its files. The pager prints the keys that it gets.
fn page(fleet: &Fleet, options: &str) -> Output {
    let pager = r#"'jq -r ".changes[].key" "$DBLOCK_JSON_FILE" >&3'"#;
    let line = format!("dblock alert --name pager --command {pager} {options} 3>&1");
    let call = fleet.shell(&line);
    call.env("XDG_STATE_HOME", fleet.store.file("state"))
        .run()
        .code(0)
}

#[test]
fn status_block_unblock_and_resolve_select_the_same_keys() {
    let fleet = fleet_with_failed_jobs();
    let blocked = || keys_in_status(&fleet, "", r#".kind == "block""#);
    assert_eq!(keys_in_status(&fleet, CHOSEN, "true"), "dump invoices-eu");
    assert_eq!(
        keys_in_status(&fleet, "--except 'i*'", "true"),
        "dump mail,sms"
    );

    fleet.dblock(&format!("block {CHOSEN} --for 1h")).code(0);
    assert_eq!(blocked(), "dump invoices-eu");
    fleet.dblock("unblock --match '*' --except dump").code(0);
    assert_eq!(blocked(), "dump");
    fleet
        .dblock("unblock --match a --match b --except c")
        .code(77)
        .one_line(&["'a', 'b' (except 'c')"]);
    fleet.dblock("unblock dump").code(0);

    fleet
        .dblock(&format!("resolve {CHOSEN} --yes --reason done"))
        .code(0);
    let failing = keys_in_status(&fleet, "", r#".diagnosis == "FAILING""#);
    assert_eq!(failing, "invoices-test mail,sms");
}

#[test]
fn except_needs_a_match_to_change_anything_and_never_goes_with_a_key() {
    let fleet = Fleet::embedded();
    for command in ["block", "unblock", "resolve --yes --reason done"] {
        fleet
            .dblock(&format!("{command} --except a"))
            .code(64)
            .one_line(&["--match"]);
        fleet.dblock(&format!("{command} k --except a")).code(64);
    }
    fleet.dblock("status k --except a").code(64);
    fleet
        .dblock("status --check --max-age 1h --except a")
        .fails();
}

#[test]
fn a_recipient_has_a_set_of_patterns_in_any_order() {
    let fleet = fleet_with_failed_jobs();
    page(&fleet, CHOSEN).quiet().stdout("dump\ninvoices-eu\n");
    page(&fleet, "--except '*-test' --match dump --match 'invoices*'")
        .quiet()
        .stdout("");
    page(&fleet, "--match mail,sms")
        .quiet()
        .stdout("mail,sms\n");
    page(&fleet, "--except 'invoices*' --except dump")
        .quiet()
        .stdout("mail,sms\n");
}

#[test]
fn a_match_that_fits_no_key_is_a_warning_once_a_day_and_no_page() {
    let fleet = fleet_with_failed_jobs();
    // The last of these fits only the key of the ledger.
    let options = "--match dump --match 'prod-*' --match 'dblock*'";
    let warning = ["fits --match 'dblock*', 'prod-*';", "once a day"];
    page(&fleet, options).one_line(&warning).stdout("dump\n");
    page(fleet.at("01-04 20:00"), options).quiet().stdout("");
    page(fleet.at("01-05 03:05"), options).one_line(&warning);

    page(&fleet, "--match 'invoices*,dump'").one_line(&["its own --match"]);
}

#[test]
fn there_is_no_warning_without_jobs_or_for_a_key_that_only_the_history_has() {
    let fleet = Fleet::embedded();
    page(&fleet, "--match 'prod-*'").quiet();

    fleet
        .at("01-04 02:00")
        .dblock("run --key deploy true")
        .code(0);
    fleet
        .at("02-04 02:00")
        .dblock("run --every 1d --key report true")
        .code(0);
    page(
        &fleet,
        "--match 'dep*' --match report --except report --except gone",
    )
    .quiet();
    page(&fleet, "--match 'prod-*'").one_line(&["'prod-*'"]);
}
