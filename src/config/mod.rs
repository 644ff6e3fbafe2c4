//! Settings from the command line, the environment and files. This is the only module that
//! reads the environment, and it connects to nothing.
//!
//! | file | contents |
//! |---|---|
//! | `sources.rs` | the precedence of the sources; start here |
//! | `layer.rs`, `settings.rs` | what one source contributes, and the merged result |
//! | `environment.rs` | variables, and the default paths of files |
//! | `file/`, `defaults.rs` | the configuration file, and its defaults for options |
//! | `mysql_options.rs`, `option_file.rs` | the settings of MySQL's own clients |
//! | `postgres_options.rs` | those of PostgreSQL's |
//! | `in_force.rs` | `dblock config show` |
//! | `caller.rs` | this process, and its enclosing jobs |
//! | `withheld_url.rs` | the store of a nested run that has not inherited `DBLOCK_URL` |
//! | `lints.rs`, `command_lints.rs`, `key_lints.rs` | advice about likely mistakes in settings, command lines and keys |
//! | `rotation.rs` | passwords that change between logins |
//! | `secret.rs`, `access.rs` | protecting the password of the store; file permissions |

mod access;
mod caller;
mod command_lints;
mod defaults;
mod environment;
#[cfg(test)]
#[cfg(feature = "default")]
mod field_tests;
mod file;
#[cfg(test)]
mod fuzz;
mod in_force;
mod key_lints;
mod layer;
mod lints;
#[cfg(test)]
#[cfg(feature = "default")]
mod login_tests;
mod mysql_options;
pub(crate) mod option_file;
mod postgres_options;
mod rotation;
mod secret;
mod settings;
mod sourced;
mod sources;
mod store_choice;
mod withheld_url;

pub(crate) use caller::{
    claimant, command_for_job_id, enclosing_pauses, enclosing_ttl, is_command_recorded_unchanged,
    machine_fingerprint, outer_leases, pause_variable, person, surrounding_lease,
    working_directory,
};
pub(crate) use command_lints::{check_invisible_character, command_line_lints};
pub(crate) use defaults::{has_default, turns_on, with_defaults};
pub(crate) use environment::looks_like_cron;
pub(crate) use environment::{
    cron_tz, cron_zones, due_time_set_by_hand, has_url_variable, login_shell, mail_to,
    preferred_hosts, search_path, secret_values, state_directories, terminal_has_control_sequences,
    tz, wants_colors,
};
pub(crate) use file::{FileCache, SYSTEM_FILE, writable_file_for_cron};
pub(crate) use in_force::{EffectiveSetting, effective_settings};
pub(crate) use lints::file_lints;
pub(crate) use secret::hide_passwords_of_process;
pub(crate) use settings::{Settings, credential_variables};
pub use sourced::ConfigError;
pub(crate) use sources::{NO_STORE, Sources, no_store_error, settings};
pub(crate) use store_choice::StoreChoice;
