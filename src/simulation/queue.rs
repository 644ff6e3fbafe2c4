//! A queue whose answers the dice choose. It only decides who asks next, so the promises have to
//! hold whatever it says.

use std::time::Duration;

use super::world::{SECOND, World, key};
use crate::store::Place;
use crate::store::contract::Locks as _;
use crate::store::memory::MemoryStore;
use crate::store::queue::QueueStep;

#[derive(Clone, Copy, Debug)]
enum Answer {
    Pause,
    /// The key's rows.
    Rows,
    /// No rows, as from a member of a cluster that lags behind.
    SeemsFree,
}

impl World {
    /// Returns the result of a step that may sleep for `limit`, and how long the step takes.
    pub(super) fn step_in_queue(&mut self, limit: Duration) -> (QueueStep, Duration) {
        let length = self.dice.span(limit.min(2 * SECOND));
        let answers = [Answer::Rows, Answer::Rows, Answer::SeemsFree, Answer::Pause];
        let rows = match self.dice.pick(&answers) {
            Answer::Pause => return (QueueStep::Pause(length), Duration::ZERO),
            Answer::Rows => MemoryStore(&mut self.memory)
                .holders(Some(&key()))
                .expect("memory does not fail"),
            Answer::SeemsFree => Vec::new(),
        };

        let ahead = self.dice.pick(&[None, Some(0), Some(3)]);
        let step = QueueStep::Looked {
            rows,
            place: ahead.map(|ahead| Place { ahead, waiting: 4 }),
            may_try: self.dice.pick(&[true, false]),
            reserved: self
                .dice
                .pick::<&[u16]>(&[&[], &[], &[0], &[1], &[0, 1]])
                .to_vec(),
        };
        (step, length)
    }
}
