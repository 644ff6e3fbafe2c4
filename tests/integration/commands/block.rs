//! `dblock block` and `unblock` for a maintenance window.

use crate::support::fleet::{Fleet, on_every_fleet};

on_every_fleet!(
    a_pattern_blocks_the_known_keys_and_shortens_no_block,
    cron_mails_a_block_with_an_end_once
);

fn cron_mails_a_block_with_an_end_once(fleet: &Fleet) {
    fleet
        .dblock("block $K --for 1h --reason 'new disks'")
        .code(0);
    let hosts = [(); 3].map(|()| fleet.cron("--every 10s", "true"));
    let mail = hosts
        .map(|host| host.wait().code(75).told().to_owned())
        .concat();
    assert_eq!(mail.lines().count(), 1, "{mail}");
    assert!(mail.contains("new disks"), "{mail}");
}

fn a_pattern_blocks_the_known_keys_and_shortens_no_block(fleet: &Fleet) {
    let key = &fleet.key;
    let block = || fleet.dblock("block --match \"$K-*\" --for 1h --reason 'new disks'");
    let run = |name: &str| fleet.dblock(&format!("run --key $K{name} true"));
    block().code(77).one_line(&["no known key matches"]);

    for name in ["-a", "-b", ".other"] {
        fleet
            .dblock(&format!("run --every 1d --key $K{name} true"))
            .code(0);
    }
    fleet.dblock("block $K-b --reason broken").code(0);
    fleet.dblock("acquire --key $K-c --ttl 1h").code(0);
    block().code(0).says(&[
        "2 keys are blocked until",
        &format!("left alone: {key}-b\n"),
        &format!("does not end: {key}-c\n"),
    ]);
    run("-a").code(75).one_line(&["new disks"]);
    run("-b").code(75).one_line(&["broken"]);
    run(".other").code(0);

    let unblock = || fleet.dblock("unblock --match \"$K-*\"");
    unblock()
        .code(0)
        .one_line(&["3 keys are no longer blocked"]);
    unblock().code(77).one_line(&["no blocked key matches"]);
    run("-a").code(0);
}

#[test]
fn a_key_and_a_pattern_exclude_each_other() {
    let fleet = Fleet::embedded();
    for command in ["block", "unblock"] {
        fleet.dblock(command).code(64);
        fleet.dblock(&format!("{command} k --match 'k*'")).code(64);
    }
}
