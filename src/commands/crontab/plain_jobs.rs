//! The single question that `--install` asks about all plain jobs, which are those that need no explanation.

use anyhow::Error;

use super::dialogue::Dialogue;
use crate::crontab::Proposal;
use crate::{masking, output};

/// Lists the plain jobs if there are several, and asks about them together.
pub(super) fn decide_together(dialogue: Dialogue, proposals: &mut [Proposal]) -> Result<(), Error> {
    let plain = Vec::from_iter(proposals.iter_mut().filter(|it| it.is_plain()));
    let count = plain.len();
    if count < 2 {
        return Ok(());
    }

    dialogue.blank_line();
    dialogue.say("nothing in these lines ties them to their host");
    for (number, proposal) in (1..).zip(&plain) {
        output::list_item(number, &masking::without_passwords(&proposal.text));
    }

    dialogue.say("if some of them have to run on every host, answer with their numbers");
    let question = "Run them on one host, or on every host? [ONE/every] ";
    let help = format!("  Type one, every, or numbers from 1 to {count}, such as 1 2: ");
    let exceptions = Dialogue::read_answer(question, &help, |answer| exceptions(answer, count))?;

    for (number, proposal) in (1..).zip(plain) {
        proposal.answer(!exceptions.contains(&number));
    }
    Ok(())
}

/// Parses an answer into the numbers of the jobs that keep running on every host.
fn exceptions(answer: &str, count: usize) -> Option<Vec<usize>> {
    if "one".starts_with(answer) {
        return Some(Vec::new());
    }
    if "every".starts_with(answer) || "skip".starts_with(answer) {
        return Some(Vec::from_iter(1..=count));
    }

    let number = |text: &str| text.parse().ok().filter(|it| (1..=count).contains(it));
    let mut numbers = Vec::new();
    for word in answer.replace(',', " ").split_whitespace() {
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        let range = number(first)?..=number(last)?;
        if range.is_empty() {
            return None;
        }
        numbers.extend(range);
    }
    Some(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_names_exceptions_or_is_asked_for_again() {
        assert_eq!(exceptions("", 3), Some(vec![]));
        assert_eq!(exceptions("e", 3), Some(vec![1, 2, 3]));
        assert_eq!(exceptions("skip", 3), Some(vec![1, 2, 3]));
        assert_eq!(exceptions("5, 1-3", 5), Some(vec![5, 1, 2, 3]));
        for slip in ["0", "4", "3-1", "no", "one 2", "2.3"] {
            assert_eq!(exceptions(slip, 3), None, "{slip}");
        }
    }
}
