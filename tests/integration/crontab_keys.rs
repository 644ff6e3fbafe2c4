//! The keys that `dblock crontab` generates, as version 0.2.1 printed them. They must never change:
//! hosts that convert the same crontab with different versions would each run the job.

use crate::support::store::TestStore;

/// A key, and the command of a user's crontab that gets it.
pub(crate) const USER: &str = r"
report-7a30                   /srv/shop/bin/report
report-48b6                   /srv/shop/bin/report --daily
report-48b6                   /srv/shop/bin/report    --daily
report-f6f7                   /srv/shop/bin/report '--daily'
send_invoices-overdue-eu-d834  /srv/shop/bin/Send_Invoices.sh overdue eu now
import-7e5c                   /srv/shop/bin/import 2024 feed.csv
recalculate-the-recommendations-for-ever-157e  /srv/shop/bin/recalculate-the-recommendations-for-every-customer
gr-e-0a9b                     /srv/shop/bin/größe prüfen
sync-faee                     $HOME/bin/sync >>$HOME/sync.log 2>&1
artisan-queue-prune-82f1      cd /srv/shop && php artisan queue:prune
cron-739e                     /usr/bin/php8.2 /srv/shop/cron.php
rake-mail-digest-2445         RAILS_ENV=production bundle exec rake mail:digest
reindex-d77d                  nice -n 10 ionice -c 3 /srv/shop/bin/reindex
shop-jobs-cleanup-3be7        timeout 30m python3 -m shop.jobs.cleanup
manage-clearsessions-9405     poetry run python manage.py clearsessions
billing-79c2                  java -jar /srv/shop/billing.jar
feed-e261                     flock -n /run/lock/feed.lock node /srv/shop/feed.js
rails-bcdd                    bash -lc 'bin/rails runner Digest.send'
gzip-9fde                     . /srv/shop/env; /srv/shop/bin/export | gzip >/srv/shop/export.gz
curl-10bf                     curl -fsS https://shop.example/cron
export-d1fc                   /srv/shop/bin/export --day $(date +\%F)
report-dcf5                   [ $(date +\%u) = 1 ] && /srv/shop/bin/report
report-7a30                   sleep $((RANDOM \% 300)); /srv/shop/bin/report
notify-sales-4b70             /srv/shop/bin/notify sales%Good morning
notify-sales-c489             /srv/shop/bin/notify sales%Good night%and thanks
report-7a30                   /srv/shop/bin/report # for accounting
";

/// The same with a user before each command.
const SYSTEM: &str = "
report-60c7               www-data /srv/shop/bin/report
report-ce80               shop /srv/shop/bin/report
artisan-queue-prune-8bc6  root cd /srv/shop && php artisan queue:prune
";

/// To BusyBox, a `%` is part of the command.
const BUSYBOX: &str = "
export-43b5  /srv/shop/bin/export --day $(date +%F)
";

/// Converts a crontab, and returns its keys in the order of its lines.
#[track_caller]
fn keys(options: &[&str], crontab: &str) -> Vec<String> {
    let store = TestStore::embedded();
    let call = store.dblock().arg("crontab").args(options);
    let converted = call.args(["--url", &store.url()]).stdin(crontab).run();
    let converted = converted.code(0);
    let keys = converted.text().lines().filter_map(|line| {
        let (_, rest) = line.split_once(" --key ")?;
        rest.split(' ').next().map(str::to_owned)
    });
    keys.collect()
}

#[test]
fn each_command_keeps_its_key() {
    for (format, table) in [("user", USER), ("system", SYSTEM), ("busybox", BUSYBOX)] {
        for line in table.trim().lines() {
            let (key, command) = line.split_once(' ').expect("a key and a command");
            let crontab = format!("0 2 * * * {}\n", command.trim());
            assert_eq!(keys(&["--format", format], &crontab), [key], "{crontab}");
        }
    }
}

#[test]
fn a_prefix_changes_only_the_beginning() {
    for (prefix, key) in [
        ("staging", "staging-report-7a30"),
        ("shop/", "shop/report-7a30"),
    ] {
        let options = ["--format", "user", "--prefix", prefix];
        assert_eq!(keys(&options, "0 2 * * * /srv/shop/bin/report\n"), [key]);
    }
}

#[test]
fn other_variables_make_another_key_but_other_times_and_mail_do_not() {
    let crontab = "0 2 * * * /srv/shop/bin/report\n\
                   MAILTO=ops\n\
                   0 14 * * * /srv/shop/bin/report\n\
                   REGION=eu\n\
                   0 3 * * * /srv/shop/bin/report\n\
                   REGION=us\n\
                   0 4 * * * /srv/shop/bin/report\n";
    assert_eq!(
        keys(&["--format", "user"], crontab),
        ["report-7a30", "report-7a30", "report-e345", "report-bf6f"]
    );
}

#[test]
fn of_two_jobs_with_the_same_checksum_the_second_gets_another() {
    let first = "0 2 * * * /srv/shop/bin/sync --shop 528\n";
    let second = "0 2 * * * /srv/shop/bin/sync --shop 5006\n";
    let options = ["--format", "user"];
    assert_eq!(keys(&options, second), ["sync-aa24"]);
    let both = [first, second].concat();
    assert_eq!(keys(&options, &both), ["sync-aa24", "sync-12e8"]);
}
