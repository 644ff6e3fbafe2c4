//! Parses a command line, with the defaults that the configuration file has for it.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, FromArgMatches as _};

use crate::cli::{self, Invocation};
use crate::config::{self, ConfigError, Sources};

pub(in crate::commands) struct Parsed {
    pub invocation: Invocation,
    /// The values of the options as they were written.
    pub matches: ArgMatches,
    definition: Command,
}

#[derive(Debug, thiserror::Error)]
pub(in crate::commands) enum ParseError {
    #[error(transparent)]
    Usage(#[from] clap::Error),
    #[error(transparent)]
    Settings(#[from] ConfigError),
}

impl Parsed {
    /// Parses the line alone. That gives the configuration file and the key, which select the defaults.
    pub(in crate::commands) fn as_typed(args: &[OsString]) -> Result<Self, clap::Error> {
        let name = args.get(1).and_then(|name| name.to_str());
        Self::with_definition(cli::command_for(name.unwrap_or_default()), args)
    }

    /// Like [`Self::as_typed`], with the caller's definition of the command line.
    pub(in crate::commands) fn with_definition(
        mut definition: Command,
        args: &[OsString],
    ) -> Result<Self, clap::Error> {
        let matches = definition.try_get_matches_from_mut(args).or_else(|error| {
            parse_as_key_after_dashes(&mut definition, args).unwrap_or(Err(error))
        })?;

        Ok(Self {
            invocation: Invocation::from_arg_matches(&matches)?,
            matches,
            definition,
        })
    }

    /// Parses the same line again with its defaults, and checks that the options fit together.
    pub(in crate::commands) fn with_defaults(
        mut self,
        args: &[OsString],
        sources: &Sources,
    ) -> Result<Self, ParseError> {
        // After the second parse, a typed option cannot be told from a default of the file.
        let has_own_timeout =
            matches!(&self.invocation, Invocation::Run(run) if run.timeout.is_some());
        let has_own_preference =
            matches!(&self.invocation, Invocation::Run(run) if run.prefer.is_some());
        let own_options_of_every = match self.matches.subcommand() {
            Some(("run", given)) => cli::OPTIONS_OF_EVERY
                .into_iter()
                .filter(|name| given.contains_id(name))
                .collect(),
            _ => Vec::new(),
        };

        if let Invocation::Run(_) | Invocation::Acquire(_) = self.invocation
            && let Some(completed) =
                config::with_defaults(args, &self.matches, sources.file()?, self.invocation.key())?
        {
            self.matches = self.definition.try_get_matches_from_mut(completed)?;
            self.invocation = Invocation::from_arg_matches(&self.matches)?;
        }

        if let Invocation::Run(run) = &mut self.invocation {
            let has_given_ttl = self
                .matches
                .subcommand_matches("run")
                .is_some_and(|all| all.value_source("ttl") == Some(ValueSource::CommandLine));

            run.has_default_timeout = !has_own_timeout;
            run.own_options_of_every = own_options_of_every;
            if !has_own_preference && let Some(hosts) = config::preferred_hosts() {
                run.prefer = Some(hosts);
            }
            if !has_given_ttl {
                run.derive_ttl(config::enclosing_ttl());
            }
            run.check(args)?;
        }
        Ok(self)
    }
}

/// Parses `dblock block -- KEY`, in which clap takes the key for a command. Returns `None` for any other line.
fn parse_as_key_after_dashes(
    definition: &mut Command,
    args: &[OsString],
) -> Option<Result<ArgMatches, clap::Error>> {
    let [before @ .., dashes, key] = args else {
        return None;
    };
    if dashes != "--" || before.get(1)? != "block" {
        return None;
    }

    let mut option = OsString::from("--key=");
    option.push(key);
    match definition.try_get_matches_from_mut(before.iter().chain([&option])) {
        // The line has a key or a pattern already, so the word is a command after all.
        Err(error) if error.kind() == ErrorKind::ArgumentConflict => None,
        parsed => Some(parsed),
    }
}

/// Returns the mistake in one of clap's messages, in one line.
pub(in crate::commands) fn first_paragraph(message: &str) -> String {
    let paragraph = message.split("\n\n").next().unwrap_or_default();
    let words = paragraph.trim_start_matches("error: ").split_whitespace();
    words.collect::<Vec<_>>().join(" ")
}
