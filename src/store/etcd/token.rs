//! When a login's token is used again, and when it is dropped. Pure.
//!
//! One token serves all connections, because a login costs the server a bcrypt hash and a write to
//! its log.
//!
//! A token names a position in that log, and etcd answers a request only once it has got that far.
//! After a restore from a snapshot, it may never get there. But a member that hangs is just as silent,
//! and its jobs have no time to log in all at once. So a token is dropped only if a member ignores it
//! right after answering the same request without it.

use std::collections::HashSet;
use std::time::Duration;

use crate::store::Secret;

#[derive(Debug, Default)]
pub(super) struct TokenCache {
    last: Option<Login>,
    /// The hosts that refused the password when they were last asked. They do not get the token: such
    /// a host may belong to another cluster, which would ignore it until the time limit.
    refusing_hosts: HashSet<usize>,
}

#[derive(Debug)]
struct Login {
    password: Secret,
    token: Secret,
}

impl TokenCache {
    /// Returns the token to try on a host, or `None` if the client has to log in there.
    pub(super) fn token_for(&mut self, host: usize, password: &str) -> Option<Secret> {
        self.last.take_if(|last| last.password.reveal() != password);
        if self.refusing_hosts.contains(&host) {
            return None;
        }
        self.last.as_ref().map(|last| last.token.clone())
    }

    /// Notes that a host has accepted the password. It gives no token if it has no accounts.
    pub(super) fn note_login(&mut self, host: usize, password: &str, token: Option<Secret>) {
        self.refusing_hosts.remove(&host);
        self.last = token.map(|token| Login {
            password: Secret::new(password.to_owned()),
            token,
        });
    }

    pub(super) fn note_refused_password(&mut self, host: usize) {
        self.refusing_hosts.insert(host);
    }

    /// Notes that a member has said that the token is invalid.
    pub(super) fn note_rejected_token(&mut self) {
        self.last = None;
    }

    /// Notes that a member has left a request with the token unanswered for `silence`, after it took
    /// `without_token` to answer the same request without it. A member that is merely slow takes about
    /// as long for both.
    pub(super) fn note_silence(&mut self, without_token: Duration, silence: Duration) {
        if silence > 2 * without_token {
            self.last = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn logged_in() -> TokenCache {
        let mut tokens = TokenCache::default();
        tokens.note_login(0, "password", Some(Secret::new("token".to_owned())));
        tokens
    }

    fn has_token(tokens: &mut TokenCache, host: usize) -> bool {
        tokens.token_for(host, "password").is_some()
    }

    #[test]
    fn a_token_serves_every_member_until_one_rejects_it() {
        let mut tokens = logged_in();
        assert!(has_token(&mut tokens, 0) && has_token(&mut tokens, 1));

        tokens.note_rejected_token();
        assert!(!has_token(&mut tokens, 0) && !has_token(&mut tokens, 1));
    }

    #[test]
    fn a_token_is_dropped_if_a_quick_member_ignores_it_but_not_if_the_member_is_slow() {
        for (without_token, silence, is_kept) in [
            (2, 3000, false),
            (999, 2000, false),
            (1000, 2000, true),
            (2900, 100, true),
        ] {
            let mut tokens = logged_in();
            tokens.note_silence(
                Duration::from_millis(without_token),
                Duration::from_millis(silence),
            );
            assert_eq!(
                has_token(&mut tokens, 0),
                is_kept,
                "{without_token} {silence}"
            );
        }
    }

    #[test]
    fn a_token_does_not_outlast_its_password() {
        let mut tokens = logged_in();
        assert!(tokens.token_for(0, "changed").is_none());
        assert!(!has_token(&mut tokens, 0));
    }

    #[test]
    fn a_host_that_has_refused_the_password_gets_no_token_until_it_accepts_a_login() {
        let mut tokens = logged_in();
        tokens.note_refused_password(1);
        assert!(has_token(&mut tokens, 0) && !has_token(&mut tokens, 1));

        tokens.note_login(1, "password", Some(Secret::new("new".to_owned())));
        let token = tokens.token_for(1, "password").expect("a token");
        assert_eq!(token.reveal(), "new");
    }

    #[test]
    fn no_token_is_left_once_the_server_has_no_accounts() {
        let mut tokens = logged_in();
        tokens.note_login(0, "password", None);
        assert!(!has_token(&mut tokens, 0));
    }
}
