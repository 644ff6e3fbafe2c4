//! What `--check` mentions without failing.

use super::*;

#[test]
fn review_mentions_each_kind_of_doubt() {
    let table = r#"
        0 2 * * * report                                  => has no lock
        #Ansible: r\n0 2 * * * report                     => in your Ansible configuration
        # dblock skip\n0 2 * * * RUN x                    => does not start with '# dblock:'
        0 2 * * * RUN x # dblock: skip                    => on a line above
        0 2 * * * RUN x\n# dblock: skip                   => above its job
        0 2 * * * RUN x\r                                 => Windows line end
        PATH=/bare\n0 2 * * * cd /srv && /opt/RUN x       => no store
        # dblock: skpi\n0 2 * * * report                  => contains 'skpi'
        # dblock: skip\n0 2 * * * OLD x                   => it still runs under the lock
        0 2 * * * OLD logrotate /etc/logrotate.conf       => this host's logs
        0 2 * * * OLD /bin/sh -c 'a | grep -v b'          => always harmless for this job, put '# dblock: --success-exit 1'
        0 2 * * * OLD /bin/sh -c '/opt/is-primary && curl u' => checks a condition
        0 2 * * * OLD /bin/sh -c '/opt/a; [ $? = 0 ] && /opt/b' => checks a condition
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; [ $s = 0 ] || mail ops; exit $s' =>
        0 2 * * * OLD /bin/sh -c 'if /opt/a; then logger ok; else mail ops; exit 1; fi' =>
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; [ $s = 0 ] && curl u; exit $s' =>
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; rc=$s; [ ${rc} = 0 ] && curl u; rm -f a || s=$?; exit $s' =>
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; [ $s = 0 ] || exit 0; curl -f u; exit $s' => checks a condition
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; [ $s = 0 ] && curl -f u || s=0; exit $s' => checks a condition
        0 2 * * * OLD /bin/sh -c '/opt/a; s=$?; [ -f master ] && curl -f u; exit $s' => checks a condition
        0 2 * * * OLD /bin/sh -c 'if /opt/a; then curl -f u || exit 1; fi' => checks a condition
        0 2 * * * OLD /bin/sh -c 'cd /srv || exit 1; if ./a; then curl -f u; fi' => checks a condition
        0 2 * * * OLD /bin/sh -c 'if /opt/a; then curl -f u; else exit 0; fi' => checks a condition
        0 2 * * * OLD /bin/sh -c '[ -f master ] && sendmail -q' => checks a condition
        0 2 * * * OLD /bin/sh -c 'if /opt/is-primary; then sendmail -q; fi' => checks a condition
        0 2 * * * OLD php artisan schedule:run            => add --shared --timeout 1h
        0 2 * * * OLD /opt/careful.sh                     => uses pgrep
        PGPASSWORD=x\n0 2 * * * OLD pg_dump               => add --pass-credentials
        SHELL=/bin/dash\n0 2 * * * OLD /opt/bare          => unless a shell starts it
        0 2 * * * dblock run --every '0 2 * * *' --key echo-pw-5a19 -- /bin/sh -c 'echo pw | sudo -S x' => reveals the password
        # dblock: --at-most-once\n0 2 * * * OLD x         => sets --at-most-once, but
        # dblock: --key other\n0 2 * * * OLD x            => again with --install
        # dblock: --ttl 1m\n0 2 * * * dblock run -k k x   => edit the line
        # dblock: --ttl 1m\n0 2 * * * sh -c 'dblock run -k k x' => edit the line
        # dblock: --ttl 1m\n#Ansible: r\n0 2 * * * RUN x  => in your Ansible configuration
        # dblock: --ttl 1m\n#0 1 * * * old\n0 2 * * * RUN x =>
        # dblock: -k 'k'\n0 2 * * * RUN x                 =>
        SHELL=/bin/zsh\n0 2 * * * RUN x                   => install that shell, or write SHELL=/bin/sh
        SHELL=dash\n0 2 * * * RUN x                       => write SHELL=/bin/dash
        SHELL=/usr/bin/env dash\n0 2 * * * RUN x          => write SHELL=/bin/dash
        SHELL=$HOME/bin/dash\n0 2 * * * RUN x             => does not expand
        SHELL="/bin/dash"\n0 2 * * * RUN x                =>
        SHELL=/bin/zsh\nSHELL=/bin/sh\n0 2 * * * RUN x    =>
        # dblock: --key k-5a19\n0 2 * * * OLD logrotate x =>
        0 2 * * * RUN logrotate /etc/logrotate.conf       =>
        0 2 * * * logrotate /etc/logrotate.conf           =>
        # dblock: skip\n0 2 * * * report                  =>
        @reboot report\n*/5 * * * * dblock alert          =>"#;
    for (text, words) in cases(table) {
        let text = text.replace("OLD", "dblock run --every '0 2 * * *' --key k-5a19 --");
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_one_note(&review(&table, &FakeHost), words, &text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
    }
}

#[test]
fn a_conversion_applies_every_comment_that_the_review_mentions() {
    for options in [
        "--at-most-once",
        "-qk other --tries=2",
        "--on-failure 'echo 1%'",
        "--success-exit 3 --success-exit 24",
    ] {
        let text = format!(
            "# dblock: {options}\n\
             @daily dblock run --every @daily -k k --success-exit 1 --success-exit 2 -- x\n"
        );
        let notes_on = |text: &str| {
            let table = Table::read(text, None, &FakeHost).expect(text);
            review(&table, &FakeHost)
        };
        assert_one_note(&notes_on(&text), "has not been applied", &text);

        let installed = install::installed(&text, None);
        assert_eq!(notes_on(&installed), [], "{installed}");
        assert_eq!(install::installed(&installed, None), installed);
    }
}

#[test]
fn review_mentions_a_variable_that_busybox_keeps_to_itself() {
    for (options, words) in [("", "does not pass DBLOCK_URL"), ("--url redis://r ", "")] {
        let text = format!("DBLOCK_URL=redis://r\n@daily dblock run {options}-k k x\n");
        let table = Table::read(&text, Some(Format::Busybox), &FakeHost).expect(&text);
        assert_one_note(&review(&table, &FakeHost), words, &text);
    }
}

#[test]
fn review_mentions_a_line_of_dblock_that_lacks_its_user() {
    for (line, words) in [
        ("dblock alert", "a user name is required before"),
        ("/usr/bin/dblock alert", "a user name is required before"),
        ("root dblock alert", ""),
    ] {
        let text = format!("*/5 * * * * {line}\n");
        let table = Table::read(&text, Some(Format::System), &FakeHost).expect(&text);
        assert_one_note(&review(&table, &FakeHost), words, &text);
    }
}
