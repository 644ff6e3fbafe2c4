//! Notices that hosts keep running one program with different commands, called *variants*.
//!
//! That may be one job with a per-host argument, or two jobs of which one never runs. dblock cannot
//! tell which, so it records a `Suspicion`, warns once and raises no alarm.
//!
//! A suspicion arises when at least two variants have outlasted a deployment. It keeps two of them
//! as examples. Their job ids are *equal* if the commands differ only in long numbers, such as
//! dates or addresses. *Different* ids are stronger evidence, and only they lead to a warning from
//! cron.

use std::time::Duration;

use super::evidence::{Advice, Observer};
use super::recent::{LONGEST_DEPLOYMENT, is_recent_due_time};
use crate::records::JobIdentity;
use crate::records::variants::{Commands, Suspicion};
use crate::schedule::decision::due::{DAY, HOUR, ScheduledStart};
use crate::system::moment::HostTime;

/// For this long after a suspicion arises, a new command joins it instead of raising another. The
/// command's host may have been switched off at first.
const JOINING_PERIOD: Duration = DAY.saturating_mul(7);

/// How long the hosts must agree on the command before a suspicion can be dropped. A shorter
/// agreement may only mean that a host was switched off during a deployment.
const MIN_AGREEMENT: Duration = DAY.saturating_mul(2);

/// How long a variant of a frequent job must go unseen before the hosts count as agreeing. A
/// variant is seen only when a host with another command wins the lock, which is up to chance.
const MIN_ABSENCE: Duration = HOUR.saturating_mul(3);

impl Suspicion {
    fn is_about(&self, jobs: &[JobIdentity; 2]) -> bool {
        let ids = self.jobs.each_ref().map(|example| example.id);
        jobs.iter().all(|job| ids.contains(&job.id))
    }

    fn has_equal_ids(&self) -> bool {
        have_equal_ids(&self.jobs)
    }

    /// Returns whether to replace this suspicion with a new one, now that `command_count` variants
    /// are known, among them `jobs`. That is so if `jobs` are better examples, or if there are more
    /// variants than before and it is too late for them to join.
    fn should_be_replaced(
        &self,
        jobs: &[JobIdentity; 2],
        command_count: usize,
        due_time: HostTime,
    ) -> bool {
        // Two commands with different ids make a more convincing warning than two with the same id.
        // Once the warning has been printed, replacing the suspicion would only print it again.
        let has_better_examples =
            self.printed.is_none() && self.has_equal_ids() && !have_equal_ids(jobs);
        let is_past_joining_period = due_time.since(self.first) > JOINING_PERIOD;
        let has_more_commands = command_count > self.count;
        has_better_examples || (is_past_joining_period && has_more_commands)
    }
}

impl<'a> Advice<'a> {
    /// Returns the suspicion while hosts still invoke both commands. Once it is certain that they are
    /// two jobs, that is reported as a mismatch instead.
    pub(crate) fn suspicion(&self) -> Option<&'a Suspicion> {
        let suspicion = self.job.evidence.variants.suspicion.as_ref()?;
        if !is_recent_due_time(&self.job.due_times, suspicion.last)
            || self.two_jobs_mismatch().is_some()
        {
            return None;
        }
        Some(suspicion)
    }
}

impl Observer<'_> {
    /// Records that two hosts had different commands for `due_time`, and raises a suspicion once
    /// that has lasted. `jobs` are the job that ran and the one that was skipped. `texts` are the
    /// digests of their commands.
    ///
    /// A job's id leaves out any date in its command. So two commands with the same id may be one job
    /// whose hosts have filled in different dates. They count as variants only if the very same texts
    /// come back at later due times.
    pub(super) fn track_variants(
        &mut self,
        due_time: HostTime,
        jobs: [JobIdentity; 2],
        texts: Option<[u32; 2]>,
    ) {
        self.forget_old_variants(due_time, &jobs);

        let commands = if have_equal_ids(&jobs) {
            let Some(texts) = texts else { return };
            Commands::Texts(texts)
        } else {
            Commands::Ids(jobs.each_ref().map(|job| job.id))
        };
        let harmless_for = match commands {
            Commands::Ids(_) => LONGEST_DEPLOYMENT,
            // A date stays the same for a whole day, also on a host whose clock is days off.
            Commands::Texts(_) => DAY,
        };

        let variants = &mut self.job.evidence.variants;
        let lasting_commands = variants
            .add(commands, due_time)
            .into_iter()
            .filter(|first_seen| due_time.since(*first_seen) >= harmless_for)
            .count();

        // While commands with different ids still occur, a pair with equal ids must not displace a
        // suspicion about them.
        let suspects_different_ids = variants.has_different_ids()
            && variants
                .suspicion
                .as_ref()
                .is_some_and(|known| !known.has_equal_ids());
        let is_weaker_evidence = have_equal_ids(&jobs) && suspects_different_ids;
        if lasting_commands >= 2 && !is_weaker_evidence {
            variants
                .suspicion
                .take_if(|known| known.should_be_replaced(&jobs, lasting_commands, due_time));
            variants.raise_suspicion(jobs, lasting_commands, due_time);
        }
    }

    /// Forgets the variants that no host invokes any more. Once the hosts have agreed for long
    /// enough, also drops the suspicion, unless it is about `jobs`.
    fn forget_old_variants(&mut self, due_time: HostTime, jobs: &[JobIdentity; 2]) {
        let variants = &mut self.job.evidence.variants;
        let is_recent = |due| is_recent_due_time(&self.job.due_times, due);

        let still_differ = variants.last_seen().is_some_and(is_recent);
        let have_just_differed = variants
            .last_seen_with_different_id()
            .is_some_and(|last| due_time.since(last) < MIN_ABSENCE);
        let has_kept_any = variants.retain_recent_commands(|last| {
            is_recent(last) || (still_differ && due_time.since(last) < MIN_ABSENCE)
        });

        // Dropping the old suspicion lets `jobs` raise a new one, with a warning of its own.
        let have_agreed = !has_kept_any && !have_just_differed;
        if have_agreed {
            variants.suspicion.take_if(|known| {
                due_time.since(known.last) > MIN_AGREEMENT && !known.is_about(jobs)
            });
        }
    }

    /// Returns the suspicion for this invocation to print, unless another has printed it. Records
    /// the claim, so that no other invocation prints it too.
    pub(super) fn claim_suspicion_to_print(&mut self, start: &ScheduledStart) -> Option<Suspicion> {
        // No released version warns about commands that differ only in long numbers, such as an
        // address for each host. Keep it so, or an upgrade would make cron send mail.
        if self.job.advice().suspicion()?.has_equal_ids() {
            return None;
        }
        self.job.evidence.variants.claim_printing(start.started)
    }
}

fn have_equal_ids([one, other]: &[JobIdentity; 2]) -> bool {
    one.id == other.id
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Key;
    use crate::records::Origin;
    use crate::schedule::Warning;
    use crate::schedule::fixtures::{TestKey, now, start, start_of_any_line};

    /// Plays 50 hours in which the first of two invocations runs the job. Returns the hours at
    /// which the second prints a suspicion.
    fn play(key: &mut TestKey, starts: impl Fn(u32) -> [ScheduledStart; 2]) -> Vec<u32> {
        let prints = |hour: &u32| {
            let [first, second] = starts(hour * 60);
            key.run(&first, 0);
            let mismatch = key.arrive(&second).remarks.warning;
            assert_eq!(key.state(hour * 60).advice().mismatch(), None);
            mismatch.is_some()
        };
        (1..=50).filter(prints).collect()
    }

    /// Returns those hours for two hosts, and whether the key then shows a suspicion.
    fn outcome(hosts: [&str; 2], command: impl Fn(usize, u32) -> String) -> (Vec<u32>, bool) {
        let mut key = TestKey::default();
        let starts = |at| [0, 1].map(|host| start(hosts[host], &command(host, at), at));
        let printed = play(&mut key, starts);
        (printed, key.state(3000).advice().suspicion().is_some())
    }

    #[test]
    fn a_per_host_argument_or_directory_is_warned_about_once() {
        for commands in [["run east", "run west"], ["/opt/run", "/srv/run"]] {
            let command = |host: usize, minute| format!("{} {}", commands[host], 9000 + minute);
            assert_eq!(outcome(["a", "b"], command), (vec![24], true));
        }
    }

    #[test]
    fn a_host_that_starts_a_frequent_job_only_now_and_then_is_not_mentioned() {
        let mut key = TestKey::default();
        for minute in (60..3000).step_by(10) {
            let start = |host, command| start_of_any_line(host, "*/10 * * * *", command, minute);
            key.run(&start("a", "/opt/run"), 0);
            if minute % 60 == 0 {
                let warning = key.arrive(&start("b", "/srv/run")).remarks.warning;
                assert!(warning.is_none(), "minute {minute}: {warning:?}");
            }
        }
    }

    #[test]
    fn an_address_for_each_host_is_suspected_without_mail_from_cron() {
        let command = |host, _| format!("run 10.0.0.1{host}");
        assert_eq!(outcome(["a", "b"], command), (vec![], true));
    }

    #[test]
    fn commands_that_differ_at_most_in_a_time_or_the_host_name_are_not_suspected() {
        let hosts = ["db1", "db2"];
        let silent = (vec![], false);
        assert_eq!(outcome(hosts, |_, _| "dump -h db1".into()), silent);
        let with_own_name = |host: usize, _| format!("run --as {}", hosts[host]);
        assert_eq!(outcome(hosts, with_own_name), silent);
        let with_time = |host, minute| format!("run --at 1000{minute}{host}");
        assert_eq!(outcome(hosts, with_time), silent);
    }

    #[test]
    fn a_third_host_with_another_job_is_named_beside_two_that_differ_in_a_number() {
        let mut key = TestKey::default();
        let mut printed = Vec::new();
        for minute in (60..3000).step_by(60) {
            key.run(&start("a", "run 10.0.0.11", minute), 0);
            for (host, command) in [("b", "run 10.0.0.12"), ("c", "run billing")] {
                printed.extend(key.arrive(&start(host, command, minute)).remarks.warning);
            }
        }
        let [Warning::Suspicion(suspicion)] = &printed[..] else {
            panic!("{printed:?}");
        };
        assert_eq!(suspicion.jobs[1].command, "run billing");
    }

    #[test]
    fn after_hosts_have_agreed_only_new_variants_are_warned_about_again() {
        let printed = |later: &'static str| {
            let mut key = TestKey::default();
            let command = |hour| match hour {
                ..30 => "run --canary",
                30..80 => "run",
                80.. => later,
            };
            let prints = |hour: &u32| {
                key.run(&start("a", "run", hour * 60), 0);
                let second = start("b", command(*hour), hour * 60);
                key.arrive(&second).remarks.warning.is_some()
            };
            Vec::from_iter((1..110).filter(prints))
        };
        assert_eq!(printed("run --canary"), [24]);
        assert_eq!(printed("run billing"), [24, 103]);
    }

    #[test]
    fn a_number_that_differs_now_and_then_does_not_suppress_a_warning_about_new_variants() {
        let mut key = TestKey::default();
        let mut printed = Vec::new();
        for minute in (60..7500).step_by(30) {
            let commands = match minute {
                ..1900 => ["run a 10001", "run b 10001"],
                1900..5370 if minute % 150 == 0 => ["run a 10001", "run a 10002"],
                1900..5370 => ["run a 10001"; 2],
                5370.. => ["run c 10001", "run d 10001"],
            };
            let start = |host, command| start_of_any_line(host, "*/30 * * * *", command, minute);
            key.run(&start("web-1", commands[0]), 0);
            printed.extend(key.arrive(&start("web-2", commands[1])).remarks.warning);
        }
        assert_eq!(printed.len(), 2, "{printed:?}");
    }

    #[test]
    fn clones_that_share_a_name_are_two_hosts() {
        let starts = |minute| {
            let mut clone = start("web", "run west", minute);
            clone.identity.origin = clone.identity.origin.map(|origin| Origin {
                machine: 7,
                ..origin
            });
            [start("web", "run east", minute), clone]
        };
        assert_eq!(play(&mut TestKey::default(), starts), [24]);
    }

    #[test]
    fn each_recipient_is_notified_once_and_the_suspicion_ends_with_its_cause() {
        let mut key = TestKey::default();
        play(&mut key, |at| {
            [start("a", "run east", at), start("b", "run west", at)]
        });
        let [notified, other] = ["notified", "other"].map(|name| Key::from_store(name.into()));
        key.change(now(3000), |job| {
            job.evidence.variants.mark_suspicion_notified(&notified)
        });
        let state = key.state(3000);
        let suspicion = state.advice().suspicion().expect("a suspicion");
        assert!(!suspicion.is_unsent_to(&notified));
        assert!(suspicion.is_unsent_to(&other));

        for hour in 51..=53 {
            key.run(&start("a", "run east", hour * 60), 0);
        }
        assert_eq!(key.state(53 * 60).advice().suspicion(), None);
    }
}
