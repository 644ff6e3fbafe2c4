//! The filter refuses to guess whether a job belongs on one host or on all.

use super::crontab;
use crate::support::store::TestStore;

const BACKUP: &str = "0 2 * * * tar czf /backup/etc-$(hostname).tgz /etc\n";

#[test]
fn each_undecided_line_is_named_and_the_whole_crontab_is_printed() {
    let text = format!(
        "0 1 * * * /opt/report.sh\n{BACKUP}\
         0 3 * * * /opt/check_disk.sh\n\
         0 4 * * * /opt/is-primary && /opt/export.sh\n"
    );
    let output = crontab(&["--quiet"], &text).code(65);
    assert_eq!(output.text().matches("dblock run").count(), 4);

    let named = output.stderr_text().lines().filter_map(|line| {
        let has_both = line.contains("'# dblock: skip'") && line.contains("'# dblock: --key ");
        has_both.then(|| line.split(": ").nth(1))?
    });
    assert_eq!(Vec::from_iter(named), ["line 2", "line 3", "line 4"]);
}

#[test]
fn either_comment_settles_the_line() {
    let refused = crontab(&[], BACKUP).code(65);
    let quoted = refused.stderr_text().split('\'');
    let mut comments = quoted.filter(|text| text.starts_with("# dblock: --key"));
    let one_host = comments.next().expect("a comment");

    crontab(&[], &format!("{one_host}\n{BACKUP}"))
        .code(0)
        .stdout(format!("{one_host}\n{}", refused.text()));
    let every_host = format!("# dblock: skip\n{BACKUP}");
    crontab(&[], &every_host).code(0).stdout(&every_host);

    let at_another_time = BACKUP.replace("0 2", "0 14");
    crontab(&[], &format!("{one_host}\n{BACKUP}{at_another_time}")).code(0);
}

#[test]
fn other_doubts_converted_lines_and_declare_keep_status_0() {
    crontab(&[], "0 2 * * * /opt/report.sh | grep -v fine\n")
        .code(0)
        .says(&["warning: the command ends in grep"]);
    crontab(&[], "0 2 * * * logrotate /etc/app.conf\n").code(0);
    crontab(&[], crontab(&[], BACKUP).text()).code(0);

    let store = TestStore::embedded();
    let declare = store.shell("dblock crontab --declare").stdin(BACKUP);
    declare.run().code(0).says(&["warning", "the host's name"]);
}
