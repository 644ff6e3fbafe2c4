//! What a lock costs on each store, beside the tools that people use there.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use crate::report::{Goal, Report};
use crate::servers::Servers;
use crate::support::wait;
use crate::turns::{self, Program, Turns};
use crate::ways::{Way, advisory_lock, dblock, etcdctl, flock, get_lock, redis_cli};

/// How long a program gets to start waiting, because not every tool reports that.
const WAITS: Duration = Duration::from_millis(300);

const HALF: Goal = Goal::Times(0.5);

/// A run with a job that does nothing, and the time from job to job.
pub(crate) fn measure(report: &mut Report) {
    let servers = Servers::start();
    let files = &servers.files;
    let lock = files.path().join("lock");
    let mut stores = servers
        .stores()
        .into_iter()
        .map(|(name, url)| dblock(name, url));

    let baselines = [
        (Goal::Times(2.0), flock(&lock)),
        (HALF, get_lock(&servers.mariadb)),
        (Goal::Times(0.67), advisory_lock(&servers.postgres)),
        (HALF, etcdctl(servers.etcd.port())),
        (HALF, redis_cli(servers.redis[0].port())),
    ];
    for ((goal, baseline), own) in baselines.into_iter().zip(&mut stores) {
        let ways = [own, baseline];
        let (runs, waits) = time(&ways, files.path());
        report.row(
            &format!("{} / {}", ways[0].name, ways[1].name),
            goal,
            &format!(
                "{} / {}; job to job {} / {}",
                runs[0], runs[1], waits[0], waits[1]
            ),
            runs[0].median() / runs[1].median(),
        );
    }

    let ways = Vec::from_iter(stores);
    let (runs, waits) = time(&ways, files.path());
    for ((way, run), wait) in ways.iter().zip(runs).zip(waits) {
        report.note(way.name, &format!("{run}; job to job {wait}"));
    }
}

/// Returns the durations of each way's runs, and of its hand-offs.
fn time(ways: &[Way<'_>], files: &Path) -> (Vec<Turns>, Vec<Turns>) {
    let count = turns::count();
    let programs = ways
        .iter()
        .map(|way| -> Program<'_> { Box::new(|_| (way.run)("true")) });
    let runs = turns::take(programs.collect(), count);
    (runs, hand_off(ways, files, count.div_ceil(20)))
}

/// Measures the time from the end of one job to the start of the next one, which waits for the
/// lock.
pub(crate) fn hand_off(ways: &[Way<'_>], files: &Path, turns: u32) -> Vec<Turns> {
    let mut taken: Vec<Vec<Duration>> = vec![Vec::new(); ways.len()];
    for _ in 0..turns {
        for (way, taken) in ways.iter().zip(&mut taken) {
            let path = |name: &str| files.join(name).display().to_string();
            let [up, gate, stamps] = ["up", "gate", "stamps"].map(path);
            let stamp = format!("date +%s%N >> '{stamps}'");
            let job = format!("> '{up}'; until [ -e '{gate}' ]; do sleep 0.01; done; {stamp}");
            let start = |job: &str| {
                let mut command = (way.run)(job);
                command.stdout(std::process::Stdio::null());
                command.spawn().expect("the program can be started")
            };
            let mut holder = start(&job);
            wait::until("the job to begin", || {
                wait::check(Path::new(&up).exists(), way.name.to_owned())
            });
            let mut next = start(&stamp);
            thread::sleep(WAITS);
            fs::write(&gate, "").expect("a file");
            for program in [&mut holder, &mut next] {
                assert!(program.wait().expect("it ends").success(), "{}", way.name);
            }
            let text = fs::read_to_string(&stamps).expect("both jobs wrote");
            let moments = text.lines().map(|line| line.parse().expect("a time"));
            let moments: Vec<u64> = moments.collect();
            taken.push(Duration::from_nanos(moments[1] - moments[0]));
            for file in [up, gate, stamps] {
                fs::remove_file(file).expect("it is there");
            }
        }
    }
    taken.into_iter().map(Turns::of).collect()
}
