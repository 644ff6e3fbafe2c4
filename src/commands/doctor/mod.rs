//! `dblock doctor`: examines this host, each host of the store, the jobs, and the user's crontab.

mod checks;
mod host;
mod settings;
mod trial_job;

use anyhow::Error;

use self::checks::Timing;
use self::host::{HostFindings, examine_host};
use super::crontab::machine::Machine;
use super::listing::{RowFilter, read_overview};
use super::local::destination::stdout_screen;
use super::session::Session;
use super::shared::trial;
use crate::cli::DoctorArgs;
use crate::config::Settings;
use crate::durations::FOREVER;
use crate::durations::HistoryKeep;
use crate::exit::{Exit, Status};
use crate::health::Overview;
use crate::output;
use crate::store::{Finding, GROWTH_CHECK, Severity, TRIMMING_CHECK};
use crate::views;

pub(super) fn doctor(session: Session, args: &DoctorArgs) -> Result<Exit, Error> {
    let console = session.console;
    let hiding = settings::hidden_system_file_note(session.sources.file()?.path());

    // There is no table if the file names no store, or one that is gone. The hidden file may have the right one.
    let result = examine_and_report(session, args);
    if let (Err(_), Some(hiding)) = (&result, hiding) {
        console.notice(&format_args!("the settings were {hiding}"));
    }
    result
}

fn examine_and_report(mut session: Session, args: &DoctorArgs) -> Result<Exit, Error> {
    // Run the test job first, because it forks, and no thread may exist yet.
    let this_host = trial_job::check_guard();

    let ttl_setting = session.sources.file()?.shortest_ttl();
    let settings = session.settings()?;
    let timing = Timing {
        ttl: args.ttl,
        ttl_setting: ttl_setting.as_ref(),
        connect_timeout: settings.connect_timeout,
        has_password_command: settings.password_command.is_some(),
    };
    let hosts = Hosts::examine_all(settings, timing)?;
    let has_several_hosts = hosts.are_several();
    let mut findings = hosts.into_findings(settings);
    let has_login = !settings.is_lock_file();
    let about_settings = settings::findings(&session.sources, has_login)?;

    let jobs = if has_failure(&findings) {
        Overview::default()
    } else {
        read_jobs(session)?
    };
    let mut others = vec![this_host];
    if let Some(unread) = &jobs.unread {
        others.push(checks::warning_on_missing_job_data(unread));
    }
    others.extend(checks::troubled_job_warnings(&jobs.troubles()));
    others.extend(checks::suspected_mismatch_notes(&jobs.schedules));
    others.extend(checks::absent_preferred_host_warnings(&jobs.schedules));
    others.extend(crontab_findings(args, &about_settings));
    others.extend(about_settings);

    // The remaining findings are not about a host of the store. If there is only one host, they use
    // its name, so that the table needs no host column.
    let host = match findings.first() {
        Some(first) if !has_several_hosts => first.host.clone(),
        _ => String::new(),
    };
    for mut finding in others {
        finding.host.clone_from(&host);
        findings.push(finding);
    }

    let text = if args.json {
        output::pretty_json(&findings)?
    } else {
        views::render_findings(&findings, &jobs, stdout_screen())
    };
    output::print(&text)?;
    Ok(if has_failure(&findings) {
        Status::Config.into()
    } else {
        Exit::SUCCESS
    })
}

fn has_failure(findings: &[Finding]) -> bool {
    findings
        .iter()
        .any(|finding| finding.severity == Severity::Failure)
}

/// The results of visiting every host of the store.
struct Hosts {
    reached: Vec<HostFindings>,
    /// The name of each host that could not be reached, and why.
    unreached: Vec<(String, Error)>,
}

impl Hosts {
    /// Returns an error only if no host can be reached.
    fn examine_all(settings: &Settings, timing: Timing<'_>) -> Result<Self, Error> {
        let limits = trial::store_limits(settings);
        let store = &*settings.endpoint;
        let listed = store.hosts();
        let mut hosts: Vec<_> = listed
            .iter()
            .map(|(name, endpoint)| (name.clone(), endpoint.as_ref()))
            .collect();
        if hosts.is_empty() {
            hosts.push((store.identity(), store));
        }
        let are_several = hosts.len() > 1;

        let mut reached = Vec::new();
        let mut endpoints = Vec::new();
        let mut unreached = Vec::new();
        for (name, endpoint) in hosts {
            match examine_host(&name, endpoint, limits, timing.ttl) {
                Ok(mut host) => {
                    if are_several && !host.is_examined() {
                        host.exclude_from_writer_checks();
                    }
                    reached.push(host);
                    endpoints.push(endpoint);
                }
                Err(error) => unreached.push((name, error)),
            }
        }

        if !has_several_apparent_primaries(&reached) {
            for (host, endpoint) in reached.iter_mut().zip(endpoints) {
                host.try_a_lease(endpoint, limits, timing)?;
            }
        }

        if reached.is_empty()
            && let Some((_, error)) = unreached.pop()
        {
            return Err(error);
        }
        Ok(Self { reached, unreached })
    }

    fn are_several(&self) -> bool {
        self.reached.len() + self.unreached.len() > 1
    }

    /// Returns the findings of each host, followed by those from comparing the hosts.
    fn into_findings(mut self, settings: &Settings) -> Vec<Finding> {
        if self.are_several() {
            let has_primary = self
                .reached
                .iter()
                .any(|host| host.is_examined() && host.is_writable());
            for host in &mut self.reached {
                if has_primary {
                    host.downgrade_standby_findings();
                } else {
                    host.fail_examination();
                }
            }
        }

        let mut offsets = Vec::new();
        let mut writers = Vec::new();
        let mut findings = Vec::new();
        for host in self.reached {
            offsets.extend(host.offset);
            writers.extend(host.writer);
            findings.extend(host.findings);
        }
        for (host, error) in self.unreached {
            let warning = Finding::warning(
                "reachable",
                format!("{error:#}"),
                "if the other hosts fail, this one cannot take over",
                "find out why this host is not responding, or remove it from the URL",
            );
            findings.push(Finding { host, ..warning });
        }

        if settings.history_keep.max_age_for_runs() == FOREVER {
            findings.retain(|finding| ![GROWTH_CHECK, TRIMMING_CHECK].contains(&finding.check));
        } else if settings.history_keep == HistoryKeep::Unset {
            findings.retain(|finding| finding.check != TRIMMING_CHECK);
        }

        findings.extend(checks::check_clocks_agree(&offsets));
        findings.extend(checks::check_writers_form_one_cluster(&writers));
        findings.extend(checks::check_hosts_share_one_database(&findings));
        findings
    }
}

/// Returns whether several hosts seem to be the primary. One of them is then likely to be a replica
/// without `read_only`, which MySQL does not show to an ordinary account.
fn has_several_apparent_primaries(hosts: &[HostFindings]) -> bool {
    let writers: Vec<_> = hosts
        .iter()
        .filter_map(|host| host.writer.clone())
        .collect();
    checks::check_writers_form_one_cluster(&writers).is_some()
}

fn read_jobs(session: Session) -> Result<Overview, Error> {
    let mut session = session.without_retries()?;
    match read_overview(&mut session, &RowFilter::default()) {
        Ok(jobs) => Ok(jobs),
        Err(error) => Ok(Overview {
            unread: Some(format!("the keys ({error:#})")),
            ..Overview::default()
        }),
    }
}

/// Reports the mistakes in the user's own crontab, except those that are `known` already.
fn crontab_findings(args: &DoctorArgs, known: &[Finding]) -> Vec<Finding> {
    let reported = known.iter().map(|finding| finding.seen.clone()).collect();
    let mut findings = Vec::new();
    for problem in Machine::new(&args.store).check_own_crontab(reported) {
        findings.push(Finding::warning(
            "crontab",
            format!("line {}: {}", problem.line, problem.text),
            "the job may not run as you intended",
            "crontab -e",
        ));
    }
    findings
}
