//! The driver and endpoint for PostgreSQL.

use super::database::Database;
use super::store::PostgresStore;
use super::{locks, schema, url};
use crate::store::contract::endpoint::Driver;
use crate::store::net::{ServerEndpoint, SqlAccess};
use crate::store::{Capabilities, Endpoint, Fields, UrlError};

pub(in crate::store) const DRIVER: Driver = Driver {
    capabilities: Capabilities {
        schema: Some(schema::SCHEMA),
        ..Capabilities::everything(&["PostgreSQL"])
    },
    read_url: url::read,
    endpoint: build_endpoint,
};

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let database = Database::new(fields)?;
    let sql = SqlAccess {
        database: database.name.clone(),
        table: "dblock.lock".to_owned(),
        schema: |server, database| schema::script(database, server.user.as_deref()),
        fence: locks::fence_sql,
    };

    let all = database.server.clone();
    let capabilities = DRIVER.capabilities;
    let mut endpoint = ServerEndpoint::new("postgres", all, capabilities, move |server, limits| {
        let mut database = database.clone();
        database.server = server;
        Box::new(PostgresStore::new(database, limits))
    });
    endpoint.sql = Some(sql);
    Ok(endpoint)
}
