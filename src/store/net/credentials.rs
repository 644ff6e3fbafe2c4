//! The user and the password for each login. They may change while a job runs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::server_address::Peer;
use crate::problem::{Advice, Problem};
use crate::store::{Field, Fields, LoginSource, Passwords, RefusalAdvice, Secret, StoreError};
use crate::system::clock::{self, Tick};

/// The advice if the server refuses credentials that it accepted earlier, and the source still has
/// them.
const UNCHANGED_ADVICE: &str = "this login worked earlier: if the password has changed, update \
    the password file or set password-command";

/// For this long after the settings were read, a first login does not read them again.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// How long to wait before retrying a refused password. Servers lock an account after a few
/// failures.
const REST_AFTER_REFUSAL: Duration = Duration::from_secs(10);

/// How many different passwords are tried within `REST_AFTER_REFUSAL`. A command may print a new
/// token at each call.
const REFUSALS_MAX: usize = 3;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials {
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) per_host: Passwords,
}

impl Credentials {
    /// Returns the credentials in `fields`: the main login first, then any fallback.
    fn all_from_fields(fields: &Fields) -> Vec<Self> {
        let mut all = vec![Self::from_main_login(fields)];
        if let Some(fallback) = &fields.other_login {
            all.push(Self::from_main_login(fallback));
        }
        all
    }

    fn from_main_login(fields: &Fields) -> Self {
        Self {
            user: fields.get(Field::User).map(str::to_owned),
            password: fields
                .get(Field::Password)
                .map(|text| Secret::new(text.into())),
            per_host: fields.passwords.clone(),
        }
    }
}

/// The credentials of a server. Clones share what the server has last accepted.
#[derive(Clone)]
pub(super) struct Keyring {
    initial: Vec<Credentials>,
    read_at: Tick,
    source: Option<LoginSource>,
    refusal_advice: RefusalAdvice,
    accepted: Arc<Mutex<Option<Credentials>>>,
}

/// The credentials to try for one login, in order.
pub(super) struct Candidates {
    pub(super) all: Vec<Credentials>,
    /// The text to append to the error if the server refuses all candidates.
    pub(super) remark: Option<Problem>,
}

impl Keyring {
    pub(super) fn new(fields: &Fields) -> Self {
        Self {
            initial: Credentials::all_from_fields(fields),
            read_at: clock::now(),
            source: fields.login_source.clone(),
            refusal_advice: fields.refusal_advice.clone(),
            accepted: Arc::default(),
        }
    }

    pub(super) fn accepted(&self) -> Option<Credentials> {
        self.accepted
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(super) fn set_accepted(&self, credentials: &Credentials) {
        let mut accepted = self.accepted.lock().unwrap_or_else(PoisonError::into_inner);
        *accepted = Some(credentials.clone());
    }

    /// Returns the text of a refused login, with advice that fits the source of the credentials.
    pub(super) fn explain_refusal(&self, refusal: Problem) -> Problem {
        match &self.refusal_advice {
            RefusalAdvice::Settings => refusal,
            RefusalAdvice::UnusedSetting(message) => {
                let problem = refusal.before_clause(Advice::SetPassword);
                problem.unwrap_or(refusal).advise(message.clone())
            }
            RefusalAdvice::Library => refusal.for_library(),
        }
    }

    fn uses_password_command(&self) -> bool {
        self.source.as_ref().is_some_and(|source| source.is_command)
    }

    /// Asks the source, within `limit` if the login is urgent. The last accepted credentials
    /// follow, because a rotation may reach the source before the server.
    pub(super) fn candidates(&self, limit: Option<Duration>) -> Result<Candidates, StoreError> {
        let is_fresh = self.accepted().is_none() && clock::now() - self.read_at < FRESH_FOR;
        let read = match &self.source {
            Some(source) if source.is_command || !is_fresh => Some((source.read)(limit)),
            _ => None,
        };
        self.candidates_from_source_result(read)
    }

    /// Like `candidates`, but uses the credentials that were read ahead. `None` if there are none.
    pub(super) fn prefetched_candidates(&self) -> Option<Result<Candidates, StoreError>> {
        let read = (self.source.as_ref()?.read_ahead)()?;
        Some(self.candidates_from_source_result(Some(read)))
    }

    /// `read` is `None` if the source was not asked.
    fn candidates_from_source_result(
        &self,
        read: Option<Result<Fields, StoreError>>,
    ) -> Result<Candidates, StoreError> {
        let accepted = self.accepted();
        let is_command = self.uses_password_command();
        let (mut all, mut remark) = match read {
            Some(Ok(fields)) => (Credentials::all_from_fields(&fields), None),
            Some(Err(error)) if is_command && accepted.is_none() => return Err(error),
            Some(Err(error)) => (Vec::new(), Some(error.into())),
            None => (self.initial.clone(), None),
        };

        let earlier = match accepted {
            Some(accepted) => {
                let has_settings = !matches!(self.refusal_advice, RefusalAdvice::Library);
                if has_settings && all.contains(&accepted) {
                    remark = Some(UNCHANGED_ADVICE.into());
                }
                vec![accepted]
            }
            None if is_command => Vec::new(),
            // The process of `--while-pid` logs in for the first time long after the files were read.
            None => self.initial.clone(),
        };

        all.dedup();
        for credentials in earlier {
            if !all.contains(&credentials) {
                all.push(credentials);
            }
        }
        Ok(Candidates { all, remark })
    }
}

/// The credentials that the hosts of a server have refused lately. Clones share them.
#[derive(Clone, Default)]
pub(super) struct RefusedLogins(Arc<Mutex<Vec<RefusedLogin>>>);

struct RefusedLogin {
    credentials: Credentials,
    peer: String,
    at: Tick,
    text: Problem,
    /// Whether the peer has accepted a login since then.
    has_login_followed: bool,
}

/// Whether to send some credentials to a peer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PasswordStatus {
    Untried,
    /// These credentials were refused, and then others worked. Try these last: if the others now
    /// fail, the server may have caught up with a password change in the files.
    SecondChoice,
    /// It is too early to retry these credentials. Contains the peer's error message.
    Resting(Problem),
}

impl RefusedLogins {
    pub(super) fn password_status(&self, credentials: &Credentials, peer: &Peer) -> PasswordStatus {
        let peer = peer.to_string();
        let all = self.lock_recent();
        let (earlier, in_a_row): (Vec<&RefusedLogin>, Vec<&RefusedLogin>) = all
            .iter()
            .filter(|refusal| refusal.peer == peer)
            .partition(|refusal| refusal.has_login_followed);

        if let Some(refusal) = in_a_row
            .iter()
            .find(|refusal| refusal.credentials == *credentials)
        {
            return PasswordStatus::Resting(refusal.text.clone());
        }
        // After this many refusals in a row, even a new password has to wait.
        if let Some(refusal) = in_a_row.get(REFUSALS_MAX - 1) {
            return PasswordStatus::Resting(refusal.text.clone());
        }

        if earlier
            .iter()
            .any(|refusal| refusal.credentials == *credentials)
        {
            PasswordStatus::SecondChoice
        } else {
            PasswordStatus::Untried
        }
    }

    pub(super) fn note_refusal(&self, credentials: &Credentials, peer: &Peer, text: &Problem) {
        self.lock_recent().push(RefusedLogin {
            credentials: credentials.clone(),
            peer: peer.to_string(),
            at: clock::now(),
            text: text.clone(),
            has_login_followed: false,
        });
    }

    /// Notes that a peer has accepted these credentials. Servers count only refusals in a row.
    pub(super) fn note_login(&self, credentials: &Credentials, peer: &Peer) {
        let peer = peer.to_string();
        let mut all = self.lock_recent();
        all.retain(|refusal| refusal.peer != peer || refusal.credentials != *credentials);
        for refusal in all.iter_mut().filter(|refusal| refusal.peer == peer) {
            refusal.has_login_followed = true;
        }
    }

    pub(super) fn forget(&self) {
        self.lock_recent().clear();
    }

    fn lock_recent(&self) -> MutexGuard<'_, Vec<RefusedLogin>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|refusal| clock::now() - refusal.at < REST_AFTER_REFUSAL);
        all
    }
}
