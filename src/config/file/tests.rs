use std::path::Path;
use std::sync::Arc;

use super::{ConfigFile, FileCache, ValueType};
use crate::cli::StoreArgs;
use crate::config::environment::Environment;
use crate::lock::Key;

fn refused(text: &str) -> String {
    ConfigFile::parse(Path::new("c.toml"), text)
        .err()
        .expect(text)
        .to_string()
}

#[test]
fn sections_for_keys_come_last() {
    let text = "url = 'sqlite:x'\n[[key]]\nmatch = 'a*'\nttl = '1m'\n[run]\nttl = 5\n";
    let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
    assert_eq!(file.get("url").expect("a URL").text, "sqlite:x");
    let patterns: Vec<_> = file.sections.iter().map(|s| s.pattern.as_deref()).collect();
    assert_eq!(patterns, [None, Some("a*")]);
    let ttl = &file.sections[0].entries[0];
    assert_eq!(ttl.origin, "c.toml, line 6");
    assert!(ttl.kind == ValueType::Number && ttl.text == "5");
}

#[test]
fn a_key_finds_every_section_that_matches_it_in_the_order_of_the_file() {
    let patterns = [
        "äbc", "*c", "ä?c", "äbcd", "", "äbc*", "b*", "*", "ä*d", "äbc",
    ];
    let text = patterns.map(|pattern| format!("[[key]]\nmatch = '{pattern}'\n"));
    let file = ConfigFile::parse(Path::new("c.toml"), &(text.concat() + "[run]")).expect("a file");
    let found = |key: Option<&Key>| {
        let sections = file.sections_for(key);
        Vec::from_iter(sections.map(|it| it.pattern.as_deref().unwrap_or("[run]").to_owned()))
    };

    let key = Key::new("äbc").expect("a key");
    assert_eq!(
        found(Some(&key)),
        ["[run]", "äbc", "*c", "ä?c", "äbc*", "*", "äbc"]
    );
    assert_eq!(found(None), ["[run]"]);
}

#[test]
fn a_file_is_read_again_only_if_it_has_changed() {
    let on_disk = tempfile::NamedTempFile::new().expect("a file");
    let environment = Environment::default().with("DBLOCK_CONFIG", on_disk.path());
    let cache = FileCache::default();
    let find = || {
        cache
            .find(&StoreArgs::default(), &environment)
            .expect("a file")
    };

    let first = find();
    // The check of a crontab also asks for the same file by an option.
    let by_option = StoreArgs {
        config: Some(on_disk.path().into()),
        ..StoreArgs::default()
    };
    cache.find(&by_option, &environment).expect("a file");
    assert!(Arc::ptr_eq(&first, &find()));

    std::fs::write(&on_disk, "[run]").expect("a file");
    assert!(find().has_sections());
}

#[test]
fn errors_name_the_line_and_hide_the_secret() {
    for (text, line) in [
        ("url = 'mysql://h/d'\npassword = 's3cret\n", 2),
        ("\n\npasswrd = 's3cret'\n", 3),
        ("password = 48151623\n", 1),
        ("password = ['s3cret']\n", 1),
        ("connect-timeout = ['s3cret']\n", 1),
        ("history = 's3cret'\n", 1),
        ("[password]\na = 's3cret'\n", 1),
        ("run = 's3cret'\n", 1),
        ("key = 's3cret'\n", 1),
        ("[[key]]\nttl = 's3cret'\n", 1),
        ("[[key]]\nmatch = 48151623\n", 2),
        ("password = s3cret\n", 1),
    ] {
        let error = refused(text);
        assert!(
            error.starts_with(&format!("c.toml, line {line}: ")),
            "{error}"
        );
        assert!(
            !error.contains("s3cret") && !error.contains("48151623"),
            "{error}"
        );
    }
}

#[test]
fn unknown_names_have_a_nearest_one() {
    assert!(refused("passwrd = 'x'\n").contains("did you mean 'password'?"));
    assert!(refused("sslca = 'x'\n").contains("did you mean 'ssl-ca'?"));
    assert!(refused("keys = 'x'\n").contains("did you mean 'key'?"));
    assert!(refused("zzzzzzzz = 'x'\n").contains("supported names are url, "));
}
