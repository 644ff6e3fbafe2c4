//! The views of `dblock history`: tables, a text chart and an HTML page.

mod chart;
mod failures;
mod list;
mod page;
mod timeline;

pub(crate) use chart::chart;
pub(crate) use list::{HistoryTable, current_state, history_line, history_table, skips_table};
pub(crate) use page::{page, quoted};
pub(crate) use timeline::HistoryChart;
