//! Puts the errors of servers and libraries into words that say what to do.

use std::io::{self, ErrorKind};

/// Longest quotation, in characters.
const LONGEST: usize = 300;

/// Returns a server's text as part of one line.
pub(super) fn quote(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let mut line = words.join(" ");
    if let Some((end, _)) = line.char_indices().nth(LONGEST) {
        line.replace_range(end.., "...");
    }
    line
}

/// Returns why a connection has ended.
pub(super) fn ending(cause: &io::Error) -> &'static str {
    match cause.kind() {
        ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe | ErrorKind::Other => "it was closed",
        ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted => "it was reset",
        ErrorKind::InvalidData => "TLS failed",
        _ => "the network failed",
    }
}

/// Returns what to do about an error code, where that differs from the others of its class.
pub(super) fn remedy(code: u16) -> Option<&'static str> {
    Some(match code {
        1021 | 1114 => "free some space on the server's disk",
        1040 => "raise max_connections, or find out which clients hold so many",
        1044 | 1142 | 1143 | 1227 | 1370 => {
            "check the URL, or have an administrator apply 'dblock init --print-sql'"
        }
        1046 | 1049 | 1059 | 1102 => "check the name of the database in the URL, or create it",
        1047 => "the node is not in step with its cluster: list all nodes in the URL",
        1053 => "try again when it is back",
        1064 => "dblock needs MySQL 8.0, MariaDB 10.6 or newer",
        1071 | 1709 => "the keys need ROW_FORMAT=DYNAMIC and an innodb_page_size of 8k or more",
        1129 => "unblock this host with 'mysqladmin flush-hosts'",
        1130 => "create an account that may log in from this host",
        1203 | 1226 => "raise the account's limits with ALTER USER",
        1251 | 1524 => "give the account another authentication plugin",
        1665 => "set binlog_format to ROW or MIXED",
        1698 => "use an account with a password, or run dblock as that user through the socket",
        1820 | 1862 => "set a new password with ALTER USER",
        3118 | 3955 | 4151 => "unlock the account with ALTER USER ... ACCOUNT UNLOCK",
        3159 => "set ssl-mode=required",
        4150 => "correct the password, and unblock the account with FLUSH PRIVILEGES",
        4501 => "turn off connection_sharing in MySQL Router",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quotation_is_one_short_line() {
        assert_eq!(quote(" UPDATE t\r\n\tSET\x1b a\n"), "UPDATE t SET a");
        assert_eq!(quote(&"ä".repeat(999)), "ä".repeat(LONGEST) + "...");
    }
}
