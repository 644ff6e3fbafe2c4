//! Walks the table of connection settings: each is accepted exactly where the table says.

use std::path::Path;

use super::environment::Environment;
use super::file::ConfigFile;
use super::mysql_options::MysqlOptions;
use crate::cli::StoreArgs;
use crate::store::{Address, Field, Places};
use crate::url::normalise_parameter_name;

const URLS: [(&str, Places); 5] = [
    ("mysql://h", Places::MYSQL),
    ("postgres://h", Places::POSTGRES),
    ("redis://h", Places::REDIS),
    ("etcd://h", Places::ETCD),
    ("zookeeper://h", Places::ZOOKEEPER),
];

/// Only `ssl-mode` is checked while it is read, and this value suits it.
const VALUE: &str = "required";

#[test]
fn a_url_takes_the_parameters_of_its_store() {
    let has_own_syntax = |field| matches!(field, Field::User | Field::Password | Field::Database);
    for (url, place) in URLS {
        for field in Field::all().filter(|field| !has_own_syntax(*field)) {
            let url = format!("{url}?{}={VALUE}", field.name());
            match Address::read(&url, "test") {
                Ok(address) => {
                    assert!(field.is_allowed_in(place), "{url}");
                    assert_eq!(address.fields.get(field), Some(VALUE), "{url}");
                }
                Err(error) => assert!(!field.is_allowed_in(place), "{url}: {error}"),
            }
        }
    }
}

#[test]
fn the_error_for_an_unknown_parameter_lists_all_that_the_store_takes() {
    let error = Address::read("etcd://h?colour=red", "test").expect_err("unknown");
    assert_eq!(
        error.to_string(),
        "unknown parameter 'colour'; the supported parameters are ssl-mode, ssl-ca, ssl-capath, \
         ssl-crl, ssl-crlpath, ssl-fp, ssl-fplist, tls-version, ssl-cert, ssl-key"
    );
}

#[test]
fn the_value_of_an_advanced_parameter_may_contain_any_character() {
    let address = Address::read("postgres://h?application_name=job#1", "test").expect("a URL");
    assert_eq!(address.fields.get(Field::ApplicationName), Some("job#1"));
    assert!(Address::read("postgres://h?user=job#1", "test").is_err());
}

#[test]
fn the_configuration_file_takes_its_settings() {
    // This name is the time limit there, and not libpq's parameter.
    for field in Field::all().filter(|field| *field != Field::ConnectTimeout) {
        let value = if field.is_switch() { "true" } else { "'x'" };
        let text = format!("{} = {value}", field.name());

        let is_set = ConfigFile::parse(Path::new("c.toml"), &text)
            .and_then(|file| file.layer(true))
            .is_ok_and(|layer| layer.fields.has(field));
        assert_eq!(is_set, field.is_allowed_in(Places::CONFIG_FILE), "{text}");
    }
}

#[test]
fn an_option_file_takes_its_settings() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let args = StoreArgs {
        defaults_file: Some(file.path().into()),
        ..StoreArgs::default()
    };

    for field in Field::all() {
        let text = format!("[client]\n{} = 1\n", field.name());
        std::fs::write(&file, &text).expect("a file");

        let options = MysqlOptions::read(&args, &Environment::default(), None).expect("options");
        let is_set = options.merge_under(Default::default()).fields.has(field);
        assert_eq!(is_set, field.is_allowed_in(Places::OPTION_FILE), "{text}");
    }
}

#[test]
fn the_manual_names_every_setting() {
    let manual = normalise_parameter_name(include_str!("../../man/sections/dblock.txt"));
    let words: Vec<_> = manual.split(|c: char| !c.is_alphanumeric()).collect();
    for field in Field::all() {
        let name = normalise_parameter_name(field.name());
        assert!(words.contains(&name.as_str()), "{}", field.name());
    }
}
