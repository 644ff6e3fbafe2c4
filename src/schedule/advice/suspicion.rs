//! Notices that hosts keep starting one program with different commands.
//!
//! That may be one job with an argument for each host, or two jobs of which one never runs. dblock
//! cannot know, so it says so once and raises no alarm.

use std::time::Duration;

use super::evidence::{Advice, Observer};
use super::recent::LONGEST_DEPLOYMENT;
use crate::records::variants::{BY_ID_MAX, BY_TEXT_MAX, Suspicion, Variant};
use crate::records::{JobIdentity, Variants};
use crate::schedule::decision::due::{DAY, Due};
use crate::system::moment::HostTime;

/// For this long after a suspicion has arisen, a further command belongs to it: its host may have
/// been off at first.
const SETTLING: Duration = DAY.saturating_mul(7);

/// A shorter pause may be a host that is off during a deployment.
const PAUSE: Duration = DAY.saturating_mul(2);

impl Suspicion {
    fn is_about(&self, jobs: &[JobIdentity; 2]) -> bool {
        let ids = self.jobs.each_ref().map(|example| example.id);
        jobs.iter().all(|job| ids.contains(&job.id))
    }

    fn has_one_id(&self) -> bool {
        have_one_id(&self.jobs)
    }

    /// Returns whether `count` commands, among them `jobs`, are more than it was about.
    fn is_outgrown_by(&self, jobs: &[JobIdentity; 2], count: usize, due_time: HostTime) -> bool {
        // Its examples follow the latest starts, so it may have had different ids before.
        let is_clearer = self.printed.is_none() && self.has_one_id() && !have_one_id(jobs);
        let has_settled = due_time.since(self.first) > SETTLING;
        is_clearer || (has_settled && count > self.count)
    }
}

impl<'a> Advice<'a> {
    /// Returns the suspicion while both commands are being started, unless two jobs are proven.
    pub(crate) fn suspicion(&self) -> Option<&'a Suspicion> {
        let suspicion = self.evidence.variants.suspicion.as_ref()?;
        let is_current = self.job.records.is_recent(suspicion.last);
        (is_current && self.two_jobs().is_none()).then_some(suspicion)
    }
}

impl Observer<'_> {
    /// Follows the `jobs` of a run and of a start that it serves. `texts` are their digests.
    ///
    /// An id ignores dates, so it recognizes a command on another day. Where the ids are equal, only
    /// commands that stay exactly the same show that they differ in more than a date.
    pub(super) fn follow_variants(
        &mut self,
        due_time: HostTime,
        jobs: [JobIdentity; 2],
        texts: Option<[u32; 2]>,
    ) {
        let variants = &mut self.evidence.variants;
        let records = &self.job.records;
        let is_recent = |variant: &Variant| records.is_recent(variant.last);
        variants.by_id.retain(is_recent);
        variants.by_text.retain(is_recent);
        // After a pause in which the hosts have agreed, other commands are another suspicion.
        let has_paused = variants.by_id.is_empty() && variants.by_text.is_empty();
        if has_paused {
            variants
                .suspicion
                .take_if(|known| due_time.since(known.last) > PAUSE && !known.is_about(&jobs));
        }

        let count = match texts {
            _ if !have_one_id(&jobs) => {
                let ids = jobs.each_ref().map(|job| job.id);
                count_lasting(&mut variants.by_id, BY_ID_MAX, ids, due_time)
            }
            Some(texts) => count_lasting(&mut variants.by_text, BY_TEXT_MAX, texts, due_time),
            None => 0,
        };
        if count >= 2 {
            variants.suspect(jobs, count, due_time);
        }
    }

    /// Returns the suspicion if no other start has printed it, and records that this one does.
    pub(super) fn print_suspicion(&mut self, due: &Due) -> Option<Suspicion> {
        // Every release has been silent about commands that differ only in long numbers, such as an
        // address for each host. Those lines stay silent under cron.
        if self.advice().suspicion()?.has_one_id() {
            return None;
        }
        let suspicion = self.evidence.variants.suspicion.as_mut()?;
        // A repeated call finds its own start recorded, and gets the same answer again.
        let prints = *suspicion.printed.get_or_insert(due.started) == due.started;
        prints.then(|| suspicion.clone())
    }
}

impl Variants {
    /// Raises or confirms the suspicion that `count` commands are different jobs.
    fn suspect(&mut self, jobs: [JobIdentity; 2], count: usize, due_time: HostTime) {
        if let Some(known) = &self.suspicion {
            // Commands with different ids are the clearer evidence, for as long as they come.
            let has_clearer = !known.has_one_id() && !self.by_id.is_empty();
            if have_one_id(&jobs) && has_clearer {
                return;
            }
        }
        self.suspicion
            .take_if(|known| known.is_outgrown_by(&jobs, count, due_time));
        let suspicion = self.suspicion.get_or_insert_with(|| Suspicion {
            first: due_time,
            ..Suspicion::default()
        });
        if suspicion.last != due_time {
            suspicion.last = due_time;
            suspicion.jobs = jobs;
        }
        suspicion.count = suspicion.count.max(count);
    }
}

fn have_one_id([one, other]: &[JobIdentity; 2]) -> bool {
    one.id == other.id
}

/// Adds two commands of a due time to a list, as far as it has room. Returns how many commands of
/// that due time have outlasted a deployment.
fn count_lasting(
    list: &mut Vec<Variant>,
    room: usize,
    commands: [u32; 2],
    due_time: HostTime,
) -> usize {
    for command in commands {
        if let Some(known) = list.iter_mut().find(|known| known.command == command) {
            known.last = due_time;
        } else if list.len() < room {
            list.push(Variant {
                command,
                first: due_time,
                last: due_time,
            });
        }
    }
    let is_lasting = |variant: &&Variant| {
        variant.last == due_time && variant.last.since(variant.first) >= LONGEST_DEPLOYMENT
    };
    list.iter().filter(is_lasting).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Key;
    use crate::records::{Origin, mark_suspicion_notified};
    use crate::schedule::Warning;
    use crate::schedule::fixtures::{TestKey, now, start};

    /// Plays 50 hours in which the first of two starts runs the job. Returns the hours at which the
    /// second prints a suspicion.
    fn play(key: &mut TestKey, starts: impl Fn(u32) -> [Due; 2]) -> Vec<u32> {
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
    fn an_argument_or_a_directory_for_each_host_is_mentioned_once() {
        for commands in [["run east", "run west"], ["/opt/run", "/srv/run"]] {
            let command = |host: usize, minute| format!("{} {}", commands[host], 9000 + minute);
            assert_eq!(outcome(["a", "b"], command), (vec![24], true));
        }
    }

    #[test]
    fn an_address_for_each_host_is_suspected_without_mail_from_cron() {
        let command = |host, _| format!("run 10.0.0.1{host}");
        assert_eq!(outcome(["a", "b"], command), (vec![], true));
    }

    #[test]
    fn equal_commands_times_and_own_names_are_not_suspected() {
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
    fn after_a_pause_the_same_commands_are_old_news_and_others_are_not() {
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
        mark_suspicion_notified(&mut key.rows, &notified, now(3000));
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
