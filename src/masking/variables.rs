//! Finds the values of secret environment variables, wherever they appear. Pure.

use super::names::Value;
use super::rules::Rules;
use super::spans::Secrets;

/// A shorter value, such as `true` or `admin`, would also match harmless text.
const VALUE_BYTES_MIN: usize = 8;

/// The shell's directories, whose names only look like `MYSQL_PWD`.
const DIRECTORIES: [&str; 2] = ["PWD", "OLDPWD"];

/// The values of the variables whose names mark them as secrets. It has no `Debug`, so that
/// nothing prints them.
#[derive(Default)]
pub(crate) struct SecretValues(Vec<String>);

impl SecretValues {
    pub(crate) fn from_variables(variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let values = variables
            .into_iter()
            .filter(|(name, value)| is_secret_variable(name, value))
            .map(|(_, value)| without_padding(&value).to_owned())
            .collect();
        Self(values)
    }

    /// Returns the values as they appear in a text that has been through `transform`.
    pub(crate) fn transformed(&self, transform: impl Fn(&str) -> String) -> Self {
        Self(self.0.iter().map(|value| transform(value)).collect())
    }

    pub(super) fn find_in_text(&self, text: &str) -> Secrets {
        self.0
            .iter()
            .filter(|value| !value.is_empty())
            .flat_map(|value| text.match_indices(value.as_str()))
            .map(|(at, value)| at..at + value.len())
            .collect()
    }

    /// Returns the secrets in each word. A value may span several words, because the shell splits an
    /// unquoted `$PASSPHRASE` at its spaces.
    pub(super) fn find_in_words(&self, words: &[String]) -> Vec<Secrets> {
        let line = words.join(" ");
        let split = self.transformed(|value| Vec::from_iter(value.split_whitespace()).join(" "));
        let found = [self.find_in_text(&line), split.find_in_text(&line)].concat();

        let mut spans = Vec::with_capacity(words.len());
        let mut start = 0;
        for word in words {
            spans.push(start..start + word.len());
            start += word.len() + 1;
        }

        let mut secrets = vec![Secrets::new(); words.len()];
        for secret in found {
            let first = spans.partition_point(|word| word.end <= secret.start);
            let end = spans.partition_point(|word| word.start < secret.end);
            for index in (first..end).filter(|&index| !spans[index].is_empty()) {
                let word = &spans[index];
                let from = secret.start.max(word.start) - word.start;
                secrets[index].push(from..secret.end.min(word.end) - word.start);
            }
        }
        secrets
    }
}

fn is_secret_variable(name: &str, value: &str) -> bool {
    value.len() >= VALUE_BYTES_MIN
        && !DIRECTORIES.contains(&name)
        && Rules::Current.is_secret(name, Value::new(value))
}

/// A value that was read from a file often ends with a newline, which its users strip.
fn without_padding(value: &str) -> &str {
    let trimmed = value.trim();
    if trimmed.len() < VALUE_BYTES_MIN {
        return value;
    }
    trimmed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::masking::mask_with_values;

    fn masked(name: &str, value: &str, words: &[&str]) -> Vec<String> {
        let values = SecretValues::from_variables([(name.to_owned(), value.to_owned())]);
        let words: Vec<_> = words.iter().map(|&word| word.to_owned()).collect();
        mask_with_values(&words, &values)
    }

    #[test]
    fn only_long_values_with_secret_names_are_masked() {
        for (name, value, is_secret) in [
            ("API_TOKEN", "12345678", true),
            ("API_TOKEN", "éééé", true),
            ("SECRET_KEY_BASE", "tulip4711", true),
            ("MYSQL_PWD", "tulip4711", true),
            ("API_TOKEN", "1234567", false),
            ("TOKEN_URL", "tulip4711", false),
            ("REGION", "tulip4711", false),
            ("DBLOCK_KEY", "nightly-report", false),
            ("PWD", "/srv/c++/build", false),
            ("OLDPWD", "/srv/c++/build", false),
        ] {
            let shown = if is_secret { "***" } else { value };
            let word = format!("/cron/{value}/start");
            let expected = [format!("/cron/{shown}/start")];
            assert_eq!(masked(name, value, &[&word]), expected, "{name}");
        }
    }

    #[test]
    fn a_value_is_masked_however_the_shell_has_split_it() {
        let value = "correct  horse\n";
        let split = masked("PASSPHRASE", value, &["x", "a=correct", "horse/b", "y"]);
        assert_eq!(split, ["x", "a=***", "***/b", "y"]);
        let quoted = masked("PASSPHRASE", value, &["x", "correct  horse"]);
        assert_eq!(quoted, ["x", "***"]);
    }

    #[test]
    fn a_value_that_the_other_rules_mask_in_part_is_masked_whole() {
        let words = ["https://h/?token=tulip&4711&page=2"];
        let expected = ["https://h/?token=***&page=2"];
        assert_eq!(masked("API_TOKEN", "tulip&4711", &words), expected);
    }
}
