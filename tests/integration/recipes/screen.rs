//! Compares what a terminal shows with what a page of the manual has in its place.

/// Returns the commands of a console block, and all of its output.
pub(super) fn session(block: &str) -> (Vec<&str>, String) {
    let (commands, output): (Vec<_>, Vec<_>) =
        block.lines().partition(|line| line.starts_with("$ "));
    let commands = commands.into_iter().map(|line| &line[2..]).collect();
    let output = output.into_iter().flat_map(|line| [line, "\n"]);
    (commands, output.collect())
}

/// Returns whether a screen has the words of the page. Those that depend on the time may differ, and so may
/// those that contain one of the `placeholders`.
pub(super) fn is_like(screen: &str, page: &str, placeholders: &[&str]) -> bool {
    let [screen, page] = [screen, page].map(|text| Vec::from_iter(text.split_whitespace()));
    let may_differ =
        |word: &str| depends_on_time(word) || placeholders.iter().any(|name| word.contains(name));
    let mut pairs = screen.iter().zip(&page);
    screen.len() == page.len() && pairs.all(|(seen, word)| seen == word || may_differ(word))
}

/// Returns whether a word is a day, a time of day, a duration or a pid.
fn depends_on_time(word: &str) -> bool {
    let word = word.trim_end_matches([',', ';', ')']);
    let digits = word.chars().filter(char::is_ascii_digit).count();
    let is_day = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].contains(&word);
    is_day || digits > 3 || (digits > 0 && word.ends_with('s'))
}
