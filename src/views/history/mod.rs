//! The views of `dblock history`: tables, a text chart and an HTML page.

mod chart;
mod durations;
mod failures;
mod list;
mod page;
mod summary;
mod timeline;

pub(crate) use chart::render_chart;
pub(crate) use list::{
    HistoryTable, describe_current_state, history_line, history_table, skips_table,
};
pub(crate) use page::{render_page, runs_with_quotable_output};
pub(crate) use summary::Summary;
pub(crate) use timeline::HistoryChart;
