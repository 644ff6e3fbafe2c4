//! The verdict on each loop of `loops.txt`.

use std::fs;

use super::hidden_failures::Host;
use crate::support::fleet::NIGHTLY;

const PROGRAMS: &str = "batch busy dump fallback fetch get health job load pack pods poll pop purge \
                        ready refresh starting upload work";

/// Exits with the first status in its file, and removes that unless it is the last.
const PROGRAM: &str = r#"
    cd "$HERE/$LOOP" || exit 99
    name=${0##*/} status=0 later=
    [ ! -e $name.statuses ] || read status later <$name.statuses
    [ -z "$later" ] || echo $later >$name.statuses
    [ "$name $status" != "get 0" ] || echo data
    exit $status"#;

/// Runs a script in a directory of its own. `statuses` has words such as `job=75,0`.
fn succeeds(host: &Host, number: usize, statuses: &str, script: &str) -> bool {
    let name = format!("loop-{number}");
    let directory = host.0.store.file(&name);
    fs::create_dir(&directory).expect("a directory");
    fs::write(directory.join("list"), "a\nb\n").expect("a file");
    for word in statuses.split(' ') {
        let (program, list) = word.split_once('=').expect(word);
        let file = directory.join(format!("{program}.statuses"));
        fs::write(file, list.replace(',', " ") + "\n").expect("a file");
    }

    let run = format!("dblock run --key {name} {NIGHTLY} -- dash -c \"$SCRIPT\"");
    let line = format!("env -C {name} LOOP={name} {run}");
    let output = host.start(&line, &script.replace('¶', "\n"));
    // An error of dblock's own, or a missing program, must not pass for the failure of a step.
    let status = output.exit_status().code();
    assert!(matches!(status, Some(0..64 | 75)), "{script}: {output:?}");
    status == Some(0)
}

#[test]
fn no_loop_hides_a_failure_and_only_the_known_healthy_ones_fail() {
    let mut programs = Vec::from_iter(PROGRAMS.split(' ').map(|name| (name, PROGRAM)));
    programs.push(("tick", "[ ! -e ticked ] || : >stop; : >ticked"));
    let host = Host::with_programs(&programs);

    let table = include_str!("loops.txt");
    let mut misjudged = Vec::new();
    for (number, row) in table.lines().filter(|it| !it.starts_with('#')).enumerate() {
        let (label, rest) = row.split_once(' ').expect(row);
        let (statuses, script) = rest.split_once(" | ").expect(row);
        if succeeds(&host, number, statuses, script) != (label == "H") {
            misjudged.push(row);
        }
    }
    assert!(misjudged.is_empty(), "{misjudged:#?}");
}
