//! Feeds parsers with damaged copies of valid input. None may panic, hang or fill the memory.
//!
//! The targets are in the files `fuzz.rs` beside the parsers, and `tests/fuzz` runs them for
//! longer. Each input follows from a seed of its own, so one number replays a failure.

pub(crate) mod proportion;

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use nix::time::{ClockId, clock_gettime};

use crate::system::clock;

/// How many bytes one input may allocate at a time.
const MEMORY: isize = 16 << 20;
/// How much processor time one input may take.
const CPU_TIME: Duration = Duration::from_secs(10);
/// How long to wait for an input that never ends. tests/run gives the unit tests the lowest
/// priority, so on a busy machine they may get less than a hundredth of a processor.
const TIMEOUT: Duration = Duration::from_secs(600);

const WORDS: &str = "\0|\n|\r\n| |\t|\"|'|\\|-|.|ä|٣|€|🔒|\u{a0}|\u{feff}";
const BYTES: &[u8] = b"\0\x01\x02\x14\x7f\x80\x81\x82\xfb\xfc\xfd\xfe\xff";
const NUMBERS: &str = "0|1|-1|60|255|65534|65536|2147483648|253402207200000|9223372036854775807|\
                       -9223372036854775808|18446744073709551615|18446744073709551616|1e308";

/// Tries `count` mutations of the samples, with the help of `words`, which `|` separates.
/// The target returns whether its parser has accepted the input.
#[expect(clippy::print_stdout, reason = "figures for whoever runs the test")]
pub(crate) fn bytes(
    count: u64,
    samples: &[impl AsRef<[u8]>],
    words: &'static str,
    target: impl Fn(&[u8]) -> bool + Send + 'static,
) {
    let name = thread::current().name().unwrap_or_default().to_owned();
    let samples: Vec<Vec<u8>> = samples.iter().map(|it| it.as_ref().into()).collect();
    for sample in &samples {
        assert!(target(sample), "refused: {}", sample.escape_ascii());
    }
    let input = move |seed| mutation(&mut Rng::with_seed(seed), &samples, words);
    let (first, begun) = (setting("SEED").unwrap_or(0), clock::now());
    let end = setting("FUZZ_SECONDS").map(|seconds| begun + Duration::from_secs(seconds));
    let done = Arc::new(AtomicU64::new(0));
    let (report, reports) = mpsc::channel();
    let work = {
        let (done, input) = (Arc::clone(&done), input.clone());
        move || {
            let mut accepted = 0;
            loop {
                let input = input(first + done.load(Relaxed));
                USED.set(Some((0, 0)));
                let time = cpu_time(|| accepted += u64::from(target(&input)));
                let (_, peak) = USED.take().unwrap_or_default();
                assert!(peak <= MEMORY, "{peak} bytes were allocated");
                assert!(time <= CPU_TIME, "{time:?} of processor time were used");
                let done = done.fetch_add(1, Relaxed) + 1;
                if end.map_or(done >= count, |end| clock::now() >= end) {
                    // Its files must be gone before the test ends.
                    drop(target);
                    return report.send((done, accepted));
                }
            }
        }
    };
    thread::Builder::new().spawn(work).expect("a thread");
    let (done, accepted) = loop {
        let before = done.load(Relaxed);
        let failure = match reports.recv_timeout(TIMEOUT) {
            Ok(figures) => break figures,
            Err(mpsc::RecvTimeoutError::Disconnected) => "failed",
            Err(_) if done.load(Relaxed) == before => "hangs, or allocates without bound",
            Err(_) => continue,
        };
        let seed = first + done.load(Relaxed);
        panic!(
            "{failure}; replay with: DBLOCK_TEST_SEED={seed} tests/fuzz 0 {name}\ninput: b\"{}\"",
            input(seed).escape_ascii()
        );
    };
    let (seconds, share) = ((clock::now() - begun).as_secs_f64(), accepted * 100 / done);
    println!("{name}: seed {first}, {seconds:.1} s, {done} executions, {share}% accepted");
    assert!(done < count || share >= 2, "too few inputs were accepted");
}

/// The same as [`bytes`], for a parser of UTF-8.
pub(crate) fn text(
    count: u64,
    samples: &[impl AsRef<[u8]>],
    words: &'static str,
    target: fn(&str) -> bool,
) {
    bytes(count, samples, words, move |input| {
        target(&String::from_utf8_lossy(input))
    });
}

fn mutation(dice: &mut Rng, samples: &[Vec<u8>], words: &str) -> Vec<u8> {
    let word = |dice: &mut Rng, words: &str| -> Vec<u8> {
        let words: Vec<_> = words.split('|').collect();
        words[dice.usize(..words.len())].into()
    };
    let mut input = samples[dice.usize(..samples.len())].clone();
    for _ in 0..[1, 1, 2, 3, 8][dice.usize(..5)] {
        let mut at = dice.usize(..=input.len());
        let span = dice.usize(1..=16).min(input.len() - at);
        let (removed, inserted) = match dice.u8(..12) {
            0 => (1, vec![dice.u8(..)]),
            1 => (1, vec![input.get(at).unwrap_or(&0) ^ (1 << dice.u8(..8))]),
            2 | 3 => {
                let width = [1, 1, 4, 8][dice.usize(..4)];
                (width, vec![BYTES[dice.usize(..BYTES.len())]; width])
            }
            4 => (span, Vec::new()),
            5 => (input.len(), Vec::new()),
            6 => (0, input[at..at + span].repeat(1 << dice.u8(..9))),
            7 => {
                let other = &samples[dice.usize(..samples.len())];
                (input.len(), other[dice.usize(..=other.len())..].to_vec())
            }
            8 => (0, word(dice, WORDS)),
            9 => (dice.usize(..2) * span, word(dice, words)),
            _ => {
                at += input[at..].iter().position(u8::is_ascii_digit).unwrap_or(0);
                let digits = input[at..].iter().take_while(|it| it.is_ascii_digit());
                (digits.count(), word(dice, NUMBERS))
            }
        };
        input.splice(at..input.len().min(at + removed), inserted);
    }
    input
}

/// Returns the time for which this thread has run, which other processes do not lengthen.
fn cpu_time(work: impl FnOnce()) -> Duration {
    let now = || Duration::from(clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("a clock"));
    let start = now();
    work();
    now() - start
}

#[expect(clippy::disallowed_methods, reason = "a setting of the test")]
fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(format!("DBLOCK_TEST_{name}")).ok()?;
    Some(text.parse().expect("a number"))
}

thread_local! {
    /// The bytes that the current input has allocated, now and at most. Other tests run in
    /// the same process, so each thread counts for itself.
    static USED: Cell<Option<(isize, isize)>> = const { Cell::new(None) };
}

fn account(change: isize) {
    let Some((now, peak)) = USED.get() else {
        return;
    };
    let now = now.saturating_add(change);
    USED.set(Some((now, peak.max(now))));
    // An allocator must not panic, and a refusal would abort the process without the seed.
    if now > 16 * MEMORY && !thread::panicking() {
        clock::pause(Duration::MAX);
    }
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

#[expect(unsafe_code, reason = "only an allocator sees all allocations")]
// SAFETY: the system's allocator does the work, and counting neither allocates nor unwinds.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        account(layout.size().cast_signed());
        // SAFETY: the caller has the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        account(-layout.size().cast_signed());
        // SAFETY: the block came from `System`, with this layout.
        unsafe { System.dealloc(block, layout) }
    }
}
