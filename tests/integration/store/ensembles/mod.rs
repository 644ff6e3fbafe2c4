//! Clusters of etcd and ZooKeeper whose members hang, are cut off, lag or lose their data.

mod members;
mod wrong_servers;

use std::thread;
use std::time::{Duration, Instant};

use dblock::internal::lock::{Grant, Ttl};
use dblock::internal::store::{Acquired, Backend, Limits, Renewed, Revive};

use self::members::{Ensemble, Kind};
use super::contract;
use crate::lock::pairs_of_users::Table;
use crate::support::turns::{dblock, let_go, run};
use crate::support::{assert_promise, cleanup, wait};

/// After this time a job with the default TTL was stopped, unless its lease was renewed.
const UNRENEWED: Duration = Duration::from_secs(22);

/// Checks that jobs keep their locks through a fault, whichever member they use.
fn assert_jobs_survive(ensemble: &Ensemble, fault: impl FnOnce()) {
    let files = cleanup::directory();
    let run = |first: usize| {
        let run = dblock(&ensemble.url_from(first)).cwd(files.path());
        run.args(["run", "--key", &format!("k{first}")])
    };
    let job = "echo $$; until [ -e gate ]; do sleep 0.5; done";
    let mut holders = [0, 1, 2].map(|first| run(first).job(job).start());
    for holder in &mut holders {
        holder.job();
    }
    let next = |first| run(first).args(["--wait", "90s"]).job("test -e gate");
    let waiters = [0, 1, 2].map(|first| next(first).start());
    // Before their first answer they wait only for --connect-timeout.
    wait::until("the waiters to be seen", || {
        let status = dblock(&ensemble.url_from(0)).args(["status", "--json"]);
        let rows = status.run().json();
        wait::check(
            (0..3).all(|row| rows[row]["waiters"][0].is_object()),
            rows.to_string(),
        )
    });
    fault();
    let end = Instant::now() + UNRENEWED;
    while Instant::now() < end {
        for running in holders.iter().chain(&waiters) {
            running.assert_running();
        }
        thread::sleep(Duration::from_millis(200));
    }
    for running in holders.into_iter().chain(waiters) {
        let_go(running, files.path());
    }
}

fn a_hung_follower_stops_no_job(ensemble: &Ensemble) {
    assert_jobs_survive(ensemble, || ensemble.members[ensemble.follower()].freeze());
}

fn a_hung_leader_stops_no_job(ensemble: &Ensemble) {
    assert_jobs_survive(ensemble, || ensemble.members[ensemble.leader()].freeze());
}

fn an_isolated_follower_stops_no_job(ensemble: &Ensemble) {
    assert_jobs_survive(ensemble, || ensemble.network.cut(ensemble.follower()));
}

fn an_isolated_leader_stops_no_job(ensemble: &Ensemble) {
    assert_jobs_survive(ensemble, || ensemble.network.cut(ensemble.leader()));
}

/// A holder of the one key that renews only when the test says so.
struct Holder(Box<dyn Backend>, Grant);

fn ttl() -> Ttl {
    Ttl::new(Duration::from_secs(40)).expect("a TTL")
}

impl Holder {
    fn new(url: &str) -> Self {
        let endpoint = dblock::internal::store::endpoint(url, None).expect("a URL");
        let mut store = endpoint.open(Limits::for_command(wait::LIMIT));
        match store.acquire(&contract::request("k", ttl())) {
            Ok(Acquired::Granted(grant)) => Self(store, grant),
            other => panic!("{other:?}"),
        }
    }

    fn renews(&mut self) -> bool {
        let renewed = wait::until("an answer", || {
            let renewed = self.0.renew(&self.1, ttl(), Revive::Allowed);
            renewed.map_err(|error| error.to_string())
        });
        renewed == Renewed::Extended
    }
}

#[track_caller]
fn assert_grants_nothing(ensemble: &Ensemble, member: usize) {
    let run = run(&ensemble.url(&[member]), &["--connect-timeout", "2s"]);
    let output = run.job("echo two").run();
    assert_promise!(output.text().is_empty(), "a second job ran");
}

fn a_member_that_lags_grants_nothing(ensemble: &Ensemble) {
    let (leader, behind) = (ensemble.leader(), ensemble.follower());
    ensemble.network.cut(behind);
    let mut holder = Holder::new(&ensemble.url_from(leader));
    assert_grants_nothing(ensemble, behind);
    ensemble.network.mend(behind);
    assert_grants_nothing(ensemble, behind);
    ensemble.wait_until_ready();
    run(&ensemble.url(&[behind]), &[])
        .job("true")
        .run()
        .code(75);
    assert!(holder.renews());
}

/// A ZooKeeper member gets the data from its leader. An etcd member stays out until it is added
/// again.
fn one_member_that_loses_data_loses_no_lock(ensemble: &Ensemble) {
    let member = ensemble.follower();
    ensemble.save(member);
    let mut holder = Holder::new(&ensemble.url_from(member));
    for lose in [Ensemble::restore, Ensemble::wipe] {
        lose(ensemble, member);
        ensemble.members[member].start_again();
        let run = run(&ensemble.url(&[member]), &["--wait", "8s"]);
        let output = run.job("echo two").run();
        assert_promise!(output.text().is_empty(), "a second job ran");
        assert!(holder.renews());
    }
}

/// The second holder cannot see the first. Their locks may even have the same version.
fn assert_the_first_holder_yields(ensemble: &Ensemble, lose: fn(&Ensemble, usize)) {
    let mut first = Holder::new(&ensemble.url_from(0));
    (0..3).for_each(|member| lose(ensemble, member));
    for member in &ensemble.members {
        member.start_again();
    }
    ensemble.wait_until_ready();
    let mut second = Holder::new(&ensemble.url_from(0));
    assert_promise!(!first.renews(), "it has renewed the lock of another holder");
    assert!(second.renews());
}

fn a_holder_learns_that_all_were_restored(ensemble: &Ensemble) {
    (0..3).for_each(|member| ensemble.save(member));
    assert_the_first_holder_yields(ensemble, Ensemble::restore);
}

fn a_holder_learns_that_all_started_empty(ensemble: &Ensemble) {
    assert_the_first_holder_yields(ensemble, Ensemble::wipe);
}

fn the_doctor_counts_voters(ensemble: &Ensemble) {
    let doctor = dblock(&ensemble.url(&[0])).args(["doctor", "--json"]);
    let found = doctor.run().json();
    let mut all = found.as_array().expect("findings").iter();
    let is_fine = all.any(|one| one["seen"] == "voting servers: 3" && one["severity"] == "ok");
    assert!(is_fine, "{found}");
}

fn pairs_of_users_keep_their_promises(ensemble: &Ensemble) {
    let table = Table::new(&[0, 1, 2].map(|first| ensemble.url_from(first)));
    let behind = &ensemble.members[ensemble.follower()];
    table.play_while_lagging(|| behind.freeze(), |()| behind.thaw());
    table.play_during("restarted", || {
        let leader = &ensemble.members[ensemble.leader()];
        leader.kill();
        leader.start_again();
        ensemble.wait_until_ready();
    });
}

macro_rules! on_both {
    ($($test:ident),+ $(,)?) => {
        on_both!(etcd: Etcd, $($test),+);
        on_both!(zookeeper: ZooKeeper, $($test),+);
    };
    ($module:ident: $kind:ident, $($test:ident),+) => {
        mod $module {
            $(
                #[test]
                #[ignore = "needs network namespaces and minutes; use tests/matrix"]
                fn $test() {
                    super::$test(&super::Ensemble::start(super::Kind::$kind));
                }
            )+
        }
    };
}

on_both!(
    a_hung_follower_stops_no_job,
    a_hung_leader_stops_no_job,
    an_isolated_follower_stops_no_job,
    an_isolated_leader_stops_no_job,
    a_member_that_lags_grants_nothing,
    one_member_that_loses_data_loses_no_lock,
    a_holder_learns_that_all_were_restored,
    a_holder_learns_that_all_started_empty,
    the_doctor_counts_voters,
    pairs_of_users_keep_their_promises,
);
