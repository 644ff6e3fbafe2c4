//! The layer of PostgreSQL's own clients: their variables, password file and certificates.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::{fs, io};

use super::access::why_unreadable;
use super::environment::Environment;
use super::layer::Layer;
use super::sourced::{ConfigError, Sourced, invalid};
use crate::store::{Extra, Field, Fields, Passwords};
use crate::system::files::{expand_home, read_text};

const VARIABLES: [(&str, Field); 9] = [
    ("PGHOST", Field::Host),
    ("PGPORT", Field::Port),
    ("PGDATABASE", Field::Database),
    ("PGUSER", Field::User),
    ("PGPASSWORD", Field::Password),
    ("PGSSLMODE", Field::SslMode),
    ("PGSSLROOTCERT", Field::SslCa),
    ("PGSSLCERT", Field::SslCert),
    ("PGSSLKEY", Field::SslKey),
];

const EXTRAS: [(&str, Extra); 9] = [
    ("PGSSLCRL", Extra::SslCrl),
    ("PGSSLCRLDIR", Extra::SslCrlpath),
    ("PGSSLMINPROTOCOLVERSION", Extra::SslMinProtocolVersion),
    ("PGREQUIREAUTH", Extra::RequireAuth),
    ("PGREQUIREPEER", Extra::Requirepeer),
    ("PGAPPNAME", Extra::ApplicationName),
    ("PGCHANNELBINDING", Extra::ChannelBinding),
    ("PGCONNECT_TIMEOUT", Extra::ConnectTimeout),
    ("PGPASSFILE", Extra::Passfile),
];

/// Fills the gaps in dblock's own settings for PostgreSQL.
pub(super) fn complete(own: Layer, environment: &Environment) -> Result<Layer, ConfigError> {
    for name in ["PGSERVICE", "PGHOSTADDR"] {
        // The locks would silently be on another server than the one that psql shows.
        if own.fields.get(Field::Host).is_none() && environment.get(name).is_some() {
            return Err(invalid(
                name,
                "dblock does not read it; name the host in the URL",
            ));
        }
    }
    for name in ["PGGSSENCMODE", "PGSSLCERTMODE"] {
        if environment.get(name).is_some_and(|it| it == "require") {
            let why = "dblock cannot enforce 'require'; set the variable only for the job";
            return Err(invalid(name, why));
        }
    }
    let mut variables = Layer::default();
    if environment.get("PGREQUIRESSL").is_some_and(|it| it == "1")
        && own.fields.get(Field::SslCa).is_none()
    {
        variables
            .fields
            .set(Field::SslMode, "require", "PGREQUIRESSL");
    }
    for (name, field) in VARIABLES {
        if applies(field, &own.fields, environment)
            && let Some(text) = environment.text(name)?
        {
            variables.fields.set(field, text, name);
        }
    }
    for (name, extra) in EXTRAS {
        if let Some(text) = environment.text(name)? {
            variables.fields.set_extra(extra, text, name);
        }
    }
    variables.read_timeout()?;
    let mut layer = own.or(variables);
    drop_missing_files(&mut layer.fields);
    add_certificates(&mut layer, environment);
    let has_command = layer.password_command.is_some();
    if !has_command && layer.fields.get(Field::Password).is_none_or(str::is_empty) {
        add_passwords(&mut layer, environment);
    }
    Ok(layer)
}

/// Returns whether the variable of a field counts. It may be meant for the job's own database.
fn applies(field: Field, own: &Fields, environment: &Environment) -> bool {
    let agrees = |field, name| {
        let both = own.get(field).zip(environment.get(name));
        both.is_none_or(|(own, variable)| own == variable)
    };
    match field {
        Field::Port => own.get(Field::Host).is_none(),
        // It would turn off the verification that a CA implies.
        Field::SslMode => own.get(Field::SslCa).is_none(),
        Field::Password => agrees(Field::Host, "PGHOST") && agrees(Field::User, "PGUSER"),
        _ => true,
    }
}

/// Returns the schema that a URL names for an application's own tables.
pub(super) fn schema(url: &str) -> Option<String> {
    let mut pairs = url.trim().split_once('?')?.1.split('&');
    pairs.find_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        let name = name.to_ascii_lowercase().replace(['-', '_'], "");
        matches!(&*name, "schema" | "currentschema" | "searchpath").then(|| value.to_owned())
    })
}

/// Returns a warning if a variable decides where the locks are, for a URL that all jobs share.
pub(super) fn redirection(fields: &Fields) -> Option<String> {
    let (name, field) = VARIABLES.into_iter().find(|&(name, field)| {
        matches!(field, Field::Host | Field::Port | Field::Database)
            && fields.origin(field) == Some(name)
    })?;
    Some(format!(
        "{name} decides where the locks are, so jobs without it do not share them; add the {} \
         to the URL in the configuration file",
        field.name()
    ))
}

/// Ignores the variables that name no file, as libpq does wherever it can do without one.
fn drop_missing_files(fields: &mut Fields) {
    let is_missing = |(path, origin): (&str, &str)| {
        origin.starts_with("PG") && !expand_home(Path::new(path)).exists()
    };
    let mode = fields.get(Field::SslMode).unwrap_or_default();
    let needs_authority = mode.contains("verify") || fields.get(Field::SslCa) == Some("system");
    let lacks = |field| {
        fields
            .get(field)
            .zip(fields.origin(field))
            .is_some_and(is_missing)
    };
    let lacks_authority = lacks(Field::SslCa) && !needs_authority;
    let lacks_identity =
        lacks(Field::SslCert) || fields.get(Field::SslCert).is_none() && lacks(Field::SslKey);
    if lacks_authority {
        fields.unset(Field::SslCa);
    }
    if lacks_identity {
        fields.unset(Field::SslCert);
        fields.unset(Field::SslKey);
    }
    if fields.extra(Extra::SslCrl).is_some_and(is_missing) {
        fields.unset_extra(Extra::SslCrl);
    }
}

fn add_certificates(Layer { fields, .. }: &mut Layer, environment: &Environment) {
    let directory = environment.home().map(|home| home.join(".postgresql"));
    let has_mode = fields.get(Field::SslMode).is_some();
    let has_identity = fields.get(Field::SslCert).is_some();
    for (field, name, is_wanted) in [
        // Without a mode, a CA would turn on verification, which it does not for psql.
        (Field::SslCa, "root.crt", has_mode),
        (Field::SslCert, "postgresql.crt", !has_identity),
        (Field::SslKey, "postgresql.key", !has_identity),
    ] {
        let path = directory.as_ref().map(|directory| directory.join(name));
        let path = path.filter(|path| is_wanted && path.with_extension("crt").exists());
        if let (Some(path), None) = (path, fields.get(field)) {
            fields.set(field, path.to_string_lossy(), "default");
        }
    }
    let has_list = fields
        .extra(Extra::SslCrl)
        .or(fields.extra(Extra::SslCrlpath))
        .is_some();
    let list = directory.map(|directory| directory.join("root.crl"));
    let list = list.filter(|path| path.metadata().is_ok_and(|file| file.len() > 0));
    if let (Some(path), false, Some(_)) = (list, has_list, fields.get(Field::SslCa)) {
        fields.set_extra(Extra::SslCrl, &path.to_string_lossy(), "default");
    }
}

fn add_passwords(layer: &mut Layer, environment: &Environment) {
    let named = layer.fields.extra(Extra::Passfile);
    let named = named.map(|(path, _)| expand_home(Path::new(path)));
    let usual = || Some(environment.home()?.join(".pgpass")).filter(|path| path.exists());
    let Some(path) = named.or_else(usual) else {
        return;
    };
    let text = fs::metadata(&path).and_then(|file| match (file.is_file(), file.mode() & 0o077) {
        (true, 0) => read_text(&path),
        (true, _) => Err(io::Error::other("others have access to it; chmod 600 it")),
        (false, _) => Err(io::Error::other("it is not a regular file")),
    });
    match text {
        Ok(text) => {
            layer.fields.passwords = Passwords(String::from_utf8_lossy(&text).into_owned());
            layer.files.push(Sourced::new(path, "password file"));
        }
        Err(error) => {
            let (shown, why) = (path.display(), why_unreadable(&path, &error));
            layer
                .warnings
                .push(format!("the password file {shown} is ignored: {why}"));
        }
    }
}
