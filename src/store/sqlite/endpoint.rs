//! The endpoint of a lock file.

use std::fmt;
use std::path::PathBuf;

use super::store::SqliteStore;
use crate::problem::problem;
use crate::store::contract::endpoint::Driver;
use crate::store::{
    Backend, Capabilities, Endpoint, Feature, Field, Fields, Limits, UrlError, UrlFields,
};

pub(in crate::store) const DRIVER: Driver = Driver {
    capabilities: Capabilities {
        // A job's own transaction cannot reach a lock file.
        lacks: &[Feature::Sql],
        ..Capabilities::everything(&["SQLite"])
    },
    read_url,
    endpoint: build_endpoint,
};

const NO_PATH: &str = "the path is missing: expected sqlite:PATH";

struct LockFile(PathBuf);

impl fmt::Debug for LockFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.identity())
    }
}

/// Parses the part of a `sqlite:` URL after the colon: a path.
fn read_url(rest: &str) -> Result<UrlFields, UrlError> {
    if rest.is_empty() {
        return Err(UrlError::new(NO_PATH));
    }
    // `sqlite://name` looks as if `name` were a host, and `//name` as a path is
    // `/name`: neither is what the user meant.
    if rest.starts_with("//") && !rest.starts_with("///") {
        return Err(UrlError::new(problem!(
            "the path must not start with exactly two slashes",
            "use sqlite:PATH for a relative path, or sqlite:/PATH for an absolute path"
        )));
    }
    Ok(vec![(Field::Path, rest.to_owned())])
}

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let path = fields.get(Field::Path).ok_or(UrlError::new(NO_PATH))?;
    Ok(Box::new(LockFile(PathBuf::from(path))))
}

impl Endpoint for LockFile {
    fn open(&self, limits: Limits) -> Box<dyn Backend> {
        Box::new(SqliteStore::new(self.0.clone(), limits))
    }

    fn identity(&self) -> String {
        format!("sqlite at {}", self.0.display())
    }

    fn offers(&self) -> Capabilities {
        DRIVER.capabilities
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_in_urls() {
        assert!(read_url("locks.db").is_ok());
        assert!(read_url("/a/locks.db").is_ok());
        assert!(read_url("///a/locks.db").is_ok());
        assert!(read_url("//a/locks.db").is_err());
        assert!(read_url("").is_err());
    }
}
