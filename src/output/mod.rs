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
    Console, JsonLog, ProgressLine, ask, can_ask, confirm, deliver, explain, is_interactive,
    list_item, log_as_json, paragraph, print,
};
pub(crate) use error_message::ErrorMessage;
pub(crate) use json_text::{JsonArray, json, json_line};
pub(crate) use screen::Screen;
pub(crate) use sentences::{held_by, identify, not_run, not_run_yet, skipped};
pub(crate) use store_options::{store_options, suggest_with};
pub(crate) use suggester::{RunLine, Suggester, duration_word, on_key};
pub(crate) use text::{after, exactly, now_in_rfc3339, plain, rough};
