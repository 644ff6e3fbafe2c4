//! The endpoint of a server, before there is a connection.

use std::time::Duration;

use super::locks;
use super::schema::{self, SCHEMA};
use super::server::Server;
use super::store::MysqlStore;
use crate::lock::Grant;
use crate::store::net::Site;
use crate::store::{Endpoint, Fields, Limits, Offers, Store, UrlError};
use crate::system::clock::Tick;

pub(in crate::store) const OFFERS: Offers = Offers {
    schema: Some(SCHEMA),
    ..Offers::everything(&["MySQL", "MariaDB"])
};

/// Returns the endpoint that these fields describe.
pub(in crate::store) fn endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    Ok(Box::new(Server::new(fields)?))
}

impl Endpoint for Server {
    fn open(&self, limits: Limits) -> Box<dyn Store> {
        Box::new(MysqlStore::new(self.clone(), limits))
    }

    fn overdue_at(&self, asked: Tick, patience: Duration) -> Option<Tick> {
        // A login takes about three round trips, and a call one or two.
        let login = self.last_login().clone()?;
        Some(asked.max(login.end) + patience.max(login.end - login.start))
    }

    fn offers(&self) -> Offers {
        OFFERS
    }

    fn hosts(&self) -> Vec<(String, Box<dyn Endpoint>)> {
        let only = |site| Self {
            site,
            ..self.clone()
        };
        self.site.endpoints(only)
    }

    fn schema(&self) -> Option<String> {
        let host = match self.site {
            Site::Socket(_) => "localhost",
            Site::Hosts(_) => "%",
        };
        Some(schema::script(&self.database, self.user.as_deref(), host))
    }

    fn table(&self) -> Option<String> {
        // Valid in any database and `sql_mode`.
        Some(format!(
            "`{}`.dblock_lock",
            self.database.replace('`', "``")
        ))
    }

    fn fence(&self, grant: &Grant) -> Option<String> {
        Some(locks::fence(&self.table()?, grant))
    }
}
