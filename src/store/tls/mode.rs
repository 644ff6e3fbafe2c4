//! The levels of protection that a connection can ask for.

/// How much TLS is required: `--ssl-mode` of MySQL's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TlsMode {
    /// No TLS.
    Disabled,
    /// TLS if the server offers it, without checking its identity.
    Preferred,
    /// TLS, without checking the server's identity.
    Required,
    /// Any certificate passes, but the server must have its key.
    VerifyKey,
    /// The authority must have issued the server's certificate.
    VerifyCa,
    /// The certificate must also be for the host's name.
    VerifyIdentity,
    /// Like `VerifyIdentity`, but a self-signed certificate passes: the login has to verify it.
    VerifyPassword,
}

impl TlsMode {
    /// Case does not matter, and `-` and `_` are the same, as in option files.
    pub(crate) fn from_name(name: &str) -> Result<Self, &'static str> {
        match name.to_ascii_lowercase().replace('_', "-").as_str() {
            "disabled" => Ok(Self::Disabled),
            "preferred" => Ok(Self::Preferred),
            "required" => Ok(Self::Required),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-identity" => Ok(Self::VerifyIdentity),
            "verify-password" => Ok(Self::VerifyPassword),
            _ => Err(
                "ssl-mode must be disabled, preferred, required, verify-password, verify-ca or \
                 verify-identity",
            ),
        }
    }

    /// Returns whether an authority must have issued the server's certificate.
    pub(super) fn verifies(self) -> bool {
        !matches!(
            self,
            Self::Disabled | Self::Preferred | Self::Required | Self::VerifyKey
        )
    }
}
