//! Prometheus' text format.

use std::fmt::Display;
use std::time::Duration;

use crate::output::text::sanitize;
use crate::system::moment::AnyTime;

/// The labels of a series, in braces, and its value.
pub(super) type Sample = (String, String);

/// The name of a metric, its help text, and its series.
pub(super) type Metric = (&'static str, &'static str, Vec<Sample>);

/// Reads a line such as `name{key="a"} 1.5`.
pub(super) fn parse_sample(line: &str, name: &str) -> Option<Sample> {
    let (labels, value) = line.strip_prefix(name)?.rsplit_once(' ')?;
    if !labels.starts_with('{') || value.parse::<f64>().is_err() {
        return None;
    }
    Some((labels.to_owned(), value.to_owned()))
}

pub(super) fn format_metrics(metrics: Vec<Metric>) -> String {
    let mut text = String::new();
    for (name, help, samples) in metrics {
        // Only Prometheus' counters may have this suffix.
        let kind = if name.ends_with("_total") {
            "counter"
        } else {
            "gauge"
        };
        text += &format!("# HELP {name} {help}\n# TYPE {name} {kind}\n");
        for (labels, value) in samples {
            text += &format!("{name}{labels} {value}\n");
        }
    }
    text
}

pub(super) fn format_seconds(duration: Duration) -> String {
    format!("{:.3}", duration.as_secs_f64())
}

pub(super) fn format_timestamp(at: impl AnyTime) -> String {
    let millis = at.to_unix_millis();
    format!("{}.{:03}", millis.div_euclid(1000), millis.rem_euclid(1000))
}

pub(super) fn sample(labels: &[(&str, &dyn Display)], value: impl Display) -> Sample {
    let mut pairs = Vec::new();
    for (name, text) in labels {
        let escaped = sanitize(&text.to_string())
            .replace('\\', r"\\")
            .replace('"', "\\\"");
        pairs.push(format!("{name}=\"{escaped}\""));
    }
    (format!("{{{}}}", pairs.join(",")), value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_escaped() {
        assert_eq!(
            sample(&[("key", &"a\"b\\c\nd")], 1).0,
            r#"{key="a\"b\\c d"}"#
        );
    }
}
