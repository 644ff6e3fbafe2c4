//! The layer of PostgreSQL's own clients: their variables, password file and certificates.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::access::why_unreadable;
use super::environment::Environment;
use super::layer::Layer;
use super::sourced::{ConfigError, Sourced, invalid_value};
use crate::problem::problem;
use crate::store::{Field, Fields, Passwords};
use crate::system::files::{expand_home, read_text};
use crate::url::{self, normalise_parameter_name};

const VARIABLES: [(&str, Field); 18] = [
    ("PGHOST", Field::Host),
    ("PGPORT", Field::Port),
    ("PGDATABASE", Field::Database),
    ("PGUSER", Field::User),
    ("PGPASSWORD", Field::Password),
    ("PGSSLMODE", Field::SslMode),
    ("PGSSLROOTCERT", Field::SslCa),
    ("PGSSLCERT", Field::SslCert),
    ("PGSSLKEY", Field::SslKey),
    ("PGSSLCRL", Field::SslCrl),
    ("PGSSLCRLDIR", Field::SslCrlpath),
    ("PGSSLMINPROTOCOLVERSION", Field::SslMinProtocolVersion),
    ("PGREQUIREAUTH", Field::RequireAuth),
    ("PGREQUIREPEER", Field::Requirepeer),
    ("PGAPPNAME", Field::ApplicationName),
    ("PGCHANNELBINDING", Field::ChannelBinding),
    ("PGCONNECT_TIMEOUT", Field::ConnectTimeout),
    ("PGPASSFILE", Field::Passfile),
];

/// Completes dblock's own settings for PostgreSQL.
pub(super) fn add_libpq_settings(
    own: Layer,
    environment: &Environment,
) -> Result<Layer, ConfigError> {
    reject_unsupported(&own.fields, environment)?;
    let variables = layer_from_variables(&own.fields, environment)?;
    let mut layer = own.or(variables);

    drop_missing_files(&mut layer.fields);
    if let Some(home) = environment.home() {
        add_certificates(&mut layer.fields, &home.join(".postgresql"));
    }
    if layer.password_command.is_none() && layer.fields.non_empty(Field::Password).is_none() {
        add_passwords(&mut layer, environment);
    }
    Ok(layer)
}

/// Refuses the variables that dblock can neither obey nor safely ignore.
fn reject_unsupported(own: &Fields, environment: &Environment) -> Result<(), ConfigError> {
    for name in ["PGSERVICE", "PGHOSTADDR"] {
        // The locks would silently be on another server than the one that psql shows.
        if !own.has(Field::Host) && environment.get(name).is_some() {
            return Err(invalid_value(
                name,
                problem!(
                    "dblock does not support this variable",
                    "specify the host in the URL instead"
                ),
            ));
        }
    }

    for name in ["PGGSSENCMODE", "PGSSLCERTMODE"] {
        if environment
            .get(name)
            .is_some_and(|value| value == "require")
        {
            let why = problem!(
                "dblock cannot enforce the value 'require'",
                "set this variable only for the job, not for dblock itself"
            );
            return Err(invalid_value(name, why));
        }
    }
    Ok(())
}

fn layer_from_variables(own: &Fields, environment: &Environment) -> Result<Layer, ConfigError> {
    let mut layer = Layer::default();
    let requires_tls = environment
        .get("PGREQUIRESSL")
        .is_some_and(|value| value == "1");
    if requires_tls && !own.has(Field::SslCa) {
        layer.fields.set(Field::SslMode, "require", "PGREQUIRESSL");
    }

    for (name, field) in VARIABLES {
        if should_use_variable(field, own, environment)
            && let Some(text) = environment.text(name)?
        {
            layer.fields.set(field, text, name);
        }
    }

    layer.apply_connect_timeout()?;
    Ok(layer)
}

/// Returns whether to use libpq's variable for a field. The variable may be meant for the job's own
/// database.
fn should_use_variable(field: Field, own: &Fields, environment: &Environment) -> bool {
    let agrees = |field, name| match (own.get(field), environment.get(name)) {
        (Some(own), Some(variable)) => own == variable,
        _ => true,
    };

    match field {
        Field::Port => own.get(Field::Host).is_none(),
        // `PGSSLMODE` could turn off the verification that a CA implies.
        Field::SslMode => own.get(Field::SslCa).is_none(),
        Field::Password => agrees(Field::Host, "PGHOST") && agrees(Field::User, "PGUSER"),
        _ => true,
    }
}

/// Returns the schema that a URL names for an application's own tables.
pub(super) fn schema_in_url(url: &str) -> Option<String> {
    let (_, query) = url::split_query(url.trim())?;
    for (name, value) in url::query_parameters(query) {
        if matches!(
            &*normalise_parameter_name(name),
            "schema" | "currentschema" | "searchpath"
        ) {
            return Some(value.to_owned());
        }
    }
    None
}

/// Returns a warning if a variable decides where the locks are, for a URL that all jobs share.
pub(super) fn store_chosen_by_variable_warning(fields: &Fields) -> Option<String> {
    for (name, field) in VARIABLES {
        if let Field::Host | Field::Port | Field::Database = field
            && let Some((_, origin)) = fields.text_and_origin(field)
            && origin == name
        {
            return Some(format!(
                "{name} determines where the locks are stored, so jobs that run without this \
                 variable use different locks; add the {} to the URL in the configuration file",
                field.name()
            ));
        }
    }
    None
}

/// Ignores variables that name a missing file, as libpq does wherever the file is optional.
fn drop_missing_files(fields: &mut Fields) {
    let mode = fields.get(Field::SslMode).unwrap_or_default();
    let needs_authority = mode.contains("verify") || fields.get(Field::SslCa) == Some("system");
    if names_missing_file(fields, Field::SslCa) && !needs_authority {
        fields.unset(Field::SslCa);
    }

    let identity = if fields.has(Field::SslCert) {
        Field::SslCert
    } else {
        Field::SslKey
    };
    if names_missing_file(fields, identity) {
        fields.unset(Field::SslCert);
        fields.unset(Field::SslKey);
    }

    if names_missing_file(fields, Field::SslCrl) {
        fields.unset(Field::SslCrl);
    }
}

/// Returns whether a field comes from a variable of libpq, and its file does not exist.
fn names_missing_file(fields: &Fields, field: Field) -> bool {
    fields.text_and_origin(field).is_some_and(|(path, origin)| {
        origin.starts_with("PG") && !expand_home(Path::new(path)).exists()
    })
}

/// Adds the files in `~/.postgresql` that libpq would use.
fn add_certificates(fields: &mut Fields, directory: &Path) {
    let authority = directory.join("root.crt");
    // Without `sslmode`, a CA would turn on verification in dblock, but not in psql.
    if fields.has(Field::SslMode) && authority.exists() {
        set_default(fields, Field::SslCa, &authority);
    }

    let certificate = directory.join("postgresql.crt");
    if !fields.has(Field::SslCert) && certificate.exists() {
        set_default(fields, Field::SslCert, &certificate);
        set_default(fields, Field::SslKey, &directory.join("postgresql.key"));
    }

    let list = directory.join("root.crl");
    let has_list = list.metadata().is_ok_and(|file| file.len() > 0);
    if has_list && fields.has(Field::SslCa) && !fields.has(Field::SslCrlpath) {
        set_default(fields, Field::SslCrl, &list);
    }
}

/// Sets a field to a path, unless it has a value.
fn set_default(fields: &mut Fields, field: Field, path: &Path) {
    if !fields.has(field) {
        fields.set(field, path.to_string_lossy(), "default");
    }
}

fn add_passwords(layer: &mut Layer, environment: &Environment) {
    let Some(path) = password_file(&layer.fields, environment) else {
        return;
    };

    match read_owner_only_file(&path) {
        Ok(text) => {
            layer.fields.passwords = Passwords(String::from_utf8_lossy(&text).into_owned());
            layer.files.push(Sourced::new(path, "password file"));
        }
        Err(error) => {
            let shown = path.display();
            let why = why_unreadable(&path, &error);
            layer
                .warnings
                .push(format!("the password file {shown} is ignored: {why}"));
        }
    }
}

/// Returns the file that the settings name, or else `~/.pgpass` if it exists.
fn password_file(fields: &Fields, environment: &Environment) -> Option<PathBuf> {
    if let Some(named) = fields.get(Field::Passfile) {
        return Some(expand_home(Path::new(named)));
    }
    let usual = environment.home()?.join(".pgpass");
    usual.exists().then_some(usual)
}

/// Reads a regular file to which only its owner has access.
fn read_owner_only_file(path: &Path) -> io::Result<Vec<u8>> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    if metadata.mode() & 0o077 != 0 {
        return Err(io::Error::other(
            "other users have access to it; run 'chmod 600' on the file",
        ));
    }
    read_text(path)
}
