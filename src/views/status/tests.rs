use std::time::Duration;

use super::*;
use crate::health::Overview;
use crate::health::tests::{dated, overview_of};
use crate::lock::Key;
use crate::output::Screen;
use crate::output::text::format_time_with_zone;

const STUCK: &str = "daily, ok 3d, held 2d, waiter";
const WELL: &str = "daily, ok 5h, done";

fn screen(width: usize) -> Option<Screen> {
    Some(Screen {
        width,
        height: 24,
        color: false,
    })
}

/// Returns so many keys with each scenario, named `job-0` and up.
fn fleet(groups: &[(usize, &str)]) -> Overview {
    let scenarios = groups
        .iter()
        .flat_map(|&(count, scenario)| vec![scenario; count]);
    let names: Vec<_> = (0..scenarios.clone().count())
        .map(|n| format!("job-{n}"))
        .collect();
    overview_of(
        &names
            .iter()
            .map(String::as_str)
            .zip(scenarios)
            .collect::<Vec<_>>(),
    )
}

#[test]
fn trouble_comes_first_and_healthy_keys_are_folded() {
    let overview = fleet(&[(41, WELL), (1, "hand 7s"), (1, STUCK)]);
    let expected = "1 job needs attention: 1 STUCK.

job-42: STUCK. Held for 2d by deploy@web-2; it usually takes 50m
  do now    look for progress in the log, or run 'pstree -ap 27891' on web-2
  if hung   dblock force-release job-42
            stops ./job.sh on web-2; db-1 is next in line
  if slow   set a --timeout and a --grace that allow for runs this long

KEY     STATE  FOR  ALIVE   HOLDER
job-41  held   7s   manual  deploy@web-2

Not shown: 41 idle, all on time (use --all)
";
    assert_eq!(list_text(&overview, screen(80), false), expected);
    for whole in [
        list_text(&overview, screen(80), true),
        list_text(&overview, None, false),
    ] {
        assert!(
            (0..43).all(|n| whole.contains(&format!("job-{n} "))),
            "{whole}"
        );
    }
    let keyed = keyed_lines(&overview, screen(80))
        .into_iter()
        .filter_map(|(key, line)| Some((key?, line)));
    assert_eq!(
        keyed
            .filter(|(key, line)| line.starts_with(&format!("{key} ")))
            .count(),
        43
    );
}

#[test]
fn a_healthy_morning_says_so() {
    let text = list_text(&fleet(&[(34, WELL)]), screen(80), false);
    assert!(text.starts_with("All 34 jobs are on time.\n"), "{text}");
    assert_eq!(text.matches("web-2  50m").count(), 17, "{text}");
    assert!(
        text.ends_with("Not shown: 17 idle, all on time (use --all)\n"),
        "{text}"
    );
}

#[test]
fn any_number_of_keys_fits_on_one_screen() {
    for stuck in [0, 1, 4, 5, 17, 43] {
        for others in [0, 3, 30] {
            let overview = fleet(&[(stuck, STUCK), (others, "held 1m"), (others, WELL)]);
            let text = list_text(&overview, screen(60), false);
            assert!(text.lines().count() < 24, "{text}");
            assert!(
                text.lines().all(|line| line.chars().count() <= 60),
                "{text}"
            );
            assert_eq!(
                text.contains("26 more with problems"),
                stuck == 43,
                "{text}"
            );
        }
    }
}

#[test]
fn reasons_are_wrapped_and_not_cut_while_the_screen_has_room() {
    let overview = fleet(&[(6, "daily, ok 2d, failed 1h")]);
    let text = list_text(&overview, screen(60), false);
    assert!(!text.contains('…'), "{text}");
    assert_eq!(text.matches("(exit 3)").count(), 6, "{text}");
    assert!(text.ends_with("What to do: dblock status KEY\n"), "{text}");
}

#[test]
fn names_stay_whole_while_other_columns_can_go() {
    let key = "a-key-of-thirty-six-characters-long!";
    let overview = overview_of(&[(key, "ok 3d, ok 2d, ok 1d, held 10m, waiter")]);
    let text = list_text(&overview, screen(80), false);
    assert!(
        text.contains(key) && text.contains("deploy@web-2"),
        "{text}"
    );
    assert!(!text.contains("USUAL"), "{text}");
}

/// Returns the next due time of a daily job whose last success, of 50m, ended whole days ago.
fn after_a_failure(overview: &Overview) -> String {
    let rest_of_day = Duration::from_secs(86_400 - 50 * 60);
    format_time_with_zone(overview.now + rest_of_day, overview.now)
}

fn card_of(scenario: &str) -> String {
    let key = Key::from_store("k".into());
    let mut overview = overview_of(&[("k", scenario)]);
    overview
        .outputs
        .insert(key.clone(), "one\n\x1b[2Jtwo".into());
    render_card(&key, &overview, None, None)
}

#[test]
fn a_card_answers_what_people_ask() {
    let held = "k: held for 1m by deploy@web-2 (pid 27891); it usually takes 50m
  alive     renewed 6s ago; the lease has 24s left
  command   ./job.sh
  waiting   deploy@db-1 for 1m 10s
  last ok   <1d> on web-2, took 50m
  to end it dblock force-release k
            stops ./job.sh on web-2; db-1 is next in line
";
    assert_eq!(card_of("ok 3d, ok 2d, ok 1d, held 1m, waiter"), dated(held));
    let failing = "k: FAILING. The last run failed at <1h> on web-2 (exit 3)
  lock      free
  last run  failed (3) at <1h> on web-2, after 50m
            | one
            |  [2Jtwo
  last ok   <2d> on web-2, took 50m
  due       every 1d; overdue for 1d
  next due  NEXT
  do now    cd /srv && dblock run --key k --every 1d --trigger manual -- ./job.sh
            as deploy on web-2, once the cause is fixed; first export any variables that the job needs
  dismiss   dblock resolve k --reason TEXT
";
    let scenario = "daily, ok 2d, failed 1h";
    let failing =
        dated(failing).replace("NEXT", &after_a_failure(&overview_of(&[("k", scenario)])));
    assert_eq!(card_of(scenario), failing);
    assert!(card_of("blocked").contains("  to end it dblock unblock k\n"));
    assert!(card_of("slot 9s").starts_with("k (slot 0, one of 3): held for 9s"));
    assert!(card_of("ok 1h").starts_with("k: free\n"));
}

#[test]
fn a_narrow_screen_never_cuts_a_command() {
    let text = list_text(&fleet(&[(1, "ok 1d, expired 1h")]), screen(30), false);
    assert!(
        text.contains(" dblock run --key job-0 -- ./job.sh\n"),
        "{text}"
    );
}

#[test]
fn a_key_that_nobody_used_may_be_misspelt() {
    let key = Key::from_store("nightly".into());
    let card = |similar| render_card(&key, &Overview::default(), similar, None);
    assert_eq!(card(None), "nightly: dblock has never seen this key\n");
    assert_eq!(
        card(Some("nightly-etl")),
        "nightly: dblock has never seen this key; did you mean nightly-etl?\n"
    );
}

#[test]
fn the_whole_list_has_the_next_due_time_of_every_job() {
    let long_key = "k".repeat(60);
    for scenario in [
        "daily, ok 2d",
        "daily, ok 2d, failed 1h",
        "daily, ok 2d, held 1m",
    ] {
        let overview = overview_of(&[(&long_key, scenario)]);
        let next = after_a_failure(&overview);
        let (without_zone, _) = next.rsplit_once(' ').expect("a zone");
        let text = list_text(&overview, screen(80), true);
        let (_, table) = text.split_once("NEXT DUE").expect(&text);
        assert!(table.contains(without_zone), "{text}");

        // In a pipe, each line only grows at its end.
        let [brief, whole] = [false, true].map(|all| list_text(&overview, None, all));
        assert!(whole.contains(&next), "{whole}");
        assert_eq!(brief.lines().count(), whole.lines().count(), "{whole}");
        for (brief, whole) in brief.lines().zip(whole.lines()) {
            assert!(whole.starts_with(brief), "{brief}\n{whole}");
        }
    }
}

#[test]
fn a_card_without_output_says_where_to_look() {
    let card = |scenario| {
        let overview = overview_of(&[("k", scenario)]);
        render_card(&Key::from_store("k".into()), &overview, None, screen(80))
    };
    let hint = "  output    check cron's mail, the job's log or its redirected output on web-2
            to see the end of the output here, run the job with --keep-output
";
    assert!(card("failed 1h").contains(hint), "{}", card("failed 1h"));
    assert!(!card("failed 2h, ok 1h").contains("output"));
    let without_history = card("daily, ok 2d, failed 1h, no-history");
    assert!(
        without_history.contains("host that ran the job"),
        "{without_history}"
    );
    assert!(
        !without_history.contains("--keep-output"),
        "{without_history}"
    );
}
