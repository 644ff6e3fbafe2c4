//! The text of `dblock status`, which `--watch` repeats: the card of one key, or the list.

use anyhow::Error;

use super::filter::RowFilter;
use super::reader::read_overview_with_output;
use super::similar_keys::find_similar_key;
use crate::commands::local::destination::stdout_screen;
use crate::commands::session::Session;
use crate::records::Mark;
use crate::views::status;

/// Returns the text of `status`, and whether every named key is held.
pub(in crate::commands) fn status_text(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<(String, bool), Error> {
    let mut overview = read_overview_with_output(session, filter)?;
    if let Some(key) = filter.card_key() {
        overview.marks =
            Mark::latest_of_each_kind(session.ask_if_permitted(|store| store.marks(key))?);
    }

    let is_new =
        overview.keys().is_empty() && overview.marks.is_empty() && overview.unread.is_none();
    let text = match filter.card_key() {
        Some(key) if is_new => {
            let similar_key = find_similar_key(session, key)?;
            status::render_card(key, &overview, similar_key.as_deref(), stdout_screen())
        }
        Some(key) => status::render_card(key, &overview, None, stdout_screen()),
        None => status::list_text(
            &overview,
            stdout_screen(),
            filter.all || !filter.keys.is_empty(),
        ),
    };

    Ok((text, filter.are_named_keys_held(&overview)))
}
