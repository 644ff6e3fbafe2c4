//! Reads what the wrappers have noted. Each line has a number and a status, or another event.

use super::wrapper::{LOOP_BEGINS, REDIRECTED, REDIRECTING};

pub(super) struct ObservedStep {
    /// Its program, or the script of an interpreter. It has no arguments, which may be secret.
    pub name: String,
    /// The statuses with which it has not failed.
    pub excused: Vec<u8>,
    pub retry: Option<Retry>,
    /// See [`HiddenFailure::only_warns`].
    pub only_warns: bool,
}

/// A loop that tries a step again, so that only the last try counts.
#[derive(Clone, Copy)]
pub(super) struct Retry {
    /// The number with which the loop notes that it begins, if an outer loop repeats it.
    pub loop_number: usize,
    /// Whether an outer loop starts it in the background, so that the notes of its tries are mixed.
    pub is_concurrent: bool,
}

#[derive(Debug)]
pub(crate) struct HiddenFailure {
    pub step: FailedStep,
    /// Whether the run still counts as a success.
    pub only_warns: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FailedStep {
    pub name: String,
    pub failure: Failure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Exited(u8),
    /// The shell could not open a file for the step, and so has not started it.
    Redirection,
}

type Note<'a> = (usize, &'a str);

pub(super) fn first_failure(steps: &[ObservedStep], text: &str) -> Option<HiddenFailure> {
    let notes: Vec<_> = text.lines().filter_map(parse_note).collect();
    let failures = steps.iter().enumerate().filter_map(|(number, step)| {
        let (position, failure) =
            failed_redirection(number, &notes).or_else(|| failed_status(step, number, &notes))?;
        Some((position, step, failure))
    });

    let (_, step, failure) =
        failures.min_by_key(|(position, step, _)| (step.only_warns, *position))?;
    Some(HiddenFailure {
        step: FailedStep {
            name: step.name.clone(),
            failure,
        },
        only_warns: step.only_warns,
    })
}

fn parse_note(line: &str) -> Option<Note<'_>> {
    let (number, event) = line.split_once(' ')?;
    Some((number.parse().ok()?, event))
}

fn count(notes: &[Note<'_>], wanted: Note<'_>) -> usize {
    notes.iter().filter(|note| **note == wanted).count()
}

/// Like `failed_status`, this returns the position of the note too.
fn failed_redirection(number: usize, notes: &[Note<'_>]) -> Option<(usize, Failure)> {
    let attempt = (number, REDIRECTING);
    let position = notes.iter().rposition(|note| *note == attempt)?;
    let has_failed = count(notes, attempt) > count(notes, (number, REDIRECTED));
    has_failed.then_some((position, Failure::Redirection))
}

fn failed_status(
    step: &ObservedStep,
    number: usize,
    notes: &[Note<'_>],
) -> Option<(usize, Failure)> {
    let mut failure = None;
    let mut last_try_failed = false;
    let mut successes = 0;
    for (position, &(of, event)) in notes.iter().enumerate() {
        if of == number
            && let Ok(status) = event.parse()
        {
            last_try_failed = !step.excused.contains(&status);
            if last_try_failed {
                failure = Some((position, Failure::Exited(status)));
            } else {
                successes += 1;
            }
        }

        let is_final = step.retry.is_none_or(|retry| {
            !retry.is_concurrent && (of, event) == (retry.loop_number, LOOP_BEGINS)
        });
        if last_try_failed && is_final {
            return failure;
        }
    }

    let has_given_up = match step.retry {
        Some(retry) if retry.is_concurrent => {
            last_try_failed || successes < count(notes, (retry.loop_number, LOOP_BEGINS))
        }
        _ => last_try_failed,
    };
    failure.filter(|_| has_given_up)
}
