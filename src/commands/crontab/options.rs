//! The options of a conversion, from the command line.

use std::env;

use anyhow::{Context as _, Error};

use crate::cli::CrontabArgs;
use crate::config::ConfigError;
use crate::crontab::{ConvertOptions, Mode};
use crate::masking;
use crate::output;
use crate::problem::problem;

/// Returns the path of this program.
pub(super) fn program_path() -> Result<String, Error> {
    let path = env::current_exe().context("cannot determine the path of the dblock executable")?;
    Ok(path.to_string_lossy().into_owned())
}

pub(super) fn convert_options<'a>(
    args: &'a CrontabArgs,
    program: &'a str,
    mode: Mode,
) -> Result<ConvertOptions<'a>, ConfigError> {
    if let Some(url) = &args.store.url
        && masking::has_password(&url.to_string_lossy())
    {
        let why = problem!(
            "a password in --url is visible to every user",
            "use password-file instead"
        );
        return Err(ConfigError::Usage(why));
    }

    Ok(ConvertOptions {
        prefix: args.prefix.as_deref().unwrap_or_default(),
        program,
        store: output::store_options(),
        has_password: masking::has_password,
        mode,
        is_scheduler_known: args.install || args.format.is_some(),
        keep_output_lines: &[],
        postponed_lines: &[],
    })
}
