//! Fuzzing of crontabs: a conversion is stable, and changes no other line.

use super::tests::{FakeHost, OPTIONS, converted};
use super::{
    Answers, ConvertOptions, Mode, Table, collect_advice, find_mistakes, propose, review, undo,
};
use crate::fuzz;

#[test]
#[ignore = "not quick: see tests/levels"]
fn crontabs() {
    let samples = [
        "SHELL=/bin/bash\n# nightly\n0 2 * * 1-5\tdump | gzip >\"a $(date +\\%F)\" # why\n",
        "@daily /opt/job.sh%input\n# dblock: --tries 2\n5~9 * * * * sleep $((RANDOM\\%9)); x\n",
        "0 9 1-7 * * root [ $(date +\\%u) = 7 ] && y\n* * * * * root dblock run -k k --every 1h z\n",
        "0 23 28-31 * * if [ $(date -d tomorrow +\\%d) = 01 ]; then a; b; fi\n",
        "#Ansible: a\n* * * * * cd /srv; php artisan schedule:run\n@daily x | grep -v y\n",
        "0 1 * * * (cd / && ./a &>l) | b || c $?; if d; then e; fi &\n@daily ./a && curl u\n",
        "@daily for d in a b; do ./a || e=$((e|1)); done; case $e in 0) ;; *) exit ${e:-1};; esac\n",
    ];
    let words = "%|\\%|#|&&|;|`|$(|)|${|~|=|-|@reboot|# dblock: skip\n|dblock run |CRON_TZ=UTC\n";
    fuzz::text(1500, &samples, words, |text| {
        let Ok(table) = Table::read(text, None, &FakeHost) else {
            return false;
        };
        find_mistakes(&table, &FakeHost);
        review(&table, &FakeHost);
        undo(&table).ok();
        assert_second_install_changes_nothing(&table);
        let Ok(once) = converted(text, Some(table.format)) else {
            return false;
        };
        let twice = converted(&once.text, Some(table.format)).expect("its own output");
        assert_eq!(twice.text, once.text);
        let new = Table::read(&once.text, Some(table.format), &FakeHost).expect("its own output");
        collect_advice(&new, &FakeHost);
        assert_eq!(once.text.lines().count(), text.lines().count());
        true
    });
}

/// Checks that a second `--install` asks nothing and changes nothing.
fn assert_second_install_changes_nothing(table: &Table<'_>) {
    let options = ConvertOptions {
        mode: Mode::Install,
        ..OPTIONS
    };
    let install = |table: &Table<'_>| {
        let proposals = propose(table, &options, &FakeHost).ok()?;
        let draft = Answers::from_proposals(&proposals).apply(table, &options, &FakeHost);
        let has_questions = proposals
            .iter()
            .filter(|proposal| proposal.request_for_comment().is_none())
            .any(|proposal| proposal.is_open && proposal.is_new);
        Some((has_questions, draft.ok()?.text))
    };
    if let Some((_, once)) = install(table) {
        let again = Table::read(&once, Some(table.format), &FakeHost).expect("its own output");
        assert_eq!(install(&again), Some((false, once.clone())));
    }
}
