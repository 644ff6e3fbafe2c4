//! Runs programs in rotation (A B C, A B C, ...), so that other load affects all of them equally.

use std::fmt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Warm-up rounds, in which caches fill and files are created.
pub(crate) const WARM_UP: u32 = 5;

/// Returns the command for a turn, given its number.
pub(crate) type Program<'a> = Box<dyn Fn(u32) -> Command + 'a>;

/// Durations of one program's turns, sorted.
pub(crate) struct Turns(Vec<Duration>);

impl Turns {
    /// Returns durations that were taken elsewhere.
    pub(crate) fn of(mut durations: Vec<Duration>) -> Self {
        durations.sort();
        Self(durations)
    }

    /// Returns this quantile of the durations.
    fn quantile(&self, part: f64) -> Duration {
        let last = self.0.len() - 1;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            clippy::cast_precision_loss,
            reason = "a place in a short list"
        )]
        let place = (last as f64 * part).round() as usize;
        self.0[place]
    }

    /// Returns the median in milliseconds.
    pub(crate) fn median(&self) -> f64 {
        self.quantile(0.5).as_secs_f64() * 1e3
    }
}

impl fmt::Display for Turns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [low, middle, high] =
            [0.25, 0.5, 0.75].map(|part| self.quantile(part).as_secs_f64() * 1e3);
        write!(f, "{middle:.2} ({low:.2} to {high:.2}) ms")
    }
}

/// Returns how many turns each program gets.
pub(crate) fn count() -> u32 {
    std::env::var("DBLOCK_BENCH_TURNS").map_or(300, |text| {
        let count: u32 = text.parse().expect("DBLOCK_BENCH_TURNS is a whole number");
        count.max(1)
    })
}

/// Runs the programs in rotation, and returns the wall-clock durations of each.
pub(crate) fn take(programs: Vec<Program<'_>>, turns: u32) -> Vec<Turns> {
    let mut taken: Vec<Vec<Duration>> = vec![Vec::new(); programs.len()];
    for turn in 0..WARM_UP + turns {
        for (program, durations) in programs.iter().zip(&mut taken) {
            let mut program = program(turn);
            program.stdin(Stdio::null()).stdout(Stdio::null());
            let begin = Instant::now();
            let status = program.status().expect("the program can be started");
            let took = begin.elapsed();
            assert!(status.success(), "{status}: {program:?}");
            if turn >= WARM_UP {
                durations.push(took);
            }
        }
    }
    taken.into_iter().map(Turns::of).collect()
}
