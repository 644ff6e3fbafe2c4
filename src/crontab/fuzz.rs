//! Fuzzing of crontabs: a conversion is stable, and changes no other line.

use super::tests::{Machine, converted};
use super::{Table, check, undo};
use crate::fuzz;

#[test]
fn crontabs() {
    let samples = [
        "SHELL=/bin/bash\n# nightly\n0 2 * * 1-5\tdump | gzip >\"a $(date +\\%F)\" # why\n",
        "@daily /opt/job.sh%input\n# dblock: --tries 2\n5~9 * * * * sleep $((RANDOM\\%9)); x\n",
        "0 9 1-7 * * root [ $(date +\\%u) = 7 ] && y\n* * * * * root dblock run -k k --every 1h z\n",
    ];
    let words = "%|\\%|#|&&|;|`|$(|)|${|~|=|-|@reboot|# dblock: skip\n|dblock run |CRON_TZ=UTC\n";
    fuzz::text(1500, &samples, words, |text| {
        let Ok(table) = Table::read(text, None, &Machine) else {
            return false;
        };
        check(&table, &Machine);
        undo(&table).ok();
        let Ok(once) = converted(text, Some(table.format)) else {
            return false;
        };
        let twice = converted(&once.text, Some(table.format)).expect("its own output");
        assert_eq!(twice.text, once.text);
        assert_eq!(once.text.lines().count(), text.lines().count());
        true
    });
}
