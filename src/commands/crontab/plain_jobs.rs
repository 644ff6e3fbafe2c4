//! The single question that `--install` asks about all plain jobs, which are those that need no explanation.

use anyhow::Error;

use super::dialogue::Dialogue;
use crate::crontab::Proposal;
use crate::{masking, output};

/// Lists the plain jobs if there are several, and asks about them together.
pub(super) fn ask_about_all_at_once(
    dialogue: Dialogue,
    proposals: &mut [Proposal],
) -> Result<(), Error> {
    let plain: Vec<_> = proposals
        .iter_mut()
        .filter(|proposal| proposal.needs_only_confirmation())
        .collect();
    let lines: Vec<usize> = plain.iter().map(|proposal| proposal.line).collect();
    let [first, second, ..] = lines[..] else {
        return Ok(());
    };

    dialogue.blank_line();
    dialogue.say("dblock proposes to run each of these jobs on one host");
    for proposal in &plain {
        let label = format!("line {}: ", proposal.line);
        output::print_list_item(&label, &masking::without_passwords(&proposal.text));
    }

    dialogue.say("if some of these jobs must run on every host, enter their line numbers");
    let question = "Run them on one host, or on every host? [ONE/every] ";
    let help = format!(
        "  Type 'one', 'every', or line numbers from the list, such as {first} \
        {second}: "
    );
    let exceptions = Dialogue::read_answer(question, &help, |answer| {
        parse_excepted_lines(answer, &lines)
    })?;

    for proposal in plain {
        proposal.apply_answer(!exceptions.contains(&proposal.line));
    }
    Ok(())
}

/// Parses an answer into those of the `lines` whose jobs keep running on every host.
fn parse_excepted_lines(answer: &str, lines: &[usize]) -> Option<Vec<usize>> {
    if "one".starts_with(answer) {
        return Some(Vec::new());
    }
    if "every".starts_with(answer) || "skip".starts_with(answer) {
        return Some(lines.to_vec());
    }

    let listed = |text: &str| text.parse().ok().filter(|line| lines.contains(line));
    let mut chosen = Vec::new();
    for word in answer.replace(',', " ").split_whitespace() {
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        let range = listed(first)?..=listed(last)?;
        if range.is_empty() {
            return None;
        }
        chosen.extend(lines.iter().filter(|line| range.contains(line)));
    }
    Some(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_names_exceptions_or_is_asked_for_again() {
        let lines = [2, 3, 5, 8];
        assert_eq!(parse_excepted_lines("", &lines), Some(vec![]));
        assert_eq!(parse_excepted_lines("e", &lines), Some(lines.to_vec()));
        assert_eq!(parse_excepted_lines("skip", &lines), Some(lines.to_vec()));
        assert_eq!(
            parse_excepted_lines("8, 2-5", &lines),
            Some(vec![8, 2, 3, 5])
        );
        for slip in ["1", "4", "2-4", "3-2", "no", "one 2", "2.3"] {
            assert_eq!(parse_excepted_lines(slip, &lines), None, "{slip}");
        }
    }
}
