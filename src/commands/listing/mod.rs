//! Reads the state of the keys, for `dblock status` and for the commands that report on them.

mod filter;
mod former_keys;
mod reader;
mod rows;
mod runs;
mod similar_keys;
mod text;

pub(super) use self::filter::RowFilter;
pub(super) use self::former_keys::{FormerKeys, each_batch_of_keys, keys_in_use};
pub(super) use self::reader::{read_overview, read_overview_with_output};
pub(super) use self::rows::{each_page, each_row, schedules, waiters};
pub(super) use self::runs::{Purpose, last_success, read_runs};
pub(super) use self::similar_keys::{did_you_mean, is_unknown, near_key, similar};
pub(super) use self::text::status_text;
