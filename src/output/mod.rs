//! How text reaches the user: the console, the terminal's size and colours, tables, and the words
//! for durations, times and holders that all commands share.

mod console;
pub(crate) mod screen;
pub(crate) mod sentences;
pub(crate) mod table;
pub(crate) mod text;

pub(crate) use console::{
    Console, JsonLog, ProgressLine, ask, can_ask, deliver, explain, is_attended, log_as_json,
    paragraph, print,
};
pub(crate) use screen::Screen;
pub(crate) use sentences::{held_by, identify, not_run, not_run_yet, skipped, waiting, why_ended};
pub(crate) use text::{JsonArray, after, exactly, json, json_line, now, plain, rough, time_of_day};
