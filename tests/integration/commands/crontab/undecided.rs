//! A conversion does not guess where a job belongs, and puts no secret into a key. It asks for a
//! comment instead.

use super::crontab;
use super::install::{ALERT, Host, INSTALL, OUTPUT, PREFER, answer};
use crate::support::store::TestStore;

const BACKUP: &str = "0 2 * * * tar czf /backup/etc-$(hostname).tgz /etc\n";
const NAMED_LIKE_UPKEEP: &str = "0 3 * * * /opt/manage.py migrate_admin_logs\n";
const WITH_SECRET: &str = "0 4 * * * php /srv/cron.php?secret_key_base=hunter | head\n";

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

#[test]
fn install_with_yes_converts_the_other_lines_and_names_the_one_that_needs_a_comment() {
    for line in [NAMED_LIKE_UPKEEP, WITH_SECRET] {
        let host = Host::new(&format!("0 1 * * * /opt/report.sh\n{line}"));

        let output = host.install("--yes --quiet").code(65);
        output.says(&["line 2: ", "'# dblock: --key "]);
        let installed = host.read("installed");
        let end = format!(" -- /opt/report.sh\n{line}");
        assert!(installed.ends_with(&end), "{installed}");
        assert_eq!(host.declared_keys().len(), 1);

        let output = host.install("--yes").code(65);
        assert!(!output.stderr_text().contains("hunter"));
        assert_eq!(host.read("installed"), installed);

        let named = installed.replace(line, &format!("# dblock: --key mine\n{line}"));
        host.write("installed", &named, 0o600);
        host.install("--yes").code(0);
        assert!(host.declared_keys().contains(&"mine".to_owned()));
    }
}

#[test]
fn enter_does_not_decide_by_a_word_in_a_name_and_the_answer_is_remembered() {
    let one = [(OUTPUT, "no"), (PREFER, "no"), (ALERT, "no"), (INSTALL, "")];
    for (word, further_answers, result) in [
        ("one", &one[..], "dblock run"),
        ("every", &[(INSTALL, "")], "# dblock: skip"),
    ] {
        let host = Host::new(NAMED_LIKE_UPKEEP);
        let mut answers = vec![("[one/every] ", ""), ("There is no default", word)];
        answers.extend(further_answers);

        let terminal = host.type_in("dblock crontab --install");
        assert_eq!(answer(terminal, &answers), 0);
        let installed = host.read("installed");
        assert!(installed.contains(result), "{installed}");

        host.write("installed", NAMED_LIKE_UPKEEP, 0o600);
        host.install("--yes").code(0);
        assert_eq!(host.read("installed"), installed);
    }
}

#[test]
fn equal_lines_get_one_question_without_a_default() {
    let pool = "* * * * * /opt/worker\n".repeat(3);
    let one = [(OUTPUT, "no"), (PREFER, "no"), (ALERT, "no"), (INSTALL, "")];
    for (word, further_answers, result) in [
        ("one", &one[..], "dblock run"),
        ("every", &[(INSTALL, "")], "# dblock: skip"),
    ] {
        let host = Host::new(&pool);
        let refused = host.install("--yes").code(65);
        refused.says(&["line 3: this is one of 3 equal lines"]);
        assert_eq!(host.read("installed"), pool);

        let mut answers = vec![("[one/every] ", ""), ("There is no default", word)];
        answers.extend(further_answers);
        let terminal = host.type_in("dblock crontab --install");
        assert_eq!(answer(terminal, &answers), 0);

        let installed = host.read("installed");
        assert_eq!(installed.matches(result).count(), 3, "{installed}");
    }
}

#[test]
fn an_answer_puts_no_secret_into_a_key() {
    let host = Host::new(&format!("@daily logrotate x\n@daily /opt/a\n{WITH_SECRET}"));

    let screen = host
        .shell("yes '' | head -n 20 | script -qec 'dblock crontab --install' /dev/null")
        .run()
        .code(65);

    // A skip, a preferred host and an alert entry now stand above the line.
    let installed = host.read("installed");
    assert_eq!(installed.lines().nth(5), Some(WITH_SECRET.trim_end()));
    let screen = screen.text();
    assert!(screen.contains("line 6: a generated key"), "{screen}");
    assert!(!screen.contains("hunter"), "{screen}");
}

#[test]
fn the_filter_prints_a_key_with_a_secret_but_neither_suggests_nor_declares_it() {
    let store = TestStore::embedded();
    let also_undecided = WITH_SECRET.replace('|', "$(hostname) |");
    for line in [WITH_SECRET, &also_undecided] {
        for command in ["dblock crontab", "dblock crontab --declare"] {
            let output = store.shell(command).stdin(line).run().code(65);
            let key = "--key cron-php-secret_key_base-hunter-";
            assert!(output.text().contains(key), "{}", output.text());

            let messages = output.stderr_text();
            assert!(messages.contains("'# dblock: --key NAME'"), "{messages}");
            assert!(!messages.contains("hunter"), "{messages}");

            crontab(&[], output.text()).code(0).stdout(output.text());
        }
    }

    let status = store.shell("dblock status --json").run();
    assert!(!status.text().contains("hunter"), "{}", status.text());
}
