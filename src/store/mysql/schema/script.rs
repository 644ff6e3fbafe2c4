//! The statements that `dblock init --print-sql` prints.

use super::definition::{SCHEMA, quote_identifier};

/// Returns the statements that also create the account of `user`, who logs in from
/// `host`, and grant its rights. The account is locked until somebody sets its password,
/// which does not belong in a script. Without a user, that part stays a comment.
pub(in crate::store::mysql) fn script(database: &str, user: Option<&str>, host: &str) -> String {
    let database = quote_identifier(database);
    let begin = format!("CREATE DATABASE IF NOT EXISTS {database};\nUSE {database};\n\n");
    let Some(user) = user else {
        return begin + &SCHEMA.replace("`DATABASE`", &database);
    };

    let name = user
        .replace('\\', "\\\\")
        .replace('\'', "''")
        .replace('\n', "\\n")
        .replace('\r', "\\r");
    let escapes = if name.contains('\\') {
        "SET SESSION sql_mode=REPLACE(@@sql_mode,'NO_BACKSLASH_ESCAPES','');\n"
    } else {
        ""
    };
    let account = format!("'{name}'@'{host}'");

    let template = SCHEMA
        .replace(". Replace the names.", ".")
        .replace("-- CREATE USER", &format!("{escapes}CREATE USER"))
        .replace("-- GRANT", "GRANT");
    // Substitute the names separately, because each may contain the other's placeholder.
    let granted = template
        .split("'USER'@'HOST'")
        .map(|part| part.replace("`DATABASE`", &database))
        .collect::<Vec<_>>()
        .join(&account);

    let login = format!(
        "\n-- If the account is new, set its password:\n\
         -- ALTER USER {account} IDENTIFIED BY 'PASSWORD' ACCOUNT UNLOCK;\n"
    );
    begin + &granted + &login
}
