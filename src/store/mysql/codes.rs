//! What the server's error codes mean, and what to do about them. Pure.

use crate::problem::{Advice, Problem};

/// The class of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ErrorClass {
    /// Not executed, but a retry may succeed soon.
    Again,
    /// Not executed because something blocks the statement, but a retry may succeed soon. The
    /// blockage may be permanent on a member that has lost its group and cannot commit.
    Held,
    /// It may have been executed.
    Unknown,
    ReadOnly,
    /// The account or the server's configuration does not allow it.
    Denied,
    /// The tables are missing or wrong.
    Schema,
}

impl ErrorClass {
    fn with_advice(self, advice: impl Into<Problem>) -> (Self, Problem) {
        (self, advice.into())
    }
}

/// `ER_DISK_FULL` and `ER_RECORD_FILE_FULL`.
pub(super) fn means_full_disk(code: u16) -> bool {
    matches!(code, 1021 | 1114)
}

/// Returns an error's meaning, and advice. The codes are those of the MySQL and MariaDB error
/// references.
pub(super) fn look_up(code: u16, message: &str) -> (ErrorClass, Problem) {
    use ErrorClass::{Again, Denied, Held, ReadOnly, Schema, Unknown};
    let again = Again.with_advice("try again");
    let read_only = ReadOnly.with_advice("list the primary in the URL");
    let denied = Denied.with_advice("contact the server's administrator");
    let schema = Schema.with_advice(
        "compare the tables with the output of 'dblock init \
        --print-sql'",
    );
    match code {
        1020 | 3101 => again, // a conflict under snapshot isolation, or at the commit
        1213 | 3058 | 3572 => again, // deadlocks, NOWAIT
        1060 => again,        // ER_DUP_FIELDNAME: another 'dblock init' was faster
        1193 => again,        // ER_UNKNOWN_SYSTEM_VARIABLE: the server lacks that component
        1242 => again,        // ER_SUBQUERY_NO_1_ROW: see `sql::assertion`
        1467 => again,        // ER_AUTOINC_READ_FAILED: no token could be drawn
        // A server that refuses user-level locks is healthy, and waiters do without them:
        // ER_UNKNOWN_ERROR (Percona), ER_NOT_SUPPORTED_YET, ER_SP_DOES_NOT_EXIST.
        1105 | 1235 | 1305 if message.contains("_LOCK") => again,
        1040 => Again.with_advice(
            "raise max_connections, or find out which clients are using up the \
                connections",
        ),
        1203 | 1226 => Again.with_advice("raise the account's limits with ALTER USER"),
        1205 => Held.with_advice(
            "something has locked dblock's tables, perhaps a backup or the job itself: run \
             'dblock doctor'",
        ),
        1123 if message.contains("group_replication") => Held.with_advice(
            "this server is not online in its replication group: add all of the group's members \
             to the URL, so that dblock can use another one. If the group was stopped on purpose, \
             run UNINSTALL PLUGIN group_replication",
        ),

        1792 | 1836 => read_only,
        // Under innodb_read_only, as on Aurora's readers, MariaDB sends ER_OPEN_AS_READONLY. MySQL
        // sends ER_CANT_LOCK with the engine's error HA_ERR_TABLE_READONLY.
        1036 => read_only,
        1015 if message.contains("165") => read_only,
        // ER_OPTION_PREVENTS_STATEMENT names the option in every language.
        1290 if message.contains("read-only") || message.contains("read_only") => read_only,

        1290 | 1231 => denied, // another option; a check in the session's settings
        1045 => {
            Denied.with_advice(Problem::from(Advice::SetPassword).then(" or DBLOCK_PASSWORD_FILE"))
        }
        1044 | 1142 | 1143 | 1227 | 1370 => Denied.with_advice(
            "check the URL, or have an administrator run the SQL from 'dblock init \
                --print-sql'",
        ),
        1046 | 1049 | 1059 | 1102 => {
            Denied.with_advice("check the database name in the URL, or create the database")
        }
        1071 | 1709 => Denied.with_advice(
            "dblock's indexes need ROW_FORMAT=DYNAMIC and an innodb_page_size of 8k \
                or more",
        ),
        1129 => Denied.with_advice("unblock this host with 'mysqladmin flush-hosts'"),
        1130 => Denied.with_advice("create an account that may log in from this host"),
        1251 => Denied.with_advice("switch the account to another authentication plugin"),
        // To hide that an account does not exist, MySQL 8.4 may name a plugin that it has not loaded.
        1524 => Denied.with_advice(
            "check the user name; if it is right, switch the account to \
            another authentication plugin",
        ),
        1665 => Denied.with_advice("set binlog_format to ROW or MIXED"),
        1698 => Denied.with_advice(
            Problem::from("use an account with a password, or ")
                .then(Advice::SwitchUser)
                .then(" through the socket"),
        ),
        1820 | 1862 => Denied.with_advice("set a new password with ALTER USER"),
        3118 | 4151 => Denied.with_advice(Problem::from(Advice::CheckUrlIsCurrent).then(
            ", because after a move the old account must stay locked; if the URL is \
                    right, make sure the account has a password, and unlock it with ALTER USER \
                    ... ACCOUNT UNLOCK",
        )),
        // The server has locked the account by itself, after too many failed logins.
        3955 => Denied.with_advice(
            "correct the password, and unlock the account with ALTER USER ... ACCOUNT UNLOCK",
        ),
        3159 => Denied.with_advice("set ssl-mode=required"),
        4150 => Denied
            .with_advice("correct the password, and unblock the account with FLUSH PRIVILEGES"),
        4501 => Denied.with_advice("use MySQL Router's read-write port, which is 6446 by default"),

        1146 => Schema.with_advice(Advice::RunInit.worded("create them with 'dblock init'")),
        1054 => Schema.with_advice(Advice::RunInit),
        1064 => Schema.with_advice("dblock needs at least MySQL 5.7 or MariaDB 10.5"),
        1048 | 1264 | 1265 | 1292 | 1364 | 1366 | 1406 => schema, // a value does not fit its column
        // Somebody has added a unique key, a foreign key or a CHECK.
        1062 | 1451 | 1452 | 3819 | 4025 => schema,
        1288 | 1345 | 1471 => schema, // a view in place of the table
        3098 => schema,               // the table does not suit Group Replication

        _ if means_full_disk(code) => Unknown.with_advice("free some space on the server's disk"),
        1047 => Unknown.with_advice(
            "the node is not in sync with its cluster: add all nodes to the URL, so \
                that dblock can use another one",
        ),
        1053 => Unknown.with_advice("try again when the server is back up"),
        // Such as a killed statement (1317, 1927, 1969, 3024), a failed commit (1180), and a
        // proxy's own errors (9001).
        _ => Unknown.with_advice("see the server's error log"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meaning(code: u16, message: &str) -> ErrorClass {
        look_up(code, message).0
    }

    #[test]
    fn unknown_code_means_unknown_outcome() {
        for code in [
            1021, 1030, 1047, 1053, 1114, 1180, 1317, 1927, 1969, 3024, 9001,
        ] {
            assert_eq!(meaning(code, ""), ErrorClass::Unknown, "{code}");
        }
        for code in [2006, 2013, 4031, 1158, 1159, 1160, 1161, 65535] {
            assert_eq!(meaning(code, ""), ErrorClass::Unknown, "{code}");
        }
    }

    #[test]
    fn each_known_code_has_its_class() {
        for code in [
            1020, 1040, 1060, 1193, 1203, 1213, 1226, 1467, 3058, 3101, 3572,
        ] {
            assert_eq!(meaning(code, ""), ErrorClass::Again, "{code}");
        }
        assert_eq!(meaning(1205, ""), ErrorClass::Held);
        for code in [1036, 1792, 1836] {
            assert_eq!(meaning(code, ""), ErrorClass::ReadOnly, "{code}");
        }
        for code in [
            1044, 1045, 1049, 1059, 1102, 1129, 1130, 1142, 1143, 1227, 1251, 1370, 1524, 1665,
            1698, 1820, 1862, 3118, 3159, 3955, 4150, 4151, 4501,
        ] {
            assert_eq!(meaning(code, ""), ErrorClass::Denied, "{code}");
        }
        for code in [
            1048, 1054, 1062, 1064, 1146, 1264, 1265, 1288, 1292, 1364, 1366, 1406, 1451, 1452,
            1471, 3098, 3819, 4025,
        ] {
            assert_eq!(meaning(code, ""), ErrorClass::Schema, "{code}");
        }
    }

    #[test]
    fn a_table_that_cannot_be_locked_is_read_only_only_by_its_errno() {
        let read_only = "Can't lock file (errno: 165 - Table is read only)";
        assert_eq!(meaning(1015, read_only), ErrorClass::ReadOnly);
        let other = "Can't lock file (errno: 11 - Resource temporarily unavailable)";
        assert_eq!(meaning(1015, other), ErrorClass::Unknown);
    }

    #[test]
    fn an_option_that_forbids_is_not_always_read_only() {
        let said = |option: &str| {
            let text = format!("The server is running with the --{option} option so it cannot");
            meaning(1290, &text)
        };
        assert_eq!(said("read-only"), ErrorClass::ReadOnly);
        assert_eq!(said("super-read-only"), ErrorClass::ReadOnly);
        assert_eq!(said("innodb_read_only"), ErrorClass::ReadOnly);
        assert_eq!(said("secure-timestamp"), ErrorClass::Denied);
        assert_eq!(said("skip-grant-tables"), ErrorClass::Denied);
    }
}
