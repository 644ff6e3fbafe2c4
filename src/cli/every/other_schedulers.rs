//! Recognises the forms in which other schedulers write a schedule.

use super::random_times::{is_random, replace_random_with_earliest};
use super::systemd;

/// Returns another scheduler's form in dblock's, or an error that says what to write instead.
/// Returns `None` if the text is no such form.
pub(super) fn translate(text: &str) -> Option<Result<String, String>> {
    let words: Vec<_> = text.split_whitespace().collect();
    let (first, rest) = words.split_first()?;
    let rest = rest.join(" ");

    if let Some(zone) = first.strip_prefix("TZ=").or(first.strip_prefix("CRON_TZ=")) {
        let fields = translate(&rest).unwrap_or(Ok(rest));
        return Some(fields.map(|fields| format!("CRON_TZ={zone} {fields}")));
    }
    if *first == "@every" {
        return Some(Ok(rest));
    }

    match words.len() {
        5 if words.iter().any(|word| is_random(word)) => Some(Err(advice_on_random_times(text))),
        6 | 7 if !text.contains([';', ':']) => Some(Err(advice_on_extra_fields(&words))),
        _ => systemd::translate(text.trim_start_matches("OnCalendar=")),
    }
}

fn advice_on_random_times(fields: &str) -> String {
    let form = if fields.contains('~') {
        "cronie's ~"
    } else {
        "Jenkins' H"
    };
    match replace_random_with_earliest(fields) {
        Ok((earliest, spread)) => format!(
            "{form} picks a random time, but all hosts must use the same time; use '{earliest}' \
             and add --grace {}m",
            spread.as_secs() / 60 + 5
        ),
        Err(why) => why,
    }
}

/// Offers both readings of six or seven fields.
fn advice_on_extra_fields(fields: &[&str]) -> String {
    let without_seconds = fields[1..6].join(" ").replace('?', "*");
    let without_year = fields[..5].join(" ").replace('?', "*");
    format!(
        "a crontab entry has only five time fields. If your first field is the seconds, as in \
         Quartz and Spring, use '{without_seconds}'. If your last field is the year, as in AWS, \
         use '{without_year}'. Check the weekday too: in a crontab, 0 means Sunday"
    )
}
