//! Settings from the command line, the environment and files. The only module that
//! reads the environment.
//!
//! The man page lists the precedence of the sources under "WHERE THE LOCK LIVES".
//! This module must not connect to anything.
//!
//! | file | contents |
//! |---|---|
//! | `settings.rs` | the settings in force, merged from all sources |
//! | `sources.rs` | the settings of each source |
//! | `environment.rs` | the variables, and the default places of files |
//! | `file.rs`, `defaults.rs` | the configuration file, and its defaults for options |
//! | `client.rs`, `option_file.rs` | the settings of MySQL's own clients |
//! | `in_force.rs` | `dblock config show` |
//! | `caller.rs` | this process, and the job that it runs in |
//! | `slips.rs` | warnings about input that was hardly meant |
//! | `secret.rs` | the protection of passwords |

mod caller;
mod client;
mod defaults;
mod environment;
mod file;
#[cfg(test)]
mod fuzz;
mod in_force;
pub mod option_file;
mod secret;
mod settings;
mod slips;
mod sources;

pub(crate) use caller::{claimant, outer_leases, surrounding_lease};
pub(crate) use defaults::with_defaults;
pub(crate) use environment::{cron_zones, has_screen, search_path, wants_colors};
pub(crate) use in_force::{InForce, in_force};
pub(crate) use secret::{credentials, protect, without_passwords};
pub use settings::ConfigError;
pub(crate) use settings::{Settings, nothing_configured, settings, settings_if_any};
pub(crate) use slips::slips;
