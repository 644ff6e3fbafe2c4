//! The client's side of SCRAM-SHA-256 (RFC 5802 and 7677). Pure.
//!
//! The protocol's library refuses more than 100 000 iterations, and psql does not.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use ring::digest::{SHA256, digest};
use ring::{hmac, pbkdf2};

/// More iterations would exceed the login's time limit, because hashing cannot be interrupted.
pub(super) const ITERATIONS_MAX: u32 = 2_000_000;

/// What the proof says about the TLS connection.
pub(super) enum ChannelBinding {
    Unsupported,
    /// The client could bind, but the server has not offered it.
    Unrequested,
    /// The hash of the server's certificate.
    ServerEndPoint(Vec<u8>),
}

pub(super) struct Scram {
    binding: ChannelBinding,
    nonce: String,
}

/// The client's last message, and the answer that only the real server can give.
pub(super) struct Proof {
    pub(super) message: String,
    pub(super) expected: String,
}

impl Scram {
    /// `nonce` must be unpredictable, and contain no comma.
    pub(super) fn new(binding: ChannelBinding, nonce: String) -> Self {
        Self { binding, nonce }
    }

    pub(super) fn mechanism(&self) -> &'static str {
        match self.binding {
            ChannelBinding::ServerEndPoint(_) => "SCRAM-SHA-256-PLUS",
            ChannelBinding::Unsupported | ChannelBinding::Unrequested => "SCRAM-SHA-256",
        }
    }

    fn header(&self) -> (&'static str, &[u8]) {
        match &self.binding {
            ChannelBinding::Unsupported => ("n,,", &[]),
            ChannelBinding::Unrequested => ("y,,", &[]),
            ChannelBinding::ServerEndPoint(hash) => ("p=tls-server-end-point,,", hash),
        }
    }

    /// PostgreSQL takes the user from the start-up message.
    pub(super) fn first_message(&self) -> String {
        format!("{}n=,r={}", self.header().0, self.nonce)
    }

    /// Answers the server's challenge, unless it is unusable.
    pub(super) fn prove(&self, password: &str, challenge: &[u8]) -> Option<Proof> {
        let challenge = str::from_utf8(challenge).ok()?;
        let mut parts = challenge.split(',');
        let mut next = |name| parts.next()?.strip_prefix(name);
        let nonce = next("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = BASE64.decode(next("s=")?).ok()?;
        let iterations: NonZeroU32 = next("i=")?.parse().ok()?;
        if iterations.get() > ITERATIONS_MAX {
            return None;
        }

        // Like the server, use a password as it is if it cannot be normalised.
        let password = stringprep::saslprep(password).unwrap_or(password.into());
        let mut salted = [0; 32];
        pbkdf2::derive(
            pbkdf2::PBKDF2_HMAC_SHA256,
            iterations,
            &salt,
            password.as_bytes(),
            &mut salted,
        );

        let (header, hash) = self.header();
        let binding = BASE64.encode([header.as_bytes(), hash].concat());
        let start = format!("c={binding},r={nonce}");
        let transcript = format!("n=,r={},{challenge},{start}", self.nonce);

        let client_key = sign(&salted, "Client Key");
        let signature = sign(digest(&SHA256, &client_key).as_ref(), &transcript);
        let proof: Vec<u8> = client_key
            .iter()
            .zip(signature)
            .map(|(key, signed)| key ^ signed)
            .collect();
        let expected = sign(&sign(&salted, "Server Key"), &transcript);

        Some(Proof {
            message: format!("{start},p={}", BASE64.encode(proof)),
            expected: format!("v={}", BASE64.encode(expected)),
        })
    }
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
}

#[cfg(test)]
mod tests {
    use postgres_protocol::authentication::sasl::{self, ScramSha256};

    use super::*;

    #[test]
    fn proofs_equal_those_of_the_library() {
        for password in ["pencil", "I\u{ad}X", "\u{7}", ""] {
            let binding = sasl::ChannelBinding::tls_server_end_point(vec![1, 2]);
            let mut theirs = ScramSha256::new(password.as_bytes(), binding);
            let first = String::from_utf8_lossy(theirs.message()).into_owned();
            let nonce = first.split_once(",r=").expect("a nonce").1;
            let own = Scram::new(ChannelBinding::ServerEndPoint(vec![1, 2]), nonce.to_owned());
            assert_eq!(own.first_message(), first);
            let challenge = format!("r={nonce}x,s=c2FsdA==,i=3");
            theirs.update(challenge.as_bytes()).expect("a challenge");
            let proof = own.prove(password, challenge.as_bytes()).expect("a proof");
            assert_eq!(proof.message.as_bytes(), theirs.message());
            theirs.finish(proof.expected.as_bytes()).expect("the same");
        }
    }

    #[test]
    fn rejects_a_foreign_nonce_and_endless_hashing() {
        let own = Scram::new(ChannelBinding::Unsupported, "own".to_owned());
        for challenge in [
            "r=x,s=YQ==,i=1",
            "r=own,s=YQ==,i=0",
            "r=own,s=YQ==,i=2000001",
        ] {
            assert!(
                own.prove("p", challenge.as_bytes()).is_none(),
                "{challenge}"
            );
        }
    }
}
