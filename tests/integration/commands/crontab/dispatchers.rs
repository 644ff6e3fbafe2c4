//! The question about the scheduler of a framework has no default answer.

use super::install::{ALERT, Host, INSTALL, OUTPUT, PREFER, answer};

const SCHEDULER: &str = "* * * * * ./artisan schedule:run\n";

#[test]
fn enter_decides_nothing_and_a_typed_answer_is_remembered() {
    let one = [(OUTPUT, ""), (PREFER, "no"), (ALERT, "no"), (INSTALL, "")];
    for (word, further_answers, result) in [
        ("one", &one[..], " --keep-output --shared --timeout 1h -- "),
        ("every", &[(INSTALL, "")], "# dblock: skip"),
    ] {
        let host = Host::new(SCHEDULER);
        let mut terminal = host.type_in("dblock crontab --install");
        terminal.expect("onOneServer");
        let mut answers = vec![("[one/every] ", ""), ("There is no default", word)];
        answers.extend(further_answers);

        assert_eq!(answer(terminal, &answers), 0);
        let installed = host.read("installed");
        assert!(installed.contains(result), "{installed}");

        host.write("installed", SCHEDULER, 0o600);
        host.install("--yes").code(0);
        let without_output = installed.replace(" --keep-output", "");
        assert_eq!(host.read("installed"), without_output);
    }
}

#[test]
fn yes_leaves_a_dispatcher_alone_until_it_has_the_comment_that_dblock_asks_for() {
    let host = Host::new(SCHEDULER);
    host.write("artisan", "#!/bin/sh\necho ran\n", 0o755);

    let refused = host.install("--yes --quiet").code(65);
    assert_eq!(host.read("installed"), SCHEDULER);

    let mut quoted = refused.stderr_text().split('\'');
    let comment = quoted.find(|text| text.starts_with("# dblock: --key"));
    let commented = format!("{}\n{SCHEDULER}", comment.expect("a comment"));
    host.write("installed", &commented, 0o600);
    host.install("--yes").code(0);
    host.shell("dblock crontab --check --strict installed")
        .run()
        .code(0);

    let installed = host.read("installed");
    let (_, command) = installed.split_once("\n* * * * * ").expect(&installed);
    assert!(command.contains(" --shared --timeout 1h "), "{command}");
    host.shell(command).run().code(0).stdout("ran\n");
}
