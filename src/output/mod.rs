//! How text reaches the user: the console, the terminal's size and colours, tables, and the words
//! for durations, times and holders that all commands share.

mod console;
pub(crate) mod end_reasons;
mod error_message;
mod job_notes;
mod json_text;
pub(crate) mod screen;
pub(crate) mod sentences;
mod store_options;
mod suggester;
pub(crate) mod table;
pub(crate) mod text;

pub(crate) use console::{
    Console, JsonLog, ProgressLine, ask, can_ask, confirm, is_interactive, log_as_json, print,
    print_list_item, print_or_fail, print_paragraph, print_to_stderr,
};
pub(crate) use error_message::{ErrorMessage, ends_in_command};
pub(crate) use json_text::{JsonArray, json_line, pretty_json};
pub(crate) use screen::Screen;
pub(crate) use sentences::{
    describe_removed_lease, explain_busy, explain_not_run, explain_not_run_yet, explain_skip,
};
pub(crate) use store_options::{set_store_options, store_options};
pub(crate) use suggester::{
    RunLine, Suggester, command_for_key, format_duration_option, rerun_command,
};
pub(crate) use text::{
    format_duration, format_exact_duration, format_time_from_now, now_in_rfc3339, sanitize,
};
