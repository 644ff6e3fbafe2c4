//! Notices that hosts keep starting one program with different commands.
//!
//! That may be one job with an argument for each host, or two jobs of which one never runs. dblock
//! cannot know, so it says so once and raises no alarm.

use std::time::Duration;

use super::due::{DAY, Due, LONGEST_DEPLOYMENT};
use super::mismatch::Mismatch;
use super::state::ScheduleState;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::origins::{RECEIVERS_MAX, Suspicion, Variant, Variants};
use crate::records::{JobIdentity, Origins};
use crate::system::moment::HostTime;

/// After this pause, a suspicion is a new one. A host that is off for a while, or a new version of
/// both commands, must not bring the message again.
const FORGOTTEN_AFTER: Duration = DAY.saturating_mul(90);

/// Records that a receiver of `dblock alert` has been told of a key's suspicion.
pub(crate) fn note_suspicion_told(rows: &mut Rows, receiver: &Key, now: Now) {
    let mut origins = Origins::read(rows);
    if let Some(suspicion) = &mut origins.suspicion
        && suspicion.is_news_to(receiver)
    {
        suspicion.told_to.push(checksum(receiver));
        origins.write(rows, now);
    }
}

fn checksum(receiver: &Key) -> u32 {
    crc32fast::hash(receiver.as_str().as_bytes())
}

impl Suspicion {
    /// A receiver that cannot be recorded is not told, because it would be told again and again.
    pub(crate) fn is_news_to(&self, receiver: &Key) -> bool {
        !self.told_to.contains(&checksum(receiver)) && self.told_to.len() < RECEIVERS_MAX
    }
}

impl ScheduleState {
    /// Returns the suspicion while both commands are being started, unless two jobs are proven.
    pub(crate) fn suspicion(&self) -> Option<&Suspicion> {
        let suspicion = self.origins.suspicion.as_ref()?;
        let is_current = self.journal.is_recent(suspicion.last);
        (is_current && self.two_jobs().is_none()).then_some(suspicion)
    }

    /// Follows the commands of a run and of a start that it serves. `differing` has their jobs if
    /// they are variants of one program on two hosts. Returns the suspicion if this start is the one
    /// to print it.
    pub(super) fn follow_variants(
        &mut self,
        due: &Due,
        commands: [Variant; 2],
        differing: Option<[JobIdentity; 2]>,
    ) -> Option<Mismatch> {
        let due_time = commands[0].last;
        if let Some(variants) = &mut self.origins.variants {
            commands.iter().for_each(|command| variants.see(command));
        }
        let jobs = differing?;
        let variants = match self.origins.variants {
            Some(known) if self.journal.is_recent(known.last_with_both()) => known,
            _ => *self.origins.variants.insert(Variants {
                first: due_time,
                forms: commands,
            }),
        };
        let last = variants.last_with_both();
        if last.since(variants.first) < LONGEST_DEPLOYMENT {
            return None;
        }

        let is_proven = self.two_jobs().is_some();
        let pause = FORGOTTEN_AFTER.max(due.period() * 4);
        let known = self.origins.suspicion.take();
        let known = known.filter(|known| last.since(known.last) <= pause);
        let suspicion = self.origins.suspicion.insert(known.unwrap_or_default());
        if suspicion.last != last {
            suspicion.last = last;
            suspicion.jobs.clone_from(&jobs);
        }
        // Every release has been silent about commands that differ only in long numbers, such as an
        // address for each host. Those lines stay silent under cron.
        if variants.have_one_id() || is_proven {
            return None;
        }
        // A repeated call finds its own start recorded, and gets the same answer again.
        let prints = *suspicion.printed.get_or_insert(due.started) == due.started;
        prints.then(|| Mismatch::MaybeTwoJobs(Box::new(jobs)))
    }
}

impl Variants {
    fn have_one_id(&self) -> bool {
        self.forms[0].id == self.forms[1].id
    }

    /// The id ignores dates, so it recognizes a command on another day. Where it cannot tell the
    /// two apart, only a command that stays exactly the same shows that they differ in no date.
    fn see(&mut self, command: &Variant) {
        let have_one_id = self.have_one_id();
        for form in &mut self.forms {
            let is_same = if have_one_id {
                form.anonymous == command.anonymous
            } else {
                form.id == command.id
            };
            if is_same {
                form.last = command.last;
            }
        }
    }

    fn last_with_both(&self) -> HostTime {
        self.forms[0].last.min(self.forms[1].last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::Origin;
    use crate::schedule::fixtures::{TestKey, now, start};

    /// Plays 50 hours in which the first of two starts runs the job. Returns the hours at which the
    /// second prints a suspicion.
    fn play(key: &mut TestKey, starts: impl Fn(u32) -> [Due; 2]) -> Vec<u32> {
        let prints = |hour: &u32| {
            let [first, second] = starts(hour * 60);
            key.run(&first, 0);
            let mismatch = key.arrive(&second).mismatch;
            assert_eq!(key.state(hour * 60).mismatch(), None);
            mismatch.is_some()
        };
        (1..=50).filter(prints).collect()
    }

    /// Returns those hours for two hosts, and whether the key then shows a suspicion.
    fn outcome(hosts: [&str; 2], command: impl Fn(usize, u32) -> String) -> (Vec<u32>, bool) {
        let mut key = TestKey::default();
        let starts = |at| [0, 1].map(|host| start(hosts[host], &command(host, at), at));
        let printed = play(&mut key, starts);
        (printed, key.state(3000).suspicion().is_some())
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
    fn clones_that_share_a_name_are_two_hosts() {
        let starts = |minute| {
            let mut clone = start("web", "run west", minute);
            clone.origin = clone.origin.map(|origin| Origin {
                machine: 7,
                ..origin
            });
            [start("web", "run east", minute), clone]
        };
        assert_eq!(play(&mut TestKey::default(), starts), [24]);
    }

    #[test]
    fn each_receiver_is_told_once_and_the_note_ends_with_its_cause() {
        let mut key = TestKey::default();
        play(&mut key, |at| {
            [start("a", "run east", at), start("b", "run west", at)]
        });
        let [told, other] = ["told", "other"].map(|name| Key::from_store(name.into()));
        note_suspicion_told(&mut key.rows, &told, now(3000));
        let state = key.state(3000);
        let suspicion = state.suspicion().expect("a suspicion");
        assert!(!suspicion.is_news_to(&told));
        assert!(suspicion.is_news_to(&other));

        for hour in 51..=53 {
            key.run(&start("a", "run east", hour * 60), 0);
        }
        assert_eq!(key.state(53 * 60).suspicion(), None);
    }
}
