//! Decides what a pause writes and what it waits for, from the rows of its keys. Pure.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use crate::lock::{Holder, Key, Owner, PAUSE_TTL, State};
use crate::system::clock::Tick;

/// Less than a minute, so that every version takes the renewed block for the same maintenance window.
const RENEW_AFTER: Duration = Duration::from_secs(30);

pub(super) type RowsByKey = HashMap<Key, Vec<Holder>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Ordinary,
    /// It is paused last, because no later run makes up for one that it misses.
    SharedJob,
    /// Its run is not waited for, because that never ends.
    Service,
}

/// What the pause knows about the block of one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// The key's turn has not come.
    Later,
    /// The key has somebody else's block, or has yet to get ours.
    Wanted,
    /// The last write of our block that the store has confirmed was sent at this time.
    Own(Tick),
    /// That block is not in force, and a renewal has been sent since. It revives a block that has
    /// expired, but not one that was removed.
    Missing(Tick),
    /// An operator has unblocked the key.
    Unblocked,
}

#[derive(Debug)]
struct Member {
    role: Role,
    standing: Standing,
    /// When the operator's block that the pause has replaced would have ended.
    blocked_until: Option<Tick>,
}

#[derive(Debug)]
enum Stage {
    /// Pauses all but the shared jobs, and waits for their runs.
    PausingOthers,
    /// Waits for the runs that the shared jobs had when the others were done. Their later runs go on,
    /// and may never leave the key idle.
    AwaitingEarlierSharedRuns(Vec<Owner>),
    /// Pauses the shared jobs, and waits for all runs.
    PausingShared,
}

/// The writes that keep a pause in force, and what has happened to it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Upkeep {
    pub place: Vec<Key>,
    pub renew: Vec<Key>,
    /// These are renewed too. Only the next reading shows what has become of them.
    pub missing: Vec<Key>,
    /// These have been without a block for a while.
    pub lapsed: Vec<Key>,
    pub unblocked: Vec<Key>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Take the lease, read the rows again, and call [`Plan::claim`].
    Claim,
    /// This run, or this block of another pause, is in the way.
    WaitFor(Box<Holder>),
    /// The rows lack the block of this key.
    WaitForBlock(Key),
    RunCommand,
}

/// The writes that end a pause.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Resumption {
    pub remove: Vec<Key>,
    /// These stay blocked for the rest of the operator's block that the pause has replaced.
    pub shorten: Vec<(Key, Duration)>,
}

#[derive(Debug)]
pub(super) struct Plan {
    owner: Owner,
    /// The pauses whose command this one is part of. They outlast it, so it does not wait for them.
    enclosing: Vec<Owner>,
    members: BTreeMap<Key, Member>,
    stage: Stage,
}

impl Plan {
    pub(super) fn new(owner: Owner, enclosing: Vec<Owner>, keys: BTreeMap<Key, Role>) -> Self {
        let member = |role| Member {
            role,
            standing: Standing::Later,
            blocked_until: None,
        };
        Self {
            owner,
            enclosing,
            members: keys
                .into_iter()
                .map(|(key, role)| (key, member(role)))
                .collect(),
            stage: Stage::PausingOthers,
        }
    }

    pub(super) fn keys(&self) -> Vec<Key> {
        self.members.keys().cloned().collect()
    }

    /// Returns whether the pause may have placed a block.
    pub(super) fn has_claimed_keys(&self) -> bool {
        self.members
            .values()
            .any(|member| member.standing != Standing::Later)
    }

    /// Returns what to do before the command may run. The rows must have been read after the last placement:
    /// a run commits its row before it checks for a block, so a run that they lack will see the block.
    pub(super) fn next_step(&mut self, rows: &RowsByKey) -> Step {
        if let Some(rival) = self.find_rival(rows) {
            return Step::WaitFor(rival.clone().into());
        }
        if self
            .members
            .values()
            .any(|member| self.has_its_turn(member))
        {
            return Step::Claim;
        }
        let lacks_block =
            |key: &Key, member: &Member| member.needs_block() && block_of(rows, key).is_none();
        if let Some((key, _)) = self.members.iter().find(|(key, it)| lacks_block(key, it)) {
            return Step::WaitForBlock(key.clone());
        }

        let shared_runs = self.runs(rows, Role::SharedJob);
        let is_awaited = |run: &&Holder| match &self.stage {
            Stage::PausingOthers => false,
            Stage::AwaitingEarlierSharedRuns(owners) => owners.contains(&run.grant.owner),
            Stage::PausingShared => true,
        };
        let ordinary_run = self.runs(rows, Role::Ordinary).into_iter().next();
        if let Some(run) = ordinary_run.or_else(|| shared_runs.iter().copied().find(is_awaited)) {
            return Step::WaitFor(run.clone().into());
        }

        self.stage = match self.stage {
            Stage::PausingOthers => {
                let owners = shared_runs.iter().map(|run| run.grant.owner.clone());
                Stage::AwaitingEarlierSharedRuns(owners.collect())
            }
            Stage::AwaitingEarlierSharedRuns(_) => Stage::PausingShared,
            Stage::PausingShared => return Step::RunCommand,
        };
        self.next_step(rows)
    }

    /// Takes on all keys whose turn it is, or none. In that case it returns the other pause's block.
    pub(super) fn claim(&mut self, rows: &RowsByKey) -> Option<Holder> {
        if let Some(rival) = self.find_rival(rows) {
            return Some(rival.clone());
        }

        let pauses_shared = matches!(self.stage, Stage::PausingShared);
        for member in self
            .members
            .values_mut()
            .filter(|member| member.is_next(pauses_shared))
        {
            member.standing = Standing::Wanted;
        }
        None
    }

    fn has_its_turn(&self, member: &Member) -> bool {
        member.is_next(matches!(self.stage, Stage::PausingShared))
    }

    /// Returns a block of another living pause, on a key that this one needs now. That pause could end
    /// in the middle of the command.
    fn find_rival<'a>(&self, rows: &'a RowsByKey) -> Option<&'a Holder> {
        let is_rival = |block: &&Holder| {
            let owner = &block.grant.owner;
            block.is_pause()
                && !block.yields_to_pause()
                && *owner != self.owner
                && !self.enclosing.contains(owner)
        };
        self.members
            .iter()
            .filter(|(_, member)| member.needs_block() || self.has_its_turn(member))
            .filter_map(|(key, _)| block_of(rows, key))
            .find(is_rival)
    }

    fn runs<'a>(&self, rows: &'a RowsByKey, role: Role) -> Vec<&'a Holder> {
        self.members
            .iter()
            .filter(|(_, member)| member.role == role)
            .flat_map(|(key, _)| rows.get(key))
            .flatten()
            .filter(|row| row.state.is_live())
            .collect()
    }

    /// Compares the rows with what the pause has written. Confirm each write with a `note_` method.
    pub(super) fn upkeep(&mut self, rows: &RowsByKey, now: Tick) -> Upkeep {
        let mut upkeep = Upkeep::default();
        for (key, member) in self.members.iter_mut().filter(|(_, it)| it.needs_block()) {
            let key = key.clone();
            match (block_of(rows, &key), member.standing) {
                (Some(block), standing) if block.grant.owner == self.owner => {
                    if let Standing::Missing(_) = standing {
                        upkeep.lapsed.push(key.clone());
                    }
                    member.standing = Standing::Own(now - block.time_since_renewal());
                    if block.time_since_renewal() >= RENEW_AFTER {
                        upkeep.renew.push(key);
                    }
                }
                (Some(block), _) => {
                    member.standing = Standing::Wanted;
                    member.blocked_until = None;
                    if block.yields_to_pause() {
                        member.blocked_until = (!block.is_pause()).then(|| now + block.remaining);
                        upkeep.place.push(key);
                    }
                }
                (None, Standing::Own(_)) => upkeep.missing.push(key),
                // `dblock gc` removes a block that has expired.
                (None, Standing::Missing(sent)) if now - sent >= PAUSE_TTL => {
                    member.standing = Standing::Wanted;
                    upkeep.lapsed.push(key.clone());
                    upkeep.place.push(key);
                }
                (None, Standing::Missing(_)) => {
                    member.standing = Standing::Unblocked;
                    upkeep.unblocked.push(key);
                }
                (None, _) => upkeep.place.push(key),
            }
        }
        upkeep
    }

    /// Notes that the store has confirmed a placement or a renewal.
    pub(super) fn note_written(&mut self, keys: &[Key], sent: Tick) {
        for key in keys {
            if let Some(member) = self.members.get_mut(key) {
                member.standing = Standing::Own(sent);
            }
        }
    }

    /// Notes that the store has confirmed the renewal of [`Upkeep::missing`].
    pub(super) fn note_missing_renewed(&mut self, keys: &[Key]) {
        for key in keys {
            if let Some(member) = self.members.get_mut(key)
                && let Standing::Own(sent) = member.standing
            {
                member.standing = Standing::Missing(sent);
            }
        }
    }

    pub(super) fn resumption(&self, rows: &RowsByKey, now: Tick) -> Resumption {
        let mut resumption = Resumption::default();
        for (key, member) in &self.members {
            if block_of(rows, key).is_none_or(|block| block.grant.owner != self.owner) {
                continue;
            }
            match member.blocked_until {
                Some(end) if end > now => resumption.shorten.push((key.clone(), end - now)),
                _ => resumption.remove.push(key.clone()),
            }
        }
        resumption
    }
}

impl Member {
    fn needs_block(&self) -> bool {
        !matches!(self.standing, Standing::Later | Standing::Unblocked)
    }

    fn is_next(&self, pauses_shared: bool) -> bool {
        self.standing == Standing::Later && (pauses_shared || self.role != Role::SharedJob)
    }
}

fn block_of<'a>(rows: &'a RowsByKey, key: &Key) -> Option<&'a Holder> {
    rows.get(key)?
        .iter()
        .find(|row| row.state == State::Blocked && !row.is_settling())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::rules::{self, Rows};
    use crate::lock::{Claimant, Kind, Now, PauseChange, Pauser, Request, Terms, Token, Ttl};

    /// The rows of some keys, and a clock in seconds.
    #[derive(Default)]
    struct Store {
        keys: BTreeMap<Key, Rows>,
        second: u64,
    }

    fn key(name: &str) -> Key {
        Key::from_store(name.to_owned())
    }

    fn pauser(name: &str) -> Pauser {
        Pauser {
            owner: Owner::from_store(name.to_owned()),
            claimant: Claimant::default(),
        }
    }

    /// A key's name decides its role.
    fn plan(owner: &str, names: &[&str]) -> Plan {
        let role = |name| match name {
            "shared" => Role::SharedJob,
            "service" => Role::Service,
            _ => Role::Ordinary,
        };
        let keys = names.iter().map(|&name| (key(name), role(name)));
        Plan::new(
            pauser(owner).owner,
            vec![pauser("outer").owner],
            keys.collect(),
        )
    }

    impl Store {
        fn now(&self) -> Now {
            let clock = 1000 * self.second as i64;
            Now { clock, day: clock }
        }

        fn tick(&self) -> Tick {
            Tick::from_boot(Duration::from_secs(self.second))
        }

        fn at(&mut self, second: u64) -> &mut Self {
            self.second = second;
            self
        }

        fn rows(&mut self, name: &str) -> &mut Rows {
            self.keys.entry(key(name)).or_default()
        }

        fn read(&self) -> RowsByKey {
            let read = |(key, rows): (&Key, _)| (key.clone(), rules::holders(rows, self.now()));
            self.keys.iter().map(read).collect()
        }

        fn start(&mut self, name: &str, slot: u16) {
            let request = Request {
                key: key(name),
                slot,
                ttl: Ttl::nearest_to(Duration::from_secs(3600)),
                terms: Terms::default().shared(),
                owner: Owner::generate(),
                former: Vec::new(),
                yields: false,
                kind: Kind::Run,
                claimant: Claimant::default(),
            };
            let now = self.now();
            rules::acquire(self.rows(name), &request, Token(1), now);
        }

        fn block(&mut self, name: &str, seconds: u64) {
            let (length, now) = (Some(Duration::from_secs(seconds)), self.now());
            rules::block(
                self.rows(name),
                &key(name),
                length,
                &Claimant::default(),
                Token(1),
                now,
            );
        }

        fn write(&mut self, owner: &str, keys: &[Key], change: PauseChange) {
            for key in keys {
                let now = self.now();
                change.apply(self.rows(key.as_str()), key, &pauser(owner), Token(1), now);
            }
        }

        /// Reads once, and makes the writes.
        fn keep(&mut self, plan: &mut Plan) -> Upkeep {
            let upkeep = plan.upkeep(&self.read(), self.tick());
            let owner = plan.owner.to_string();
            self.write(&owner, &upkeep.place, PauseChange::Place);
            self.write(&owner, &upkeep.renew, PauseChange::Extend(PAUSE_TTL));
            self.write(&owner, &upkeep.missing, PauseChange::Extend(PAUSE_TTL));
            plan.note_written(&[&upkeep.place[..], &upkeep.renew].concat(), self.tick());
            plan.note_missing_renewed(&upkeep.missing);
            upkeep
        }

        /// Returns the key that the plan then waits for, or "nothing".
        fn awaited(&mut self, plan: &mut Plan) -> String {
            loop {
                self.keep(plan);
                match plan.next_step(&self.read()) {
                    Step::Claim => assert_eq!(plan.claim(&self.read()), None),
                    Step::WaitFor(row) => return row.grant.key.to_string(),
                    Step::WaitForBlock(key) => panic!("{key} has no block"),
                    Step::RunCommand => return "nothing".to_owned(),
                }
            }
        }

        fn paused_by(&self, owner: &str) -> String {
            let rows = self.read();
            let is_own = |key: &&Key| {
                block_of(&rows, key).is_some_and(|it| it.grant.owner.as_str() == owner)
            };
            Vec::from_iter(self.keys.keys().filter(is_own).map(Key::as_str)).join(" ")
        }

        fn with_pause(names: &[&str]) -> (Self, Plan) {
            let (mut store, mut plan) = (Self::default(), plan("A", names));
            assert_eq!(store.awaited(&mut plan), "nothing");
            (store, plan)
        }
    }

    #[test]
    fn a_shared_job_is_paused_after_the_other_runs_and_then_its_own_of_that_moment() {
        let (mut store, mut plan) = (Store::default(), plan("A", &["job", "service", "shared"]));
        for name in ["job", "service", "shared"] {
            store.start(name, 0);
        }
        assert_eq!(store.awaited(&mut plan), "job");

        store.start("shared", 1);
        store.rows("job").remove(&0);
        assert_eq!(store.awaited(&mut plan), "shared");
        store.start("shared", 2);
        store.rows("shared").remove(&0);
        assert_eq!(store.awaited(&mut plan), "shared");
        assert_eq!(store.paused_by("A"), "job service");

        store.rows("shared").remove(&1);
        assert_eq!(store.awaited(&mut plan), "shared");
        assert_eq!(store.paused_by("A"), "job service shared");
        store.rows("shared").remove(&2);
        assert_eq!(store.awaited(&mut plan), "nothing");
    }

    #[test]
    fn a_pause_takes_no_key_while_another_has_one_unless_that_is_stale() {
        let (mut store, mut first) = Store::with_pause(&["a"]);
        let mut second = plan("B", &["a", "b"]);
        assert_eq!(store.at(89).awaited(&mut second), "a");
        assert!(second.claim(&store.read()).is_some());
        assert_eq!(store.paused_by("B"), "");

        assert_eq!(store.at(90).awaited(&mut second), "nothing");
        assert_eq!(store.paused_by("B"), "a b");
        assert_eq!(store.awaited(&mut first), "a");
        assert_eq!(
            first.resumption(&store.read(), store.tick()),
            Resumption::default()
        );
    }

    #[test]
    fn the_pause_around_the_command_is_neither_awaited_nor_taken_over() {
        let mut store = Store::default();
        store.write("outer", &[key("a")], PauseChange::Place);
        assert_eq!(store.awaited(&mut plan("A", &["a", "b"])), "nothing");
        assert_eq!(store.paused_by("A"), "b");
    }

    #[test]
    fn a_block_is_renewed_every_30_seconds() {
        let (mut store, mut plan) = Store::with_pause(&["a"]);
        let renewals =
            (1..100).filter(|&second| !store.at(second).keep(&mut plan).renew.is_empty());
        assert_eq!(Vec::from_iter(renewals), [30, 60, 90]);
    }

    #[test]
    fn an_unblocked_key_is_not_paused_again() {
        let (mut store, mut plan) = Store::with_pause(&["a", "b"]);
        store.rows("a").clear();
        store.at(200).keep(&mut plan);
        assert_eq!(store.keep(&mut plan).unblocked, [key("a")]);
        assert_eq!(store.at(400).awaited(&mut plan), "nothing");
        assert_eq!(store.paused_by("A"), "b");
    }

    #[test]
    fn a_pause_that_has_lapsed_is_placed_again_even_if_its_row_was_swept() {
        let (mut store, mut plan) = Store::with_pause(&["a", "b"]);
        store.rows("a").clear();
        store.at(300).keep(&mut plan);
        assert_eq!(store.keep(&mut plan).lapsed, [key("a"), key("b")]);
        assert_eq!(store.paused_by("A"), "a b");
    }

    #[test]
    fn an_operators_block_is_followed_by_the_pause_and_never_cut_short() {
        let (mut store, mut plan) = Store::with_pause(&["a"]);
        store.block("a", 60);
        store.at(44).keep(&mut plan);
        assert_eq!(
            plan.resumption(&store.read(), store.tick()),
            Resumption::default()
        );

        store.at(45).keep(&mut plan);
        assert_eq!(store.paused_by("A"), "a");
        let early = plan.resumption(&store.read(), store.at(50).tick());
        assert_eq!(early.shorten, [(key("a"), Duration::from_secs(10))]);
        let late = plan.resumption(&store.read(), store.at(60).tick());
        assert_eq!(late.remove, [key("a")]);
    }
}
