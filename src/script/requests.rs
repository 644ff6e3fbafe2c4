//! What the arguments of curl or wget show about a request: its URL, and whether it transfers a file.

use super::shell::with_placeholders;
use super::steps::{ShellStep, is_among};

/// The letters of the short options that take a value.
pub(crate) const CURL_LETTERS_WITH_VALUE: &str = "AbcCdDeEFHKmoPQrtTuUwxXyYz";
const WGET_LETTERS_WITH_VALUE: &str = "aABDeiIlnoOPQRtTUwX";

/// The options of both programs whose values are sent as the body.
const DATA_OPTIONS: &str = "-d --data --data-ascii --data-binary --data-raw --data-urlencode --json \
    --post-data --body-data";

/// Returns whether a request uploads a file, or saves one.
pub(crate) fn transfers_file(request: &ShellStep) -> bool {
    let program = request.program();
    let (takes_file, implies_file) = match program {
        "curl" => (
            "-T -o --upload-file --output",
            "-K -O --config --remote-name",
        ),
        _ => (
            "-O -P --output-document --directory-prefix --post-file --body-file",
            "-m -r -N --mirror --recursive",
        ),
    };

    let has = |options| values_of_option(request, options).next().is_some();
    has(implies_file)
        || values_of_option(request, takes_file).any(is_file)
        || (saves_by_default(request) && request.arguments().any(names_file))
        || values_of_option(request, DATA_OPTIONS).any(|data| data.starts_with('@'))
        || values_of_option(request, "--data-urlencode").any(urlencode_reads_file)
        || request.arguments().any(is_file_reference)
        || arguments_except_url(request).any(has_file_substitution)
}

/// Returns whether wget saves its answer, and only the shell knows from which URL.
pub(crate) fn may_download(request: &ShellStep) -> bool {
    saves_by_default(request) && !request.arguments().any(is_url)
}

fn saves_by_default(request: &ShellStep) -> bool {
    let mut other_outputs = values_of_option(request, "--spider -O --output-document");
    request.program() == "wget" && other_outputs.next().is_none()
}

/// Returns whether a value of `--data-urlencode` reads a file: `NAME@FILE` does, `NAME=TEXT` does
/// not.
fn urlencode_reads_file(data: &str) -> bool {
    data.split('=')
        .next()
        .is_some_and(|name| name.contains('@'))
}

/// Returns whether an argument makes curl read a file: `@FILE`, `NAME=@FILE` or `NAME=<FILE`.
fn is_file_reference(word: &str) -> bool {
    word.starts_with('@') || word.contains("=@") || word.contains("=<")
}

fn has_file_substitution(word: &str) -> bool {
    word.contains("$(cat ") || word.contains("`cat ") || word.contains("$(<")
}

pub(crate) fn is_file(path: &str) -> bool {
    !path.starts_with("/dev/") && !["", "-"].contains(&path)
}

/// Returns the arguments in which a substitution may supply something to send. In the URL, it usually only supplies
/// an address or an id, as in a ping.
pub(crate) fn arguments_except_url(request: &ShellStep) -> impl Iterator<Item = &str> {
    request
        .arguments()
        .filter(|word| !is_url(&as_url(word)))
        .chain(values_of_option(request, DATA_OPTIONS))
}

pub(crate) fn is_url(word: &str) -> bool {
    word.starts_with("http://") || word.starts_with("https://")
}

/// Returns whether a word is a URL whose path ends in a name such as `data.csv` or `cron.php`.
pub(crate) fn names_file(word: &str) -> bool {
    last_path_segment(&as_url(word)).is_some_and(|name| name.contains('.'))
}

fn last_path_segment(url: &str) -> Option<&str> {
    let without_query = url.split('?').next()?;
    let (_scheme, address) = without_query.split_once("://")?;
    let (_, segment) = address.rsplit_once('/')?;
    Some(segment)
}

/// Returns how a word may look after command substitution. A leading substitution is assumed to
/// supply the scheme and the server.
fn as_url(word: &str) -> String {
    let begins_with_command = word.starts_with("$(") || word.starts_with('`');
    let scheme = if begins_with_command { "https://" } else { "" };
    scheme.to_owned() + &with_placeholders(word)
}

/// Returns what follows each of these options among the arguments of a step.
pub(crate) fn values_of_option<'a>(
    step: &'a ShellStep,
    options: &'a str,
) -> impl Iterator<Item = &'a str> {
    let next_words = step.arguments().skip(1).chain([""]);
    step.arguments()
        .zip(next_words)
        .filter_map(|(word, next)| value_of_option(step.program(), options, word, next))
}

/// Returns what follows one of a program's `options`, if the word has one: the rest of the word, or the next word.
pub(crate) fn value_of_option<'a>(
    program: &str,
    options: &str,
    word: &'a str,
    next: &'a str,
) -> Option<&'a str> {
    if word.starts_with("--") {
        let (name, value) = word.split_once('=').unwrap_or((word, next));
        return is_among(options, name).then_some(value);
    }

    let letters_with_value = match program {
        "curl" => CURL_LETTERS_WITH_VALUE,
        "wget" => WGET_LETTERS_WITH_VALUE,
        _ => "",
    };
    for (at, c) in word.strip_prefix('-')?.char_indices() {
        if is_among(options, &format!("-{c}")) {
            let rest = &word[at + 2..];
            return Some(if rest.is_empty() { next } else { rest });
        }
        // The rest of `-XPOST` is a value, and no further options.
        if letters_with_value.contains(c) || !c.is_ascii_alphabetic() {
            break;
        }
    }
    None
}
