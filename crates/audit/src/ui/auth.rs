//! Authentication for the UI. Admits only the browser of the user who started it, and rejects other local
//! users and other websites open in that browser.
//!
//! The printed URL contains a single-use key. A browser exchanges it for a session cookie, and the key is
//! then rotated. Other users can read a browser's arguments, so these get a *launch URL* instead, which
//! leads only this user's connections to the key. Start with [`Authenticator::authenticate`].

use fencedlock_client::random::{RandomError, random_bytes};
use fencedlock_core::util::digest::{hex, sha256};
use http::{
    Method,
    header::{COOKIE, HOST},
    request::Parts,
};
use parking_lot::Mutex;

/// The result of authenticating a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AuthOutcome {
    /// The session cookie is valid: serve the request.
    Authenticated,
    /// The session cookie is valid, but the URL still has a key: redirect to remove it.
    AlreadyLoggedIn,
    /// The key is valid: set this session cookie, and redirect to remove the key.
    LoggedIn(String),
    /// This user's browser has requested the launch URL: redirect to the login URL.
    Launched,
    /// The request is not authenticated: respond with login instructions.
    Unauthorized,
    /// The `Host` header is not this server's, so the request may come from another site.
    WrongHost,
    /// The method is neither GET nor HEAD.
    MethodNotAllowed,
}

/// Authenticates the requests to one port.
pub struct Authenticator {
    port: u16,
    /// A random path prefix for all URLs. It confines the cookie, which browsers send to every port of a
    /// host, but only under the cookie's path.
    path_prefix: String,
    /// The single-use key for the next browser.
    key: Mutex<String>,
    /// The value of the session cookie.
    session_token: String,
    /// The path of the launch URL, until it was used.
    launch_path: Mutex<Option<String>>,
}

fn generate_secret() -> Result<String, RandomError> {
    random_bytes::<32>().map(|bytes| hex(&bytes))
}

/// Compares two secrets by their hashes, so that timing reveals nothing about the secrets themselves.
fn secrets_match(given: &str, secret: &str) -> bool {
    sha256(given) == sha256(secret)
}

impl Authenticator {
    pub fn new(port: u16) -> Result<Self, RandomError> {
        let path_prefix = format!("/{}/", hex(&random_bytes::<16>()?));
        Ok(Self {
            port,
            path_prefix,
            key: Mutex::new(generate_secret()?),
            session_token: generate_secret()?,
            launch_path: Mutex::default(),
        })
    }

    /// Creates the single-use URL for a browser's arguments. It works only on Linux.
    pub fn launch_url(&self) -> Result<String, RandomError> {
        let path = format!("/{}", generate_secret()?);
        let url = format!("http://127.0.0.1:{}{path}", self.port);
        *self.launch_path.lock() = Some(path);
        Ok(url)
    }

    /// The login URL for the next browser.
    pub fn login_url(&self) -> String {
        format!(
            "http://127.0.0.1:{}{}?key={}",
            self.port,
            self.path_prefix,
            self.key.lock()
        )
    }

    /// Strips the random prefix from a request path; `None` if the path is outside it.
    pub(super) fn relative_path<'a>(&self, path: &'a str) -> Option<&'a str> {
        path.strip_prefix(&self.path_prefix)
    }

    /// Checks a request's host, method, path and credentials. `is_own_user` gets the server's port.
    pub(super) fn authenticate(
        &self,
        request: &Parts,
        is_own_user: impl FnOnce(u16) -> bool,
    ) -> AuthOutcome {
        let host = request
            .headers
            .get(HOST)
            .and_then(|host| host.to_str().ok())
            .unwrap_or_default();
        // Prevent DNS rebinding: the browser would send the other site's host name. Browsers omit port 80.
        if !["127.0.0.1", "localhost"].iter().any(|name| {
            host == format!("{name}:{}", self.port) || (self.port == 80 && host == *name)
        }) {
            return AuthOutcome::WrongHost;
        }

        if ![Method::GET, Method::HEAD].contains(&request.method) {
            return AuthOutcome::MethodNotAllowed;
        }

        let path = request.uri.path();
        if self.relative_path(path).is_none() {
            let is_launch =
                |launch: &mut String| secrets_match(path, launch) && is_own_user(self.port);
            return match self.launch_path.lock().take_if(is_launch) {
                Some(_) => AuthOutcome::Launched,
                None => AuthOutcome::Unauthorized,
            };
        }

        let key = request
            .uri
            .query()
            .unwrap_or_default()
            .split('&')
            .find_map(|part| part.strip_prefix("key="));

        let cookies = request
            .headers
            .get_all(COOKIE)
            .iter()
            .filter_map(|cookies| cookies.to_str().ok())
            .flat_map(|header| header.split(';'));
        let mut session_tokens =
            cookies.filter_map(|cookie| cookie.trim().strip_prefix("fencedlock="));

        match (
            session_tokens.any(|session_token| secrets_match(session_token, &self.session_token)),
            key,
        ) {
            (true, None) => AuthOutcome::Authenticated,
            (true, Some(_)) => AuthOutcome::AlreadyLoggedIn,
            // A HEAD request, such as a terminal's link preview, does not consume the key.
            (false, Some(key)) if request.method == Method::GET && self.consume_key(key) => {
                AuthOutcome::LoggedIn(format!(
                    "fencedlock={}; Path={}; HttpOnly; SameSite=Strict",
                    self.session_token, self.path_prefix
                ))
            }
            (false, _) => AuthOutcome::Unauthorized,
        }
    }

    /// Checks a key, and rotates it if it matches. The old key stays valid if the random number generator
    /// fails.
    fn consume_key(&self, given: &str) -> bool {
        let mut key = self.key.lock();
        let is_match = secrets_match(given, &key);
        if is_match && let Ok(next) = generate_secret() {
            *key = next;
        }
        is_match
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_launch_url_works_once_and_another_user_cannot_use_it_up() {
        let authenticator = Authenticator::new(4711).unwrap();
        let url = authenticator.launch_url().unwrap();
        let request = |url: &str, is_own_user: bool| {
            let request = http::Request::get(url).header(HOST, "127.0.0.1:4711");
            let (parts, ()) = request.body(()).unwrap().into_parts();
            authenticator.authenticate(&parts, |_| is_own_user)
        };

        assert_eq!(request(&url, false), AuthOutcome::Unauthorized);
        // A tunnel makes its connections as this user.
        assert_eq!(request("/", true), AuthOutcome::Unauthorized);

        assert_eq!(request(&url, true), AuthOutcome::Launched);
        assert_eq!(request(&url, true), AuthOutcome::Unauthorized);
    }
}
