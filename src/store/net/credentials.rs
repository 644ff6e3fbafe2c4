//! The user and the password for each login. They may change while a job runs.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::store::{Field, Fields, LoginSource, Passwords, Secret, StoreError};

/// The advice if the server refuses a login that it has accepted, and the source has no other.
const UNCHANGED: &str = "this login worked earlier: if the password has changed, update its \
                         file, or set password-command";

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials {
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) per_host: Passwords,
}

impl Credentials {
    /// Returns those of some settings, the likelier first.
    fn of(fields: &Fields) -> Vec<Self> {
        let one = |fields: &Fields| Self {
            user: fields.get(Field::User).map(str::to_owned),
            password: fields
                .get(Field::Password)
                .map(|text| Secret::new(text.into())),
            per_host: fields.passwords.clone(),
        };
        let all = [fields].into_iter().chain(fields.other_login.as_deref());
        all.map(one).collect()
    }
}

/// The credentials of a server. Clones share what the server has last accepted.
#[derive(Clone)]
pub(super) struct Keyring {
    initial: Vec<Credentials>,
    source: Option<LoginSource>,
    accepted: Arc<Mutex<Option<Credentials>>>,
}

/// The credentials to try for one login, in order.
pub(super) struct Candidates {
    pub(super) all: Vec<Credentials>,
    /// What to add if the server refuses them all.
    pub(super) remark: Option<String>,
}

impl Keyring {
    pub(super) fn new(fields: &Fields) -> Self {
        Self {
            initial: Credentials::of(fields),
            source: fields.login_source.clone(),
            accepted: Arc::default(),
        }
    }

    pub(super) fn accepted(&self) -> Option<Credentials> {
        let accepted = self.accepted.lock();
        accepted.unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_accepted(&self, credentials: &Credentials) {
        let accepted = self.accepted.lock();
        *accepted.unwrap_or_else(PoisonError::into_inner) = Some(credentials.clone());
    }

    /// Asks the source, within `limit` if the login is urgent. The last accepted credentials
    /// follow, because a rotation may reach the source before the server.
    pub(super) fn candidates(&self, limit: Option<Duration>) -> Result<Candidates, StoreError> {
        let accepted = self.accepted();
        let source = self.source.as_ref();
        // Files have just been read for the first login.
        let source = source.filter(|source| source.is_command || accepted.is_some());
        let (mut all, mut remark) = match source.map(|source| (source.read)(limit)) {
            Some(Ok(fields)) => (Credentials::of(&fields), None),
            Some(Err(error)) if accepted.is_none() => return Err(error),
            Some(Err(error)) => (Vec::new(), Some(error.to_string())),
            None => (self.initial.clone(), None),
        };
        all.dedup();
        match accepted {
            Some(accepted) if all.contains(&accepted) => remark = Some(UNCHANGED.to_owned()),
            Some(accepted) => all.push(accepted),
            None => {}
        }
        Ok(Candidates { all, remark })
    }
}
