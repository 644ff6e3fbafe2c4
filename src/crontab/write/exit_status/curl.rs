//! Which errors curl leaves out of its exit status, judged by its arguments.

use super::cause::Cause;
use crate::crontab::judge::requests::{CURL_LETTERS_WITH_VALUE, is_url, value_of_option};
use crate::crontab::read::steps::{ShellStep, is_among};

/// There are too many long options to know them all. After any other, only `http://…` counts as a URL.
const LONG_OPTIONS_BEFORE_URL: &str = "--fail --location --remote-name --show-error --silent --url";
const LONG_OPTIONS_WITH_URL_AS_VALUE: &str = "--data --data-binary --data-raw --data-urlencode \
    --doh-url --preproxy --proxy --referer --user-agent";

pub(super) fn ignored_errors(step: &ShellStep) -> Option<Cause> {
    let words = Vec::from_iter(step.arguments());
    let has = |options| has_option(step.arguments(), options);
    // As in `curl $OPTIONS URL`.
    let has_unknown_options = matches!(&words[..], [first, _, ..] if is_only_variable(first));
    // The script may test the code by itself.
    let prints_code = has("-w --write-out")
        && (words.iter()).any(|word| word.contains("_code}") || word.contains("%{json}"));
    if !step.is_one_of("curl") || has_unknown_options || prints_code || has("-K --config") {
        return None;
    }
    let mut requests = words.split(|word| is_among("-: --next", word));
    if !requests.all(fails_after_http_error) {
        Some(Cause::HttpError)
    } else if has_several_transfers(&words) && !has("--fail-early -Z --parallel") {
        Some(Cause::SeveralUrls)
    } else {
        None
    }
}

pub(super) fn has_option<'a>(mut words: impl Iterator<Item = &'a str>, options: &str) -> bool {
    words.any(|word| value_of_option("curl", options, word, "").is_some())
}

fn is_only_variable(word: &str) -> bool {
    word.starts_with('$') && !word.contains('/')
}

fn fails_after_http_error(request: &[&str]) -> bool {
    let is_of_other_protocol = |word: &&str| {
        word.split_once("://").is_some_and(|(scheme, _)| {
            scheme.chars().all(|it| it.is_ascii_alphabetic()) && !scheme.starts_with("http")
        })
    };
    has_option(request.iter().copied(), "-f --fail --fail-with-body")
        || request.iter().any(is_of_other_protocol)
}

fn has_several_transfers(words: &[&str]) -> bool {
    let with_previous = || words.iter().zip([&""].into_iter().chain(words));
    let urls = with_previous().filter(|(word, previous)| is_requested(word, previous));
    let urls = Vec::from_iter(urls.map(|(word, _)| word));
    let uploads = with_previous().filter(|(_, previous)| is_among("-T --upload-file", previous));
    let mut names = urls.iter().copied().chain(uploads.map(|(word, _)| word));
    urls.len() > 1
        || (names.any(|it| is_pattern(it)) && !has_option(words.iter().copied(), "-g --globoff"))
}

/// Returns whether a word is a URL to request, and not the value of the `previous` one.
fn is_requested(word: &str, previous: &str) -> bool {
    let is_value = if previous.starts_with("--") {
        is_among(LONG_OPTIONS_WITH_URL_AS_VALUE, previous)
            || !(is_url(word) || is_among(LONG_OPTIONS_BEFORE_URL, previous))
    } else {
        // In `-m5`, the value is a part of the same word.
        let takes_value = |letter| CURL_LETTERS_WITH_VALUE.contains(letter);
        previous.starts_with('-') && previous.find(takes_value) == Some(previous.len() - 1)
    };
    !is_value && word.contains('/') && !word.starts_with(['-', '/'])
}

/// Returns whether curl makes several names of one, as it does with `{a,b}` and `[1-9]`.
fn is_pattern(name: &str) -> bool {
    let without_variables = name.replace("${", "");
    let has_group = |opening, closing, separator| {
        let groups = without_variables.split(opening).skip(1);
        (groups.filter_map(|it| it.split_once(closing))).any(|(group, _)| group.contains(separator))
    };
    has_group('{', '}', ',') || has_group('[', ']', '-')
}
