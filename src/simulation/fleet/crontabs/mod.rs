//! Fleets whose crontabs differ from host to host: a month of one job, with the quirks that correct
//! lines have and the mistakes that people make.
//!
//! | file | contents |
//! |---|---|
//! | `host.rs`, `command.rs`, `line.rs` | hosts, commands and crontab lines as people have them |
//! | `quirk.rs`, `mistake.rs` | what is unusual but correct, and what is wrong |
//! | `story.rs` | a fleet made of these, and its starts |
//! | `record.rs` | what people and monitoring could see of it |

mod command;
mod host;
mod line;
pub(super) mod mistake;
mod quirk;
pub(super) mod record;
pub(super) mod story;
