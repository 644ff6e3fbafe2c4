//! A declaration that meets the keys of other hosts and crontabs.

use std::fs;

use super::install::{ALERT, Host, INSTALL, PREFER, answer};
use crate::support::dblock::{Dblock, Output};
use crate::support::skip::skipped;

const INVOICES: &str = "0 2 * * * /opt/invoices.sh >/dev/null";

/// Returns a host from which [`on_web_2`] works, if this machine allows that.
fn host(crontab: &str) -> Option<Host> {
    let tried = Dblock::program("unshare").args(["--uts", "true"]).run();
    if !tried.stderr_text().is_empty() {
        skipped("another host needs a UTS namespace");
        return None;
    }
    Some(Host::new(crontab))
}

/// Runs a command under another host name.
fn on_web_2(host: &Host, command: &str, input: &str) -> Output {
    let script = "unshare --uts sh -c \"hostname web-2 && $1\"";
    let call = host.shell(script).args(["sh", command]);
    call.stdin(input).run().code(0)
}

fn declare_here(host: &Host, crontab: &str) -> Output {
    host.shell("dblock crontab --declare")
        .stdin(crontab)
        .run()
        .code(0)
}

fn key_in(crontab: &str) -> &str {
    let (_, rest) = crontab.rsplit_once(" --key ").expect(crontab);
    rest.split(' ').next().expect("a key")
}

#[test]
fn twin_on_another_host_is_named_and_never_retired() {
    let own = format!("{INVOICES} 2>&1\n");
    let Some(host) = host(&own) else { return };
    let other = on_web_2(&host, "dblock crontab --declare", &format!("{INVOICES}\n"));
    let twin = key_in(other.text());

    let at_other_times = declare_here(&host, &own.replace("0 2", "0 3"));
    assert!(
        !at_other_times.stderr_text().contains("runs twice"),
        "{at_other_times:?}"
    );
    let declared = declare_here(&host, &own).says(&[&format!("'# dblock: --key {twin}'")]);
    assert!(
        !declared.stderr_text().contains(&format!("retire {twin}")),
        "{declared:?}"
    );

    let answers = [
        ("[ONE/every] ", ""),
        ("[same/another] ", ""),
        ("Type same or another: ", "same"),
        (PREFER, "no"),
        (ALERT, "no"),
        (INSTALL, ""),
    ];
    assert_eq!(
        answer(host.type_in("dblock crontab --install"), &answers),
        0
    );
    assert_eq!(key_in(&host.read("installed")), twin);
    assert_eq!(answer(host.type_in("dblock crontab --install"), &[]), 0);
}

#[test]
fn without_an_answer_twins_stay_apart_with_a_message() {
    let Some(host) = host(&format!("{INVOICES} 2>&1\n")) else {
        return;
    };
    on_web_2(&host, "dblock crontab --declare", &format!("{INVOICES}\n"));
    let installed = host.shell("dblock crontab --install --yes").run();
    installed
        .code(0)
        .says(&["runs twice", "on every host", "# dblock: --key invoices-"]);
    assert_eq!(host.declared_keys().len(), 2);
}

#[test]
fn the_advice_to_retire_a_key_says_whether_other_hosts_may_run_it() {
    let Some(host) = host("") else { return };
    let all = "@daily true alone\n@daily true declared\n@daily true started\n";
    let converted = declare_here(&host, all);
    let lines = Vec::from_iter(converted.text().lines());
    on_web_2(&host, "dblock crontab --declare", lines[1]);
    let start = lines[2].trim_start_matches("@daily ");
    on_web_2(&host, &start.replace(" -- ", " --grace 1d -- "), "");

    let without = declare_here(&host, "");
    for (line, is_shared) in lines.iter().zip([false, true, true]) {
        let mut printed = without.stderr_text().lines();
        let about = printed.find(|it| it.contains(key_in(line))).expect(line);
        assert_eq!(
            about.contains("other hosts may run it"),
            is_shared,
            "{about}"
        );
        assert!(
            about.contains(&format!("dblock retire {}", key_in(line))),
            "{about}"
        );
    }
}

#[test]
fn two_crontabs_that_differ_in_a_variable_get_a_key_each() {
    let host = Host::new("");
    fs::create_dir(host.store.file("cron.d")).expect("a directory");
    let user = host.shell("id -un").run().text().trim().to_owned();
    let install = |site: &str| {
        let (file, job) = (
            format!("cron.d/{site}"),
            format!("0 2 * * * {user} /opt/backup.sh"),
        );
        host.write(&file, &format!("SITE={site}\n{job}\n"), 0o644);
        host.shell(&format!("dblock crontab --install --yes {file}"))
            .run()
            .code(0);
        key_in(&host.read(&file)).to_owned()
    };
    let (shop, blog) = (install("shop"), install("blog"));
    assert_eq!(blog, format!("{shop}.blog"));
    // A second host gets the same keys, in whichever order it installs the files.
    assert_eq!((install("blog"), install("shop")), (blog, shop.clone()));

    host.write("cron.d/wiki", &host.read("cron.d/shop"), 0o644);
    let filter = host.shell("dblock crontab --declare cron.d/wiki").run();
    filter
        .code(0)
        .says(&["another crontab", &format!("--key {shop}.wiki")]);
}
