//! Reads the state of the keys, for `dblock status` and for the commands that report on them.

mod filter;
mod former_keys;
mod patterns;
mod reader;
mod retirements;
mod rows;
mod runs;
mod similar_keys;
mod text;

pub(super) use self::filter::{Purpose, RowFilter};
pub(super) use self::former_keys::{FormerKeys, for_each_batch_of_keys, keys_in_use};
pub(super) use self::patterns::{KeyPatterns, PatternSet};
pub(super) use self::reader::{
    read_lock_table, read_outputs, read_overview, read_overview_with_output,
    read_overview_without_history,
};
pub(super) use self::retirements::read_retirements;
pub(super) use self::rows::{for_each_row, waiters};
pub(super) use self::runs::{is_by_other_command, last_success, read_runs};
pub(super) use self::similar_keys::{
    did_you_mean, find_similar_key, is_unknown, suggestion_if_unknown,
};
pub(super) use self::text::status_text;
