//! The advice on a password in one of dblock's own variables.

use crate::crontab::note::LineNote;
use crate::crontab::read::table::Table;
use crate::url::{self, UrlParts};

const VARIABLES: [&str; 2] = ["DBLOCK_PASSWORD", "DBLOCK_URL"];

/// Cron copies each variable into a header of each mail, and the command into its subject.
pub(super) fn check_mailed_passwords(table: &Table<'_>) -> Vec<LineNote> {
    let mut notes = Vec::new();
    for name in VARIABLES {
        let mut assignments = table.variables.all_values(name).to_vec();
        for job in &table.jobs {
            for word in &job.tokens {
                if !word.text.contains(['$', '`'])
                    && let Some(rest) = word.text.strip_prefix(name)
                    && let Some(value) = rest.strip_prefix('=')
                {
                    assignments.push((job.line, value));
                }
            }
        }

        for (line, value) in assignments {
            if has_password(name, value) {
                let text = format!(
                    "cron copies {name}, including the password, into every email it sends; \
                     change the password, and keep the new one in a file (see password-file in \
                     dblock(1))"
                );
                notes.push(LineNote::new(line, text));
            }
        }
    }
    notes
}

fn has_password(name: &str, value: &str) -> bool {
    if name == "DBLOCK_PASSWORD" {
        return !value.is_empty();
    }

    let in_login = url::split_scheme(value).and_then(|(_, rest)| UrlParts::parse(rest).password());
    in_login.is_some_and(|password| !password.is_empty())
        || url::password_in_parameter(value.as_bytes()).is_some()
}
