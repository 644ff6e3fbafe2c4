use super::check::{check_key, check_table};
use super::definition::{Column, HISTORY, SCHEMA, TABLES, TableSchema};
use crate::store::sql::{self, split_statements};

#[test]
fn parses_columns_from_the_schema_file() {
    assert!(split_statements(SCHEMA).iter().all(|s| !s.contains("--")));
    let column = |name: &str| {
        let mut columns = TABLES[0].columns.iter();
        columns.find(|column| column.name == name).expect(name)
    };
    let key = column("lock_key");
    assert_eq!((key.base_type(), key.width()), ("VARCHAR", Some(255)));
    assert_eq!(key.text_after("COLLATE "), Some("UTF8MB4_BIN"));
    assert_eq!(column("owner_id").width(), Some(36));
    assert!(column("token").has_words("AUTO_INCREMENT") && column("token").has_words("UNSIGNED"));
    let left_out: Vec<_> = ["note", "renewals", "token"]
        .map(|name| column(name).can_be_left_out())
        .into();
    assert_eq!(left_out, [true, true, false]);
    assert_eq!(check_table(&TABLES[0], &TABLES[0]), Ok(()));
}

/// A dblock of an earlier version does not write the new columns.
#[test]
fn new_columns_need_no_value() {
    // The columns of version 1.
    const FIRST: [usize; 5] = [21, 8, 20, 7, 2];
    assert_eq!(TABLES.len(), FIRST.len());
    for (table, first) in TABLES.iter().zip(FIRST) {
        assert!(table.columns.len() >= first, "{}", table.name);
        let mut new = table.columns.iter().skip(first);
        assert!(new.all(Column::can_be_left_out), "{}", table.name);
    }
}

#[test]
fn the_history_has_the_optional_columns() {
    let history = TABLES.iter().find(|table| table.name == HISTORY);
    let columns = &history.expect("the history").columns;
    sql::assert_ends_with_optional_columns(columns.iter().map(|column| &*column.name));
}

#[test]
fn a_table_is_read_as_a_server_shows_it() {
    let shown = "CREATE TABLE `t` (\n  \
                     `token` bigint(20) unsigned NOT NULL COMMENT '\\n) ENGINE=x COLLATE y',\n  \
                     `odd name` int(11) DEFAULT NULL,\n  \
                     PRIMARY KEY (`lock_key`,`slot`),\n  \
                     UNIQUE KEY `one` (`token`)\n\
                     ) ENGINE=InnoDB AUTO_INCREMENT=7 DEFAULT CHARSET=latin1";
    let table = TableSchema::parse(shown).expect("a table");
    let names: Vec<_> = table.columns.iter().map(|column| &*column.name).collect();
    assert_eq!(names, ["token", "odd name"]);
    assert_eq!(table.columns[0].definition, "bigint(20) unsigned NOT NULL");
    assert_eq!(table.option("AUTO_INCREMENT="), Some("7"));
    let fault = check_key(&table.keys).expect_err("a unique key");
    assert!(fault.contains("one(token)"), "{fault}");
    assert!(TableSchema::parse("CREATE VIEW `t` AS SELECT 1").is_none());
}
