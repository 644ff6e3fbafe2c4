//! The source of all decisions: a seed, or a script that a search extends.

use std::hash::{Hash, Hasher};
use std::time::Duration;

#[derive(Clone)]
pub(super) struct Dice {
    /// The generator, and the probability of a fault.
    random: Option<(fastrand::Rng, f64)>,
    /// Each choice, and the number of its options. Beyond the end, the first option is taken.
    script: Vec<(u8, u8)>,
    position: usize,
    pub(super) faults_left: u64,
}

impl Dice {
    pub(super) fn seeded(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let rate = [0.01, 0.05, 0.2, 0.5][random.usize(..4)];
        Self {
            random: Some((random, rate)),
            ..Self::scripted(Vec::new(), 40)
        }
    }

    pub(super) fn scripted(script: Vec<(u8, u8)>, faults_left: u64) -> Self {
        Self {
            random: None,
            script,
            position: 0,
            faults_left,
        }
    }

    pub(super) fn script(self) -> Vec<(u8, u8)> {
        self.script
    }

    /// Returns a copy of these dice for each option not taken in the step from `self` to `after`.
    /// Each copy replays the step's choices up to that option, and then takes it.
    pub(super) fn alternatives(&self, after: &Self) -> impl Iterator<Item = Self> {
        (self.script.len()..after.script.len()).flat_map(move |fork| {
            let (_, options) = after.script[fork];
            (1..options).map(move |choice| Self {
                script: [&after.script[..fork], &[(choice, options)]].concat(),
                ..self.clone()
            })
        })
    }

    fn roll(&mut self, options: usize) -> usize {
        if let Some((random, _)) = &mut self.random {
            return random.usize(..options);
        }
        if self.position == self.script.len() {
            self.script.push((0, options as u8));
        }
        self.position += 1;
        self.script[self.position - 1].0.into()
    }

    pub(super) fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.roll(options.len())]
    }

    /// Returns a time up to `most`. A search tries zero, half and the maximum.
    pub(super) fn span(&mut self, most: Duration) -> Duration {
        let steps = if self.random.is_some() { 100 } else { 2 };
        most * self.roll(steps + 1) as u32 / steps as u32
    }

    /// Returns one of the faults, now and then. A higher `rarity` makes them less likely.
    pub(super) fn fault<T: Copy>(&mut self, rarity: f64, faults: &[T]) -> Option<T> {
        let strikes = match &mut self.random {
            _ if self.faults_left == 0 => false,
            Some((random, rate)) => random.f64() * rarity < *rate,
            None => self.roll(2) == 1,
        };
        self.faults_left -= u64::from(strikes);
        strikes.then(|| self.pick(faults))
    }
}

/// Ignores the script, so that equal states reached by different paths hash alike.
impl Hash for Dice {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.faults_left.hash(state);
    }
}
