//! The driver and endpoint for MySQL.

use super::database::{Database, URL};
use super::store::MysqlStore;
use super::{locks, schema};
use crate::store::contract::endpoint::Driver;
use crate::store::net::{ServerAddress, ServerEndpoint, SqlAccess};
use crate::store::{Capabilities, Endpoint, Fields, UrlError};

pub(in crate::store) const DRIVER: Driver = Driver {
    capabilities: Capabilities {
        schema: Some(schema::SCHEMA),
        ..Capabilities::everything(&["MySQL", "MariaDB"])
    },
    read_url: |rest| URL.read(rest),
    endpoint: build_endpoint,
};

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let database = Database::new(fields)?;
    let sql = SqlAccess {
        database: database.name.clone(),
        // Valid in any database and `sql_mode`.
        table: format!("`{}`.dblock_lock", database.name.replace('`', "``")),
        schema: |server, database| {
            let client_host = match server.address {
                ServerAddress::Socket(_) => "localhost",
                ServerAddress::Hosts(_) => "%",
            };
            schema::script(database, server.user.as_deref(), client_host)
        },
        fence: locks::fence_sql,
    };

    let all = database.server.clone();
    let capabilities = DRIVER.capabilities;
    let mut endpoint = ServerEndpoint::new("mysql", all, capabilities, move |server, limits| {
        let database = database.clone();
        Box::new(MysqlStore::new(Database { server, ..database }, limits))
    });
    endpoint.sql = Some(sql);
    Ok(endpoint)
}
