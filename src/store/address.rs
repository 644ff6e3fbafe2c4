//! The address of a store, merged from a URL and other sources.

use std::path::Path;

use super::backends::{BACKENDS, Login, StoreKind};
use super::contract::endpoint::Endpoint;
use super::settings::field::Field;
use super::settings::fields::{Fields, RefusalAdvice};
use super::settings::keywords;
use super::settings::secret::Secret;
use super::settings::url_error::UrlError;
use crate::problem::Problem;
use crate::url::{canonical_scheme, is_padding, takes_password_alone};

/// A parsed URL: the kind of store, and its fields.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    backend: &'static StoreKind,
    /// The fields, from all sources.
    pub fields: Fields,
}

impl Address {
    /// Parses a URL that comes from `origin`.
    ///
    /// # Errors
    ///
    /// Returns an error, without any secret in it, if the scheme is unknown or not in
    /// this build, or if the rest does not fit the scheme.
    pub(crate) fn read(url: &str, origin: &str) -> Result<Self, UrlError> {
        let url = trim_url(url);
        if url.starts_with(['"', '\'']) {
            return Err(UrlError::new(
                "the URL begins with a quote: remove the quotes ('docker --env-file' and similar \
                 tools do not strip them)",
            ));
        }
        let converted = keywords::to_url(url).transpose().map_err(UrlError::new)?;
        let url = converted.as_deref().unwrap_or(url);

        let Some((written_scheme, rest)) = url.split_once(':') else {
            return Err(error_with_expected_forms("not a store URL"));
        };
        let scheme = &*canonical_scheme(written_scheme);
        let mut address = Self::for_first_matching_kind(|backend| backend.has_scheme(scheme))
            .ok_or_else(|| error_with_expected_forms("unknown scheme"))?;
        if address.backend.tls_scheme == Some(scheme) {
            // The URL's own ssl-mode overrides this.
            let mode = "verify-identity";
            address.fields.set(Field::SslMode, mode, origin);
        }

        let rest = match address.login() {
            // The name of an existing lock file may contain a `?`, or end with a space.
            Login::None => rest,
            _ => rest.trim_end(),
        };
        let driver = address.backend.driver()?;
        for (field, text) in (driver.read_url)(rest)? {
            address.fields.set(field, text, origin);
        }
        Ok(address)
    }

    /// Returns whether a URL names the same kind of store as this address, valid or not.
    pub(crate) fn is_same_kind_as(&self, url: &str) -> bool {
        let url = trim_url(url);
        if Self::is_libpq_connection_string(url) {
            return self.backend.has_scheme("postgres");
        }
        url.split_once(':')
            .is_some_and(|(scheme, _)| self.backend.has_scheme(&canonical_scheme(scheme)))
    }

    /// Returns whether a text is a connection string of libpq, such as `host=db dbname=ops`.
    pub(crate) fn is_libpq_connection_string(text: &str) -> bool {
        keywords::to_url(text).is_some()
    }

    /// Returns the field that must not be shown.
    pub(crate) fn secret_field(&self) -> Field {
        match self.fields.get(Field::Password) {
            None if takes_password_alone(self.scheme()) => Field::User,
            _ => Field::Password,
        }
    }

    /// Returns the address of the store that the option files of MySQL's clients
    /// configure, without any fields yet.
    #[must_use]
    pub(crate) fn of_option_files() -> Option<Self> {
        Self::for_first_matching_kind(|backend| backend.login == Login::OptionFiles)
    }

    /// Returns the address of the embedded store in the file `path`, unless the
    /// path is not UTF-8.
    #[must_use]
    pub(crate) fn embedded(path: &Path, origin: &str) -> Option<Self> {
        let mut address = Self::for_first_matching_kind(|backend| backend.login == Login::None)?;
        address.fields.set(Field::Path, path.to_str()?, origin);
        Some(address)
    }

    fn for_first_matching_kind(which: impl Fn(&StoreKind) -> bool) -> Option<Self> {
        let backend = BACKENDS.iter().find(|backend| which(backend))?;
        let fields = Fields::default();
        Some(Self { backend, fields })
    }

    /// Returns the scheme, which names the kind of store.
    #[must_use]
    pub(crate) fn scheme(&self) -> &'static str {
        self.backend.scheme
    }

    /// Returns how to log in.
    #[must_use]
    pub(crate) fn login(&self) -> Login {
        self.backend.login
    }

    /// Returns the endpoint.
    ///
    /// # Errors
    ///
    /// Returns an error, without any secret in it, if a field is missing or invalid,
    /// or if a file cannot be read.
    pub(crate) fn endpoint(&self) -> Result<Box<dyn Endpoint>, UrlError> {
        (self.backend.driver()?.endpoint)(&self.fields)
    }
}

/// Removes a final line end, and any padding and `jdbc:` before the scheme.
fn trim_url(url: &str) -> &str {
    // `echo` adds a newline to a secret or variable.
    let url = url.strip_suffix('\n').unwrap_or(url);
    let url = url.strip_suffix('\r').unwrap_or(url);

    let url = url.trim_start_matches(is_padding);
    url.strip_prefix("jdbc:").unwrap_or(url)
}

fn error_with_expected_forms(problem: &str) -> UrlError {
    let forms: Vec<_> = BACKENDS.iter().map(|backend| backend.form).collect();
    UrlError::new(format!("{problem}: expected {}", forms.join(" or ")))
}

/// Returns the endpoint of `url`. `password` is used if the URL has none.
///
/// # Errors
///
/// See `Address::read`.
pub fn endpoint(url: &str, password: Option<Secret>) -> Result<Box<dyn Endpoint>, UrlError> {
    let mut address = Address::read(url, "the URL")
        .map_err(|error| UrlError::new(Problem::from(error).for_library()))?;
    address.fields.refusal_advice = RefusalAdvice::Library;
    if let Some(password) = password {
        let mut known = Fields::default();
        known.set(Field::Password, password.reveal(), "the program");
        address.fields.fill(&known);
    }
    address.endpoint()
}

#[cfg(all(test, feature = "mysql"))]
mod tests {
    use super::*;

    #[test]
    fn trims_newlines_and_rejects_quotes() {
        for end in ["", "\n", "\r\n"] {
            let url = format!("mysql://u@h/d?ssl-mode=disabled{end}");
            let address = Address::read(&url, "test").expect("a URL");
            assert_eq!(address.fields.get(Field::Database), Some("d"));
            assert_eq!(address.fields.get(Field::SslMode), Some("disabled"));
        }
        for quote in ['"', '\''] {
            let url = format!("{quote}mysql://u:s3cret@h/d{quote}");
            let error = Address::read(&url, "test").expect_err("quotes").to_string();
            assert!(error.contains("begins with a quote"), "{error}");
            assert!(!error.contains("s3cret"), "{error}");
        }
    }
}
