//! Tests of the stored formats: rows as they are stored, each by the first version that had it. The literals must never
//! change: hosts of different versions read each other's rows.
//!
//! A missing field reads as empty, so a renamed one would fail no other test. Each sample is
//! therefore checked both ways: the literal reads as the value, and the value writes the literal.
//! What only the whole program decides is in `tests/integration/stored_format.rs`.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::lock::rules::Rows;
use crate::lock::{Claimant, Grant, Key, Now, Owner, Phase, Row, Terms, Token};
use crate::records::coverage::{Coverage, LongRun, Maintenance, Overrun, ReplacedLine};
use crate::records::format::after::After;
use crate::records::format::codec::{self, JobRecord};
use crate::records::format::journal::Journal;
use crate::records::format::repeats::Repeats;
use crate::records::last_result::LastResult;
use crate::records::moves::Moves;
use crate::records::origins::{
    DoubleStart, Origins, RunOrigin, WatchList, WatchedMachine, WatchedStart,
};
use crate::records::roster::{Roster, RosterEntry, RunLimits, SeenLine};
use crate::records::variants::{Suspicion, Variant, Variants};
use crate::records::{
    BegunRun, CommandDifference, Declaration, DueRecord, Missed, Restart, RunRecord, WrongClock,
};
use crate::records::{Condition, Ledger, LedgerEntry, MarkCheck, MarkKind, SentAs};
use crate::records::{
    Job, JobIdentity, Origin, OverdueEdit, Resolution, Stamp, StartId, change_job,
};
use crate::records::{LateRuns, RealSuccess};
use crate::schedule::{Every, ScheduledStart};
use crate::system::moment::StoreTime;
use crate::system::moment::{Clock, HostTime, Moment};

const NOW: Now = Now { clock: 0, day: 0 };

/// The checksums of the fields `0 2 * * *` and `*/10 * * * *`.
const NIGHTLY: u32 = 1505276350;
const EVERY_TEN_MINUTES: u32 = 4026929240;

/// The text columns of a row: `host`, `user_name`, `command` and `note`.
type Columns<'a> = [&'a str; 4];

fn key() -> Key {
    Key::from_store("report".into())
}

fn claimant([host, user, command, note]: Columns<'_>) -> Claimant {
    Claimant {
        host: host.into(),
        pid: 0,
        user: user.into(),
        command: command.into(),
        note: Some(note.into()),
    }
}

fn row(slot: u16, columns: Columns<'_>) -> (u16, Row) {
    let grant = Grant {
        key: key(),
        slot,
        owner: Owner::generate(),
        token: Token(1),
    };
    (slot, Row::released(grant, claimant(columns), NOW))
}

/// Checks the whole row in a slot, apart from its random owner id.
#[track_caller]
fn assert_stored(rows: &Rows, (slot, mut expected): (u16, Row)) {
    let stored = rows.get(&slot).expect("a row in the slot");
    expected.grant.owner = stored.grant.owner.clone();
    assert_eq!(*stored, expected);
}

#[track_caller]
fn assert_journal(columns: Columns<'_>, journal: Journal) {
    // A journal counts only beside a schedule.
    let schedule = row(65534, [""; 4]);
    let stored = Rows::from([schedule.clone(), row(65533, columns)]);
    assert_eq!(Journal::read(&stored), journal);

    // The way through a `Job` loses nothing.
    let job = Job::from_rows(&stored, NOW).expect("a job");
    let mut written = Rows::from([schedule]);
    change_job(&mut written, &key(), NOW, |empty, _| *empty = job);
    assert_stored(&written, row(65533, columns));
}

fn job(id: u32, command: &str, host: &str) -> JobIdentity {
    JobIdentity {
        id,
        shown_id: None,
        command: command.into(),
        host: host.into(),
        schema: None,
    }
}

fn time<C: Clock>(unix_millis: i64) -> Moment<C> {
    Moment::from_unix_millis(unix_millis)
}

fn night(at: HostTime) -> Stamp {
    Stamp {
        at,
        until: at.plus_millis(43_200_000),
        line: NIGHTLY,
    }
}

#[test]
fn journal_of_a_job_that_was_only_declared() {
    let text = r#"{"revision":1,"grace":600000,"dues":[],"declared":{"crontab":3139619323,"since":1798797600000}}"#;
    let journal = Journal {
        revision: 1,
        grace: Some(600_000),
        declared: Some(Declaration {
            crontab: 3139619323,
            since: Some(time(1798797600000)),
            host: None,
            zones: None,
            edited: None,
            command: None,
        }),
        ..Journal::default()
    };
    assert_journal([text, "", "", ""], journal.clone());

    // After 0.2.3 it has the zones that it has allowed for.
    let with_zones = text.replace("}}", r#","zones":9}}"#);
    let declared = journal.declared.map(|it| Declaration {
        zones: Some(9),
        ..it
    });
    assert_journal(
        [&with_zones, "", "", ""],
        Journal {
            declared,
            ..journal.clone()
        },
    );

    // And the moment at which it has replaced the times.
    let with_edit = text.replace("}}", r#","edited":8}}"#);
    let declared = journal.declared.map(|it| Declaration {
        edited: Some(time(8)),
        ..it
    });
    assert_journal(
        [&with_edit, "", "", ""],
        Journal {
            declared,
            ..journal.clone()
        },
    );

    // Since 0.2.2 a declaration may name its host.
    let text = text.replace("}}", r#","host":7}}"#);
    let declared = journal.declared.map(|it| Declaration {
        host: Some(7),
        ..it
    });
    assert_journal(
        [&text, "", "", ""],
        Journal {
            declared,
            ..journal
        },
    );
}

#[test]
fn journal_of_a_job_with_all_kinds_of_trouble() {
    let columns = [
        r#"{"revision":22,"grace":600000,"offset":7200,"last_due":1799193600000,"dues":[{"at":1798934400000,"until":1798977600000,"line":1505276350,"host":"web-1","delay":1000,"starts":1,"done":true},{"at":1799193600000,"until":1799236800000,"line":1505276350,"host""#,
        r#":"web-2","delay":2000,"starts":2,"deaths":1,"done":true,"dropped":[1799204400000]},{"at":1799280000000,"until":1799323200000,"line":1505276350,"host":"web-1","delay":0,"manual":true,"starts":3}],"run":{"due":1799280000000,"started":1799280300000,"token":1"#,
        r#"798711201048583,"id":3579982721,"command":"report --daily","host":"web-2","manual":true,"ended":true},"conflict":{"ids":[3579982721,2767779414],"first":1799193600000,"last":1799193600000,"jobs":[{"id":3579982721,"command":"report --daily","host":"web-1"},"#,
        r#"{"id":2767779414,"command":"export --all","host":"web-1"}]},"missed":{"count":2,"first":1799020800000,"last":1799107200000,"total":3,"told":true},"gaps":[[1798848000000,1798848000000]],"declared":{"crontab":3139619323,"since":1798711200000}}"#,
    ];
    let record = |at, host: &str, delay, starts| DueRecord {
        stamp: night(at),
        host: host.into(),
        delay,
        queue_places_taken: starts,
        ..DueRecord::default()
    };
    let journal = Journal {
        revision: 22,
        grace: Some(600_000),
        offset: Some(7200),
        last_due: Some(time(1799193600000)),
        dues: vec![
            DueRecord {
                is_done: true,
                ..record(time(1798934400000), "web-1", 1000, 1)
            },
            DueRecord {
                earlier_interruptions: 1,
                is_done: true,
                dropped_starts: vec![time(1799204400000)],
                ..record(time(1799193600000), "web-2", 2000, 2)
            },
            DueRecord {
                is_first_start_intended: true,
                ..record(time(1799280000000), "web-1", 0, 3)
            },
        ],
        run: Some(RunRecord {
            due: time(1799280000000),
            started: time(1799280300000),
            token: 1798711201048583,
            job: job(3579982721, "report --daily", "web-2"),
            manual: true,
            ended: true,
        }),
        command_difference: Some(CommandDifference {
            ids: vec![3579982721, 2767779414],
            first: time(1799193600000),
            last: time(1799193600000),
            jobs: Some([
                job(3579982721, "report --daily", "web-1"),
                job(2767779414, "export --all", "web-1"),
            ]),
        }),
        clock: None,
        missed: Some(Missed {
            count: 2,
            first: time(1799020800000),
            last: time(1799107200000),
            total: 3,
            is_notified: true,
        }),
        gaps: vec![(time(1798848000000), time(1798848000000))],
        declared: Some(Declaration {
            crontab: 3139619323,
            since: Some(time(1798711200000)),
            host: None,
            zones: None,
            edited: None,
            command: None,
        }),
    };
    assert_journal(columns, journal);
}

#[test]
fn journal_with_a_schema_and_a_wrong_clock() {
    let columns = [
        r#"{"revision":6,"last_due":1798317000000,"dues":[{"at":1798327800000,"until":1798328100000,"line":4026929240,"host":"web-3","delay":504713,"skew":10799968,"starts":1,"done":true},{"at":1798317000000,"until":1798317300000,"line":4026929240,"host":"web-1","de"#,
        r#"lay":505047,"starts":1,"done":true}],"run":{"due":1798317000000,"started":1798317505047,"token":1798317505070508,"id":2127620427,"command":"report --daily","host":"web-1","schema":"shop","ended":true},"clock":{"host":"web-3","skew":10799968,"at":179831750"#,
        r#"4745,"refuted":true,"token":1798317504929583}}"#,
        "",
    ];
    let success = |at: HostTime, host: &str, delay, skew| DueRecord {
        stamp: Stamp {
            at,
            until: at.plus_millis(300_000),
            line: EVERY_TEN_MINUTES,
        },
        host: host.into(),
        delay,
        skew,
        queue_places_taken: 1,
        is_done: true,
        ..DueRecord::default()
    };
    let journal = Journal {
        revision: 6,
        last_due: Some(time(1798317000000)),
        dues: vec![
            success(time(1798327800000), "web-3", 504_713, 10_799_968),
            success(time(1798317000000), "web-1", 505_047, 0),
        ],
        run: Some(RunRecord {
            due: time(1798317000000),
            started: time(1798317505047),
            token: 1798317505070508,
            job: JobIdentity {
                schema: Some("shop".into()),
                ..job(2127620427, "report --daily", "web-1")
            },
            manual: false,
            ended: true,
        }),
        clock: Some(WrongClock {
            host: "web-3".into(),
            skew: 10_799_968,
            at: time(1798317504745),
            refuted: true,
            token: 1798317504929583,
        }),
        ..Journal::default()
    };
    assert_journal(columns, journal);
}

/// Another id would make the same job on two hosts look like two jobs.
#[test]
fn ids_of_jobs() {
    let new = |host: &str, command: &str, schema| {
        JobIdentity::new(&claimant([host, "", command, ""]), command, schema)
    };
    for (host, command, expected) in [
        (
            "web-1",
            "report --daily",
            job(3579982721, "report --daily", "web-1"),
        ),
        (
            "web-1",
            "/srv/shop/bin/sync --shard 2",
            job(363943644, "/srv/shop/bin/sync --shard 2", "web-1"),
        ),
        (
            "web-1.example.com",
            "/srv/shop/bin/sync --as web-1.example.com --log web-1.log --to web-10",
            job(
                1474333430,
                "/srv/shop/bin/sync --as web-1.example.com --log web-1.lo…",
                "web-1",
            ),
        ),
        (
            "web-1",
            "/srv/shop/bin/export --since 2027-01-05T02:00:00 --limit 5000 --top 100",
            job(
                1275124656,
                "/srv/shop/bin/export --since 2027-01-05T02:00:00 --limit…",
                "web-1",
            ),
        ),
        (
            "a-host-with-a-rather-long-name",
            "sh -c 'cd /srv/shop && bin/recalculate --all-customers --größe 3'",
            job(
                1056297496,
                "sh -c 'cd /srv/shop && bin/recalculate --all-customers -…",
                "a-host-with-a-rather-lon…",
            ),
        ),
    ] {
        assert_eq!(new(host, command, None), expected);
    }
    assert_eq!(new("web-1", "report --daily", Some("shop")).id, 2127620427);
    assert_eq!(
        new("web-1", "report --daily", Some("public")).id,
        3579982721
    );
}

#[test]
fn stamps_of_due_times() {
    let stamp = |every, started| ScheduledStart::starting_at(every, started).stamp();
    let calendar = |text: &str| Every::Calendar(text.parse().expect("a calendar"));
    let nightly = calendar("CRON_TZ=Europe/Berlin 0 2 * * *");
    assert_eq!(
        stamp(nightly, time(1799283600000)),
        night(time(1799283600000))
    );
    let frequent = calendar("CRON_TZ=UTC */10 * * * *");
    assert_eq!(stamp(frequent, time(1798317505047)).line, EVERY_TEN_MINUTES);
    let hourly = Every::Interval(Duration::from_secs(3600));
    let expected = Stamp {
        at: time(1799294400000),
        until: time(1799296200000),
        line: 0,
    };
    assert_eq!(stamp(hourly, time(1799294400000)), expected);
}

#[test]
fn notes_of_a_schedule() {
    let before_any_run = r#"{"token":0,"due":null,"done":false,"failures":0,"attended":false,"took":null,"failed_at":null}"#;
    let after_a_success = r#"{"token":1798797601048583,"due":{"at":1799283600000,"until":1799326800000,"line":1505276350},"done":true,"failures":0,"attended":false,"took":4,"failed_at":null}"#;
    let success = LastResult {
        token: 1798797601048583,
        due: Some(night(time(1799283600000))),
        done: true,
        took: Some(4),
        ..LastResult::default()
    };
    let after_failures = r#"{"token":1798711201048583,"due":{"at":1799280000000,"until":1799323200000,"line":1505276350},"done":false,"failures":1,"attended":true,"took":5,"failed_at":1799280300000,"on":"web-2","exit":3}"#;
    let failure = LastResult {
        token: 1798711201048583,
        due: Some(night(time(1799280000000))),
        done: false,
        failures: 1,
        attended: true,
        took: Some(5),
        failed_at: Some(time(1799280300000)),
        on: Some("web-2".into()),
        exit: Some(3),
        began: None,
    };
    for (text, note) in [
        (before_any_run, LastResult::default()),
        (after_a_success, success),
        (after_failures, failure),
    ] {
        let stored = Rows::from([row(65534, ["", "", "", text])]);
        let read = Job::from_rows(&stored, NOW).expect("a schedule");
        assert_eq!(read.runs.result, note);

        let mut written = Rows::new();
        change_job(&mut written, &key(), NOW, |job, _| {
            job.is_known = true;
            job.runs.result = note;
        });
        assert_stored(&written, row(65534, ["", "", "", text]));
    }
}

#[test]
fn page_of_a_ledger() {
    let text = r#"{"revision":1,"keys":{"report":{"trouble":"MISMATCH","at":1799208000000,"missed":[1799107200000,2]}}}"#;
    let mut told = LedgerEntry::default();
    told.open_incident_as("MISMATCH", time(1799208000000));
    told.set_sent_misses(Some((time(1799107200000), 2)));
    let entries = BTreeMap::from([(key(), told)]);
    let page = row(1000, [text, "", "", ""]);

    let read = Ledger::read(&[Rows::from([page.clone()])]);
    assert_eq!(read.entries(), entries);

    let (mut ledger, mut written) = (Ledger::default(), Rows::new());
    let changed = Vec::from_iter(ledger.update(&entries));
    ledger.write(&key(), &changed, &mut written, NOW);
    assert_stored(&written, page);
}

#[test]
fn page_of_a_ledger_with_incident_details() {
    let text = r#"{"revision":1,"keys":{"report":{"trouble":"STUCK","at":1,"story":{"told":["FAILING","LATE"],"heard":"LATE","unconfirmed":"LATE","returned":true,"planned":true,"scheduled":true,"calm":2,"needed":3}}}}"#;
    let page = row(1000, [text, "", "", ""]);
    let told = Ledger::read(&[Rows::from([page.clone()])]).entries()[&key()].clone();
    assert_eq!(told.open_incident(), Some("STUCK"));
    assert_eq!(told.last_sent(), Some(("LATE", SentAs::Downgraded)));
    assert_eq!(told.unconfirmed_kind(), Some("LATE"));
    assert!(told.has_sent("FAILING") && told.has_repeated_a_kind() && told.had_schedule());
    assert_eq!(told.stable_since(), Some(time(2)));
    assert_eq!(told.required_stable_time(), Duration::from_millis(3));

    let (mut ledger, mut written) = (Ledger::default(), Rows::new());
    ledger.update([(&key(), &told)]);
    assert_eq!(Ledger::read(&[Rows::from([page.clone()])]), ledger);
    ledger.write(&key(), &[1000], &mut written, NOW);
    assert_stored(&written, page);
}

/// Checks that a run with the condition `sets` stores a row, and that the row turns away a run with
/// the condition `asks`.
#[track_caller]
fn assert_mark(stored: (u16, Row), sets: Condition, asks: Condition, mark: MarkKind) {
    let check = |condition, setter| MarkCheck {
        key: key(),
        condition,
        setter,
    };
    let found = check(asks, None).apply(&mut Rows::from([stored.clone()]), NOW);
    assert_eq!(found.map(|found| found.kind), Some(mark));

    let mut written = Rows::new();
    let setter = claimant(["web-1", "root", "report --daily", "build 7"]);
    check(sets, Some(setter)).apply(&mut written, NOW);
    assert_stored(&written, stored);
}

#[test]
fn mark_of_once() {
    let (slot, mut done) = row(65532, ["web-1", "root", "report --daily", "build 7"]);
    done.phase = Phase::Done;
    done.done_until = 9223372036854775807;
    assert_mark(
        (slot, done),
        Condition::Once,
        Condition::Once,
        MarkKind::Done,
    );
}

#[test]
fn mark_of_order() {
    let stored = row(65531, ["web-1", "root", "42", "build 7"]);
    let (sets, asks) = (Condition::Order(42), Condition::Order(41));
    assert_mark(stored, sets, asks, MarkKind::Started(42));
}

#[test]
fn slots_of_shared_holders() {
    let shared = Terms {
        slots: 1001,
        ..Terms::default()
    };
    assert!(shared.is_shared());
    assert_eq!(shared.slot_range(), 60000..61000);
    assert_eq!(crate::lock::INTENT_SLOT, 61000);
}

/// Checks a record that needs a schedule beside it.
#[track_caller]
fn assert_record<T: JobRecord + std::fmt::Debug>(slot: u16, json: &str, record: &T) {
    let mut rows = Rows::from([row(65534, [""; 4])]);
    let mut written = rows.clone();
    rows.extend([row(slot, [json, "", "", ""])]);
    assert_eq!(T::read(&rows), *record);

    let job = Job::from_rows(&rows, NOW).expect("a job");
    change_job(&mut written, &key(), NOW, |empty, _| *empty = job);
    let Claimant {
        host,
        user,
        command,
        ..
    } = &written[&slot].claimant;
    assert_eq!(format!("{host}{user}{command}"), json);
}

#[test]
fn the_origins_have_digests_of_whole_commands_and_machines() {
    let time = HostTime::from_unix_millis;
    let origin = Origin::new("db1", "boot", "/bin/dump -h db1", Some("shop"));
    let origins = Origins {
        runner: Some(RunOrigin {
            origin,
            job: 1,
            line: 2,
        }),
        other_line: Some((1, 2)),
        absent_preferred_host: None,
        watch: WatchList {
            due: time(1),
            machines: vec![WatchedMachine {
                machine: 2,
                start: Some(WatchedStart {
                    command: 3,
                    timeless: 4,
                    at: time(5),
                }),
                differs: true,
            }],
            other: None,
        },
        double_start: Some(DoubleStart {
            due: time(1),
            commands: [2, 3],
            repeated: true,
        }),
        out_of_tries: Some(time(1)),
    };
    let json = concat!(
        r#"{"runner":{"machine":2233829684,"command":2585491486,"anonymous":1989115800,"#,
        r#""timeless":2585491486,"program":1868294312,"job":1,"line":2},"other_line":[1,2],"#,
        r#""watch":{"due":1,"machines":[{"m":2,"s":[3,4,5],"d":true}],"other":null},"#,
        r#""clash":{"due":1,"commands":[2,3],"repeated":true},"out_of_tries":1}"#,
    );
    assert_record(59999, json, &origins);
}

#[test]
fn the_coverage_has_replaced_lines_and_long_runs() {
    let coverage = Coverage {
        lines: vec![ReplacedLine {
            every: "0 2 * * 1-6".into(),
            grace: Some(1),
            offset: Some(2),
            alternates: true,
            since: Moment::from_unix_millis(3),
            next: Moment::from_unix_millis(4),
            missed: Some(Missed::single(Moment::from_unix_millis(5))),
        }],
        fingerprint: 6,
        overrun: Some(Overrun {
            count: 7,
            ended: Moment::from_unix_millis(8),
            open: Some(Moment::from_unix_millis(9)),
            skipped: None,
        }),
        ..Coverage::default()
    };
    let json = concat!(
        r#"{"lines":[{"every":"0 2 * * 1-6","grace":1,"offset":2,"alternates":true,"since":3,"next":4,"#,
        r#""missed":{"count":1,"first":5,"last":5,"total":0}}],"token":6,"#,
        r#""overrun":{"count":7,"ended":8,"open":9}}"#,
    );
    assert_record(59998, json, &coverage);
}

#[test]
fn the_variants_have_their_due_times_and_who_has_been_notified() {
    let time = HostTime::from_unix_millis;
    let variants = Variants {
        by_id: vec![Variant {
            command: 1,
            first: time(2),
            last: time(3),
        }],
        by_text: vec![Variant {
            command: 4,
            first: time(5),
            last: time(6),
        }],
        suspicion: Some(Suspicion {
            count: 2,
            first: time(3),
            last: time(4),
            printed: Some(time(5)),
            notified: vec![6],
            ..Suspicion::default()
        }),
    };
    let json = concat!(
        r#"{"by_id":[[1,2,3]],"by_text":[[4,5,6]],"suspicion":{"jobs":["#,
        r#"{"id":0,"command":"","host":""},{"id":0,"command":"","host":""}],"#,
        r#""count":2,"first":3,"last":4,"printed":5,"told_to":[6]}}"#,
    );
    assert_record(59997, json, &variants);
}

#[test]
fn the_coverage_has_the_longest_run_and_the_last_maintenance() {
    let coverage = Coverage {
        long_run: Some(LongRun {
            took: 1,
            ended: time(2),
        }),
        maintenance: Some(Maintenance {
            from: time(3),
            until: time(4),
            reporter: Some(StartId::new(5, false)),
        }),
        ..Coverage::default()
    };
    let json =
        r#"{"long_run":{"took":1,"ended":2},"maintenance":{"from":3,"until":4,"reporter":5}}"#;
    assert_record(59998, json, &coverage);
}

#[test]
fn repeats_of_a_job_whose_runs_may_overlap() {
    let text = r#"{"begun":[{"at":1799110800000,"until":1799154000000,"line":1505276350,"start":-8,"host":"web-1"}]}"#;
    let repeats = Repeats {
        begun: vec![BegunRun {
            stamp: night(time(1_799_110_800_000)),
            start: StartId::new(7, true),
            host: "web-1".into(),
        }],
        ..Repeats::default()
    };
    let (schedule, record) = (row(65534, [""; 4]), row(59996, [text, "", "", ""]));
    let read = Repeats::read(&Rows::from([schedule.clone(), record.clone()]));
    assert!(read.begun[0].start.may_overlap());
    assert_eq!(read, repeats);

    let mut written = Rows::from([schedule]);
    repeats.write(&mut written, NOW);
    assert_stored(&written, record);
}

#[test]
fn repeats_of_a_job_that_was_started_again() {
    let text = r#"{"begun":[{"at":1799110800000,"until":1799154000000,"line":1505276350,"start":7,"host":"web-1"}],"unstarted":5,"stopped":6,"limited":true,"obeyed":false,"restarts":[{"due":1799110800000,"from":"web-1","to":"web-2","limited":true,"told":[42]}]}"#;
    let due = time(1_799_110_800_000);
    let repeats = Repeats {
        begun: vec![BegunRun {
            stamp: night(due),
            start: StartId::new(7, false),
            host: "web-1".into(),
        }],
        unstarted: 5,
        stopped: 6,
        is_limited: true,
        is_cron_tz_obeyed: Some(false),
        restarts: vec![Restart {
            due,
            from: Some("web-1".into()),
            to: Some("web-2".into()),
            is_limited: true,
            notified: vec![42],
        }],
        ..Repeats::default()
    };
    let (schedule, record) = (row(65534, [""; 4]), row(59996, [text, "", "", ""]));
    assert_eq!(
        Repeats::read(&Rows::from([schedule.clone(), record.clone()])),
        repeats
    );
    let mut written = Rows::from([schedule]);
    repeats.write(&mut written, NOW);
    assert_stored(&written, record);
}

#[test]
fn repeats_with_a_fast_clock_a_preferred_host_and_an_edit() {
    let repeats = Repeats {
        ahead: Some((time(1), time(2))),
        preferred: Some("web-1".into()),
        edit: Some(OverdueEdit {
            at: time(4),
            missed: Missed::single(time(3)),
        }),
        ..Repeats::default()
    };
    let json = concat!(
        r#"{"ahead":[1,2],"preferred":"web-1","#,
        r#""edit":{"at":4,"missed":{"count":1,"first":3,"last":3,"total":0}}}"#
    );
    assert_record(59996, json, &repeats);
}

#[test]
fn repeats_with_a_catch_up_and_no_order_of_hosts() {
    let repeats = Repeats {
        preferred: Some(String::new()),
        catch_up: Some(time(7)),
        ..Repeats::default()
    };
    let json = r#"{"preferred":"","catch_up":7}"#;
    assert_record(59996, json, &repeats);
}

#[test]
fn repeats_with_the_skipped_start_that_only_0_4_0_reads() {
    let repeats: Repeats = codec::decode(r#"{"wait":5,"skipped":7}"#);
    assert_eq!(repeats.wait, Some(5));
}

#[test]
fn moves_of_a_job() {
    let moves = Moves {
        declared: vec![NIGHTLY],
        replaced: vec![(EVERY_TEN_MINUTES, time(7))],
        updated: Some(time(9)),
    };
    let json = r#"{"declared":[1505276350],"replaced":[[4026929240,7]],"updated":9}"#;
    assert_record(59992, json, &moves);
}

#[test]
fn keys_of_the_jobs_that_a_job_follows() {
    let keys = ["dump", "files"].map(|key| Key::from_store(key.into()));
    let json = r#"{"keys":["dump","files"]}"#;
    assert_record(59990, json, &After::new(&keys, None));

    let failed_at = StoreTime::from_unix_millis(1_799_280_300_000);
    let json = r#"{"keys":[],"failed_at":1799280300000}"#;
    assert_record(59990, json, &After::new(&[], Some(failed_at)));
}

#[test]
fn late_runs_of_a_job_whose_runs_may_overlap() {
    let late_runs = LateRuns {
        due: Some(time(1)),
        is_unfinished: true,
        success: Some(RealSuccess {
            host: "web-1".into(),
            ended: time(2),
            took: Some(3),
        }),
        succeeded: vec![time(4)],
        awaited: Some(time(5)),
    };
    let json = r#"{"due":1,"unfinished":true,"success":{"host":"web-1","ended":2,"took":3},"succeeded":[4],"awaited":5}"#;
    assert_record(59991, json, &late_runs);
}

#[test]
fn a_skipped_due_time_is_in_the_coverage_and_then_in_the_ledger() {
    let coverage = Coverage {
        overrun: Some(Overrun {
            count: 1,
            ended: time(3),
            open: None,
            skipped: Some(time(2)),
        }),
        ..Coverage::default()
    };
    let json = r#"{"overrun":{"count":1,"ended":3,"open":null,"skipped":2}}"#;
    assert_record(59998, json, &coverage);
    let mut entry = LedgerEntry::default();
    entry.set_last_unserved_due(Some(time(2)));
    let json = serde_json::to_string(&entry.without_stale_time()).expect("JSON");
    assert_eq!(json, r#"{"at":0,"unserved":2}"#);
}

#[test]
fn repeats_of_a_job_with_at_most_once() {
    let repeats = Repeats {
        is_at_most_once: true,
        ..Repeats::default()
    };
    let json = r#"{"at_most_once":true}"#;
    assert_record(59996, json, &repeats);
}

#[test]
fn repeats_of_a_line_with_a_wait() {
    let repeats = Repeats {
        wait: Some(8000),
        ..Repeats::default()
    };
    let record = row(59996, [r#"{"wait":8000}"#, "", "", ""]);
    let mut written = Rows::from([row(65534, [""; 4])]);
    assert_eq!(Repeats::read(&Rows::from([record.clone()])), repeats);
    repeats.write(&mut written, NOW);
    assert_stored(&written, record);
}

#[test]
fn repeats_of_a_job_that_was_ended_from_the_keyboard() {
    let repeats = Repeats {
        cancelled: 7,
        ..Repeats::default()
    };
    let record = row(59996, [r#"{"cancelled":7}"#, "", "", ""]);
    let mut written = Rows::from([row(65534, [""; 4])]);
    assert_eq!(Repeats::read(&Rows::from([record.clone()])), repeats);
    repeats.write(&mut written, NOW);
    assert_stored(&written, record);
}

#[test]
fn resolution_counts_until_the_next_success() {
    let text = r#"{"by":"ann@web-1","reason":"by hand","at":1799230000000,"since":1799197200000,"interval":86400000,"success":["web-2",1799110860000],"last_due":1799110800000}"#;
    let resolution = Resolution {
        by: "ann@web-1".into(),
        reason: "by hand".into(),
        at: time(1_799_230_000_000),
        since: Some(time(1_799_197_200_000)),
        interval: Some(86_400_000),
        success: Some(("web-2".into(), time(1_799_110_860_000))),
        last_due: Some(time(1_799_110_800_000)),
    };
    let record = row(59995, [text, "", "", ""]);
    let read = |last_host| {
        let rows = Rows::from([row(65534, [last_host, "", "", ""]), record.clone()]);
        Job::from_rows(&rows, NOW).expect("a job").done.resolution
    };
    assert_eq!(read("(resolved)").as_ref(), Some(&resolution));
    assert_eq!(read("web-2"), None);
    let mut written = Rows::from([row(65534, [""; 4])]);
    resolution.write(&mut written, NOW);
    assert_stored(&written, record);
}

#[test]
fn roster_has_ages_in_minutes_and_a_shared_list_of_schedules() {
    let text = r#"{"revision":0,"at":29985240,"every":["0 2 * * *","1h"],"hosts":[["web-1","deploy",513,[0,3,0],1,0,2880,[[0,2880,1440],[1,60,0]]],["web-2","root",7,[0,3,1],0,1,1440,[[0,1440,1440]]]],"told":[[4026929240,-5]]}"#;
    let ago = |minutes: i64| time((29_985_240 - minutes) * 60_000);
    let line = |every: &str, first, last| SeenLine {
        every: every.into(),
        first: ago(first),
        last: ago(last),
    };
    let entries = vec![
        RosterEntry {
            host: "web-1".into(),
            user: "deploy".into(),
            machine: 513,
            version: [0, 3, 0],
            limits: RunLimits {
                tries: 1,
                at_most_once: false,
            },
            can_rerun: false,
            first_seen: ago(2880),
            lines: vec![line("0 2 * * *", 2880, 1440), line("1h", 60, 0)],
        },
        RosterEntry {
            host: "web-2".into(),
            user: "root".into(),
            machine: 7,
            version: [0, 3, 1],
            limits: RunLimits {
                tries: 0,
                at_most_once: true,
            },
            can_rerun: false,
            first_seen: ago(1440),
            lines: vec![line("0 2 * * *", 1440, 1440)],
        },
    ];
    let mut roster = Roster {
        entries,
        notices: Vec::new(),
    };
    assert!(roster.add_notice(4_026_929_240, ago(-5), ago(0)));

    let record = row(59993, [text, "", "", ""]);
    let mut written = Rows::from([row(65534, [""; 4])]);
    let stored = Rows::from([row(65534, [""; 4]), record.clone()]);
    assert_eq!(Roster::read(&stored, 0), roster);
    roster.write(&mut written, 0, NOW);
    assert_stored(&written, record);

    roster.entries[1].can_rerun = true;
    let marked = text.replace(r#","told""#, r#","rerun":2,"told""#);
    roster.write(&mut written, 0, NOW);
    assert_stored(&written, row(59993, [&marked, "", "", ""]));
    assert_eq!(Roster::read(&written, 0), roster);
}
