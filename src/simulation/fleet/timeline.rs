//! Prints a failure as a few lines that a person can replay. All times are UTC.

use jiff::Timestamp;

use super::log::{Log, NEVER, SimulatedRunState, Starter};
use super::oracle::Violation;
use super::scenario::{AlertLine, Event, Hosts, PowerOff, Scenario, host_name};
use super::scheduler::{HOUR, MINUTE, SECOND};

/// How many lines of what dblock has said are shown.
const SAID_MAX: usize = 8;

pub(super) fn timeline(scenario: &Scenario, log: &Log, violation: &Violation) -> String {
    let mut lines = Vec::new();
    lines.extend(
        scenario
            .events
            .iter()
            .map(|(at, event)| (*at, describe(scenario, event))),
    );
    let first_event = scenario.events.first().map_or(violation.at, |(at, _)| *at);
    let period = scenario.jobs[0].period;
    let shown = first_event.min(violation.at) - period..violation.at + period + period / 2;
    for run in log
        .runs
        .iter()
        .filter(|run| shown.contains(&run.life.start))
    {
        let (host, key) = (host_name(run.host), &scenario.jobs[run.job].key);
        let by = if run.by == Starter::Cron {
            String::new()
        } else {
            format!(" ({:?})", run.by)
        };
        let end = match run.end {
            SimulatedRunState::Running => "it never ends".to_owned(),
            end => format!("{end:?} after {}", length(run.life.end - run.life.start)),
        };
        let mut record = String::new();
        if !run.is_recorded && run.life.end < NEVER {
            record += ", unrecorded";
        }
        if (run.life.end + 1..NEVER).contains(&run.reported_at) {
            record += &format!(", reported at {}", time(run.reported_at));
        }
        lines.push((
            run.life.start,
            format!("{host} runs {key}{by} for {}: {end}{record}", time(run.due)),
        ));
    }
    let commands = log
        .commands
        .iter()
        .filter(|it| !it.output.is_empty() && it.name != "crontab");
    let commands = commands.map(|it| {
        (
            it.at,
            format!("  {} says: {}", it.name, it.output.replace('\n', " / ")),
        )
    });
    let reruns = log.reruns.iter().map(|it| {
        let output = it.output.join(" / ").replace('\n', " ");
        (
            it.at,
            format!("  {} on {} says: {output}", it.command, host_name(it.host)),
        )
    });
    let mails = log.mails.iter().map(|it| {
        (
            it.at,
            format!("  {} mails: {}", host_name(it.host), it.text),
        )
    });
    let alerts = log.notifications.iter().map(|it| {
        (
            it.at,
            format!(
                "  {} sends {} ({:?}): {}",
                host_name(it.host),
                it.event,
                it.severity,
                it.summary
            ),
        )
    });
    let mut said = Vec::from_iter(commands.chain(reruns).chain(mails).chain(alerts));
    said.sort_by_key(|(at, _)| (at - violation.at).abs());
    said.truncate(SAID_MAX);
    lines.extend(said);
    lines.push((violation.at, broken_rule(violation)));
    lines.sort_by_key(|(at, _)| *at);
    let lines = lines
        .iter()
        .map(|(at, text)| format!("    {}  {text}\n", time(*at)));
    setting(scenario) + &String::from_iter(lines)
}

/// Returns only the last line of a timeline.
pub(super) fn breach(violation: &Violation) -> String {
    format!("    {}  {}", time(violation.at), broken_rule(violation))
}

fn broken_rule(violation: &Violation) -> String {
    let (rule, kind) = violation.kind;
    format!(
        "BREAKS RULE {rule}, {kind}: {}",
        violation.detail.replace('\n', " / ")
    )
}

fn setting(scenario: &Scenario) -> String {
    let mut facts = Vec::from_iter((0..scenario.hosts).map(host_name));
    facts.push(format!(
        "in {} from {}",
        scenario.zone,
        time(scenario.begin)
    ));
    let features = [
        (scenario.alert == AlertLine::None, "no alert line"),
        (
            scenario.alert == AlertLine::WithJobs,
            "alert starts with the jobs",
        ),
        (scenario.has_metrics_line, "a metrics line"),
        (!scenario.has_history, "no history"),
        (scenario.is_script, "the jobs are steps of one script"),
        (scenario.follows_advice, "a person follows the advice"),
    ];
    facts.extend(
        features
            .iter()
            .filter(|(is_on, _)| *is_on)
            .map(|(_, text)| (*text).to_owned()),
    );
    let mut text = format!("    {}\n", facts.join(", "));
    for job in &scenario.jobs {
        let idle = if job.is_mostly_idle {
            ", or mostly 1s"
        } else {
            ""
        };
        let late = if job.delay > 0 {
            format!("; is started {} late", length(job.delay))
        } else {
            String::new()
        };
        let lacking = match job.hosts_without_option {
            0 => String::new(),
            count => format!("; up to web-{count}, the line has --tries 2 instead"),
        };
        text += &format!(
            "    {}  # takes {}{idle}{late}{lacking}\n",
            job.crontab_line(),
            length(job.length)
        );
    }
    text
}

fn describe(scenario: &Scenario, event: &Event) -> String {
    let key = event
        .job()
        .map_or("--match '*'", |job| &scenario.jobs[job].key);
    match *event {
        Event::Fails { length: it, .. } => format!("{key} fails for {}", length(it)),
        Event::Flaps { length: it, .. } => {
            format!("{key} fails at every other due time for {}", length(it))
        }
        Event::NextRunTakes { length: it, .. } => {
            format!("the next run of {key} will take {}", length(it))
        }
        Event::NextRunHangs { .. } => format!("the next run of {key} will hang"),
        Event::CannotBeExecuted { length: it, .. } => {
            format!("web-1 lacks the command of {key} for {}", length(it))
        }
        Event::BrokenRelease { length: it, .. } => {
            format!("{key} fails on web-1 for {}", length(it))
        }
        Event::GrowsSlower { length: it, .. } => {
            format!("{key} grows slower, up to {}", length(it))
        }
        Event::StartsHeldUp {
            place,
            by,
            length: it,
            ..
        } => {
            format!(
                "for {}, each start of {key} is held up by {}: {place:?}",
                length(it),
                length(by)
            )
        }
        Event::LockedOut { how, length: it } => {
            format!("web-1 is locked out for {}: {how:?}", length(it))
        }
        Event::HostsOff {
            which,
            how,
            length: it,
            loses_files,
        } => {
            let which = if which == Hosts::All {
                "every host"
            } else {
                "the busy host, or else web-1,"
            };
            let how = if how == PowerOff::Crash {
                "crashes"
            } else {
                "is shut down"
            };
            let files = if loses_files {
                " without its files"
            } else {
                ""
            };
            format!("{which} {how}, and is back after {}{files}", length(it))
        }
        Event::StaleCrontab { length: it } => {
            format!("web-1 keeps its old crontab for {}", length(it))
        }
        Event::WrongClock { host, by } => {
            let side = if by > 0 { "ahead" } else { "back" };
            format!(
                "the clock of {} is set {side} by {}",
                host_name(host),
                length(by.abs())
            )
        }
        Event::NewZone { ref zone } => {
            format!("all hosts get the zone {zone}; dblock crontab --declare")
        }
        Event::StoreUnreachable { length: it } => {
            format!("the store is unreachable for {}", length(it))
        }
        Event::StoreReadOnly { length: it } => format!("the store is read-only for {}", length(it)),
        Event::LostReply { after_writes } => {
            format!("the store will lose a reply after {after_writes} writes")
        }
        Event::Restore { age, has_new_url } => {
            let url = if has_new_url { ", under a new URL" } else { "" };
            format!("the store is restored to {} ago{url}", length(age))
        }
        Event::RecipientFails { length: it } => {
            format!("the recipient's command fails for {}", length(it))
        }
        Event::Block {
            length: it,
            is_announced: true,
            ..
        } => format!("dblock block {key} --for {}", length(it)),
        Event::Block { length: it, .. } => {
            format!("dblock block {key}, and unblock after {}", length(it))
        }
        Event::Deploy(deployment) => {
            let line = deployment.line(&scenario.jobs);
            let fate = deployment.power_off.map_or(String::new(), |(after, how)| {
                format!("; {how:?} of the runner after {}", length(after))
            });
            format!("{line}, which takes {}{fate}", length(deployment.length))
        }
        Event::Unblock { .. } => format!("dblock unblock {key}"),
        Event::Resolve { .. } => format!("dblock resolve {key} --reason done"),
        Event::Retire { .. } => format!("the line is removed; dblock retire {key}"),
        Event::ForceRelease { .. } => format!("dblock force-release {key}"),
        Event::Gc => "dblock gc".to_owned(),
        Event::Move { ref fields, .. } => {
            format!("{key} is moved to '{fields}'; dblock crontab --declare")
        }
        Event::Declare => "dblock crontab --declare".to_owned(),
        Event::TryInTerminal { .. } => format!("a person tries the line of {key} in a terminal"),
        Event::Rerun {
            options, agrees, ..
        } => {
            let answer = if agrees { "yes" } else { "no" };
            format!("dblock rerun {key} {options}; the answer would be {answer}")
        }
        Event::FollowStatus { choice, .. } => {
            format!("a person runs command {choice} of dblock status {key}, counted from 0")
        }
        Event::OtherCommand { length: it, .. } => {
            format!("dblock run --key {key} -- sleep {}", length(it))
        }
    }
}

fn time(at: i64) -> String {
    Timestamp::from_millisecond(at)
        .expect("a time")
        .strftime("%a %d %H:%M:%S")
        .to_string()
}

fn length(length: i64) -> String {
    let unit = match length {
        ..SECOND => 1,
        SECOND..HOUR => SECOND,
        _ => MINUTE,
    };
    let rounded = std::time::Duration::from_millis((length / unit * unit).unsigned_abs());
    humantime::format_duration(rounded)
        .to_string()
        .replace(' ', "")
}
