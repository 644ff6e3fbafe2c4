//! A release and the new program give the entries of a crontab the same keys.

use std::path::Path;

use super::hosts::released;
use crate::crontab_keys::USER;
use crate::support::dblock::{Dblock, PROGRAM};

pub(super) fn generated_keys_are_unchanged(release: &str) {
    let commands = USER
        .lines()
        .filter_map(|line| Some(line.split_once(' ')?.1.trim()));
    let crontab = String::from_iter(commands.map(|command| format!("0 2 * * * {command}\n")));

    let keys = |program: &Path| {
        let call = Dblock::program(program).args(["crontab", "--url", "mysql://jobs@db1/ops"]);
        let converted = call.stdin(crontab.as_str()).run();
        let keys = converted.text().split(" --key ").skip(1);
        Vec::from_iter(keys.filter_map(|rest| rest.split(' ').next().map(str::to_owned)))
    };

    let old = keys(&released(release));
    assert_eq!(old.len(), crontab.lines().count(), "{old:?}");
    assert_eq!(keys(Path::new(PROGRAM)), old);
}
