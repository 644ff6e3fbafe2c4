//! The words for how and why a lease ended, which the tables, cards and charts share.

use crate::lock::{Ending, Entry};
use crate::masking::without_passwords;
use crate::output::end_reasons;
use crate::records::RunDetails;
use crate::system::signals;

/// Returns how a lease ended, in a word or two.
pub(super) fn outcome_label(entry: &Entry) -> String {
    match (entry.ending, entry.status, entry.signal) {
        _ if entry.resolution_reason().is_some() => "resolved".to_owned(),
        _ if entry.is_by_operator() => {
            let reason = entry.reason.as_deref().unwrap_or_default();
            reason.split(' ').next().unwrap_or_default().to_owned()
        }
        (Ending::Exited, Some(0), _) => "ok".to_owned(),
        (_, Some(status), _) if entry.succeeded() => format!("ok ({status})"),
        (Ending::Exited, Some(status), _) => format!("failed ({status})"),
        (Ending::Signaled | Ending::Interrupted, _, Some(signal)) => {
            format!("{} ({})", entry.ending.as_str(), signals::name(signal))
        }
        (ending, ..) => ending.as_str().to_owned(),
    }
}

/// Returns why a lease ended. If a program failed to start, earlier versions stored its name
/// without masking secrets, so they are masked here.
pub(super) fn full_end_reason(entry: &Entry) -> Option<String> {
    let text = entry.reason.as_ref()?;
    Some(match entry.ending {
        Ending::NotStarted => without_passwords(text),
        _ => text.clone(),
    })
}

/// Returns why a lease ended, without the key, which is shown next to it.
pub(super) fn reason_without_key(entry: &Entry) -> Option<String> {
    let whole = full_end_reason(entry)?;
    Some(end_reasons::without_key(&whole, &entry.grant.key))
}

/// Says that somebody has stopped a run, which its ending does not show.
pub(super) fn stop_remark(details: &RunDetails) -> Option<String> {
    Some(format!("interrupted by {}", details.stopped_by.as_ref()?))
}

/// Says that a run has taken over from an interrupted one.
pub(super) fn restart_remark(details: &RunDetails) -> Option<String> {
    let host = details.restart_of.as_ref()?;
    Some(format!("started again after an interruption on {host}"))
}
