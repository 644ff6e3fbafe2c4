//! Fuzzing of URLs and of the files that people write.

use std::fs;

use super::option_file::Found;
use crate::fuzz;
use crate::store::Passwords;
use crate::system::files::undo_windows_encoding;

#[test]
#[ignore = "not quick: see tests/levels"]
#[cfg(feature = "default")]
fn urls() {
    use crate::store::{Address, Field};
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

    let samples = [
        "mysql://me:p%40ss@a.example:3306,[::1]:1/ops?ssl-mode=required&lock=row",
        "mysql://me@localhost/ops?socket=/a/b&get-server-public-key",
        "postgresql://me:p@%2Fa:1/ops?host=a,b&port=1,2&sslmode=require&application_name=a",
        "rediss://:pass@a,b,c/2?quorum",
        "etcd://me:pass@a:2379,b?ssl-ca=/ca.pem",
        "zookeeper://a:2181/ops",
        "sqlite:/a/locks.db",
    ];
    let words = "://|:|@|/|?|&|=|,|;|#|[|]|%|%00|%ff|%2C|~|$HOME|password=|jdbc:";
    fuzz::text(4000, &samples, words, |url| {
        let encoded = utf8_percent_encode(url, NON_ALPHANUMERIC);
        let login = Address::read(&format!("mysql://me:p{encoded}@a/ops"), "").expect("a URL");
        assert_eq!(login.fields.get(Field::Password), Some(&*format!("p{url}")));
        for scheme in ["mysql", "postgres"] {
            if let Err(error) = Address::read(&format!("{scheme}://me:SECRET{url}SECRET@a/o"), "") {
                assert!(!error.to_string().contains("SECRET"), "{error}");
            }
        }
        // No endpoint: it would open whichever files the URL names.
        Address::read(url, "").is_ok()
    });
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn option_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let samples = [
        "# a\n[client]\nuser = me\npassword=\"a#\\\"\\s\" # b\n; c\n[mysql]\r\nssl\nport='1'\n",
        "[client]\nhost=a\n!",
    ];
    fuzz::bytes(300, &samples, "[|]|=|#|;|!|\\n", move |input| {
        let file = folder.path().join("my.cnf");
        // Each `!` becomes a whole directive, so that no input can name another file.
        let include = format!("\n!includedir {}\n", folder.path().display());
        // A circular include multiplies the settings by up to a thousand.
        let input = input
            .get(..80)
            .filter(|_| input.contains(&b'!'))
            .unwrap_or(input);
        let parts: Vec<_> = input.split(|byte| *byte == b'!').collect();
        fs::write(&file, parts.join(include.as_bytes())).expect("a file");
        let mut found = Found::default();
        let read = found.read_named(&file);
        // Truncating a file would make some file systems wait for the disk.
        fs::remove_file(file).expect("a file");
        read.is_ok() && !found.settings.is_empty()
    });
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn password_files() {
    let samples = ["# a\nb:1:d:u:no\r\n\\:\\:1:1:d:u:p\\:\\\\\n", "*:*:*:*:p:q"];
    fuzz::text(4000, &samples, ":|*|#|\\:", |text| {
        let word = format!("a{}", text.replace(['\r', '\n'], ""));
        let escaped = word.replace('\\', "\\\\").replace(':', "\\:");
        let written = Passwords(format!("{escaped}:*:d:u:{escaped}"));
        assert_eq!(written.find(["b", "1", "d", "u"]), None);
        assert_eq!(written.find([&word, "1", "d", "u"]), Some(word));
        Passwords(text.into())
            .find(["::1", "1", "d", "u"])
            .is_some()
    });
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn circular_includes_end() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let include = format!("!include {}\n", file.path().display());
    fs::write(&file, include.repeat(3)).expect("a file");
    assert!(Found::default().read_named(file.path()).is_err());
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn text_files() {
    let samples: [&[u8]; 3] = [
        b"\xef\xbb\xbfa=1\r\n",
        b"\xff\xfea\0\r\0\n\0",
        b"\xfe\xff\0a\xd8\x3d\xdd\x12",
    ];
    fuzz::bytes(2000, &samples, "\r", |input| {
        let text = format!("\u{feff}a{}", String::from_utf8_lossy(input));
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(
            undo_windows_encoding(&wide),
            undo_windows_encoding(text.as_bytes())
        );
        String::from_utf8(undo_windows_encoding(input)).is_ok()
    });
}
