//! Options that every command with a store has.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::durations::positive_duration;

#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Store")]
#[expect(missing_docs, reason = "clap would turn the comment into a help text")]
pub struct StoreArgs {
    /// Lock store: mysql://USER@HOST[:PORT]/DATABASE, postgres://USER@HOST[:PORT]/DATABASE,
    /// redis://HOST[:PORT], etcd://HOST[:PORT], zookeeper://HOST[:PORT] or sqlite:PATH
    #[arg(long, value_name = "URL", conflicts_with = "local")]
    pub url: Option<OsString>,
    /// Use a per-user SQLite file, which locks only among your own processes on this host
    #[arg(long)]
    pub local: bool,
    /// Read this configuration file instead of the default ones
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Read MySQL options from this file only
    #[arg(long, value_name = "FILE", conflicts_with_all = ["defaults_extra_file", "no_defaults"], help_heading = "MySQL")]
    pub defaults_file: Option<PathBuf>,
    /// Read this option file after the system-wide ones
    #[arg(long, value_name = "FILE", help_heading = "MySQL")]
    pub defaults_extra_file: Option<PathBuf>,
    /// Also read option groups with this suffix, such as [clientTEXT]
    #[arg(long, value_name = "TEXT", help_heading = "MySQL")]
    pub defaults_group_suffix: Option<String>,
    /// Do not read MySQL option files
    #[arg(long, conflicts_with = "defaults_extra_file", help_heading = "MySQL")]
    pub no_defaults: bool,
    /// TLS mode; default: verify-identity with --ssl-ca, otherwise preferred for MySQL and
    /// PostgreSQL
    #[arg(long, value_name = "MODE", ignore_case = true, help_heading = "TLS")]
    pub ssl_mode: Option<SslModeArg>,
    /// CA certificate to verify the server with
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    pub ssl_ca: Option<PathBuf>,
    /// Client certificate
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    pub ssl_cert: Option<PathBuf>,
    /// Private key of the client certificate
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    pub ssl_key: Option<PathBuf>,
    /// Public key of the server, to encrypt the password if there is no TLS
    #[arg(long, value_name = "FILE", help_heading = "MySQL")]
    pub server_public_key_path: Option<PathBuf>,
    /// Time limit for connecting, logging in and getting an answer, such as the grant of a lock;
    /// default: 5s
    #[arg(long, value_name = "D", value_parser = positive_duration)]
    pub connect_timeout: Option<Duration>,
    /// Do not report a busy key or a successful check
    #[arg(short, long, conflicts_with = "verbose", help_heading = "Messages")]
    pub quiet: bool,
    /// Print progress messages
    #[arg(short, long, help_heading = "Messages")]
    pub verbose: bool,
    /// Format of the messages on standard error
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = LogFormat::Text, help_heading = "Messages")]
    pub log_format: LogFormat,
}

/// TLS modes, named as in MySQL's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SslModeArg {
    /// No TLS
    #[value(alias = "disable")]
    Disabled,
    /// TLS if the server offers it
    #[value(alias = "prefer")]
    Preferred,
    /// TLS, without checking the server's identity
    #[value(alias = "require")]
    Required,
    /// TLS, with a server certificate issued by the CA
    #[value(alias = "verify_ca")]
    VerifyCa,
    /// Like verify-ca, and the certificate must match the host in the URL
    #[value(alias = "verify_identity", alias = "verify-full")]
    VerifyIdentity,
    /// TLS, and the server must prove that it knows the password (MariaDB 11.4 or newer)
    #[value(alias = "verify_password")]
    VerifyPassword,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Plain text
    #[default]
    Text,
    /// One JSON object per line
    Json,
}
