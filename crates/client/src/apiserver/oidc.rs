//! The kubeconfig's `oidc` auth provider.
//!
//! kube's implementation does not save refreshed tokens, so it logs kubectl out where a refresh token is
//! valid only once. It also ignores proxies and `idp-certificate-authority`.

use std::{
    collections::HashMap,
    env, fs,
    path::{Path, PathBuf},
};

use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use http::{
    Request,
    header::{AUTHORIZATION, CONTENT_TYPE},
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::{Config, client::Body};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use serde_json::Value;
use tokio::sync::Mutex;
use tower::BoxError;

use super::{
    kubeconfig, proxy,
    transport::{Timeouts, basic_auth, transport},
};

/// A token is refreshed this long before it expires.
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_secs(10);
const ID_TOKEN: &str = "id-token";
const REFRESH_TOKEN: &str = "refresh-token";

/// The contents of `auth-provider.config`.
type ProviderConfig = HashMap<String, String>;

pub(super) struct Oidc {
    settings: Mutex<ProviderConfig>,
    /// The kubeconfig's user, under which new tokens are saved.
    user: Option<String>,
}

impl Oidc {
    pub(super) fn new(settings: ProviderConfig, user: Option<String>) -> Self {
        Self {
            settings: Mutex::new(settings),
            user,
        }
    }

    /// Returns the ID token, after refreshing it if it has expired.
    pub(super) async fn id_token(&self) -> Result<String, BoxError> {
        let mut settings = self.settings.lock().await;
        // Another process may have used the refresh token and saved its successor.
        if has_expired(&settings)
            && let Some((_, saved)) = self.user.as_deref().and_then(load)
            && expiry(&saved) > expiry(&settings)
        {
            *settings = saved;
        }

        if has_expired(&settings) {
            let tokens = refresh(&settings).await.map_err(|error| {
                format!("the OIDC token cannot be refreshed: {error}. Log in again")
            })?;
            if let Some(Err(error)) = self.user.as_deref().map(|user| save(user, &tokens)) {
                tracing::warn!(
                    "the refreshed OIDC token was not saved in the kubeconfig, so you may have to log in \
                     again: {error}"
                );
            }
            settings.extend(tokens);
        }

        Ok(setting(&settings, ID_TOKEN)?.to_owned())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("auth-provider.config has no {0}")]
struct MissingSetting(&'static str);

fn setting<'a>(
    settings: &'a ProviderConfig,
    name: &'static str,
) -> Result<&'a str, MissingSetting> {
    settings
        .get(name)
        .map(String::as_str)
        .filter(|value| !value.is_empty())
        .ok_or(MissingSetting(name))
}

fn expiry(settings: &ProviderConfig) -> Option<Timestamp> {
    let encoded = settings.get(ID_TOKEN)?.split('.').nth(1)?;
    let payload = URL_SAFE_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?;
    let seconds = serde_json::from_slice::<Value>(&payload).ok()?["exp"].as_f64()?;
    Timestamp::from_duration(SignedDuration::try_from_secs_f64(seconds).ok()?).ok()
}

fn has_expired(settings: &ProviderConfig) -> bool {
    expiry(settings).is_none_or(|expiry| expiry.duration_since(Timestamp::now()) < EXPIRY_MARGIN)
}

/// Exchanges the refresh token for new tokens.
async fn refresh(settings: &ProviderConfig) -> Result<ProviderConfig, BoxError> {
    let grant = [
        ("grant_type", "refresh_token"),
        ("refresh_token", setting(settings, REFRESH_TOKEN)?),
    ];
    let id = setting(settings, "client-id")?;
    let secret = setting(settings, "client-secret").ok();

    let discovery = format!(
        "{}/.well-known/openid-configuration",
        setting(settings, "idp-issuer-url")?.trim_end_matches('/')
    );
    let metadata = call_issuer(settings, Request::get(discovery).body(String::new())?).await?;
    let endpoint = metadata["token_endpoint"]
        .as_str()
        .ok_or("the issuer has no token_endpoint")?;

    // Issuers accept the client's credentials either in a header or in the form (RFC 6749, section 2.3.1).
    let post = || Request::post(endpoint).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    let form = || form_urlencoded::Serializer::new(String::new());
    let escape = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let login = basic_auth(&escape(id), &escape(secret.unwrap_or_default()))?;

    let in_header = post()
        .header(AUTHORIZATION, login)
        .body(form().extend_pairs(grant).finish())?;
    let fields = grant
        .into_iter()
        .chain([("client_id", id)])
        .chain(secret.map(|secret| ("client_secret", secret)));
    let in_form = post().body(form().extend_pairs(fields).finish())?;

    let response = match call_issuer(settings, in_header).await {
        Ok(response) => response,
        Err(_) => call_issuer(settings, in_form).await?,
    };

    let id_token = response["id_token"]
        .as_str()
        .ok_or("the issuer returned no id_token")?;
    let mut tokens = ProviderConfig::from([(ID_TOKEN.into(), id_token.into())]);
    tokens.extend(
        response["refresh_token"]
            .as_str()
            .filter(|token| !token.is_empty())
            .map(|token| (REFRESH_TOKEN.into(), token.into())),
    );
    Ok(tokens)
}

/// Sends a request to the issuer. Errors omit the response, which may repeat a token.
async fn call_issuer(
    settings: &ProviderConfig,
    request: Request<String>,
) -> Result<Value, BoxError> {
    let mut config = Config::new(request.uri().clone());
    config.proxy_url = proxy::from_environment(request.uri())?;
    config.root_cert =
        issuer_ca(settings).map_err(|error| format!("idp-certificate-authority: {error}"))?;
    config.read_timeout = config.connect_timeout;

    let client = transport(&config, Timeouts::COMMAND)?;
    let response = client
        .send(request.map(|body| Body::from(body.into_bytes())))
        .await?;

    if !response.status().is_success() {
        return Err(format!("the issuer answered {}", response.status()).into());
    }
    Ok(serde_json::from_slice(
        &response.into_body().collect_bytes().await?,
    )?)
}

/// The issuer's CA certificates; `None` for the system's.
fn issuer_ca(settings: &ProviderConfig) -> Result<Option<Vec<Vec<u8>>>, BoxError> {
    let pem = match (
        setting(settings, "idp-certificate-authority-data"),
        setting(settings, "idp-certificate-authority"),
    ) {
        (Ok(data), _) => STANDARD.decode(data)?,
        (_, Ok(path)) => fs::read(path)?,
        _ => return Ok(None),
    };
    CertificateDer::pem_slice_iter(&pem)
        .map(|certificate| Ok(Some(certificate?.to_vec())))
        .collect()
}

/// The first kubeconfig file that has an auth provider for the user, and the provider's settings.
fn load(user: &str) -> Option<(PathBuf, ProviderConfig)> {
    let paths = match (
        kubeconfig::selected(),
        env::var_os("KUBECONFIG").filter(|paths| !paths.is_empty()),
    ) {
        (Some(path), _) => vec![path],
        (None, Some(paths)) => env::split_paths(&paths).collect(),
        (None, None) => vec![env::home_dir()?.join(".kube/config")],
    };

    paths.into_iter().find_map(|path| {
        let mut document = serde_saphyr::from_str(&fs::read_to_string(&path).ok()?).ok()?;
        Some((
            path,
            serde_json::from_value(settings_of(&mut document, user)?.take()).ok()?,
        ))
    })
}

fn settings_of<'a>(document: &'a mut Value, user: &str) -> Option<&'a mut Value> {
    let entry = document
        .get_mut("users")?
        .as_array_mut()?
        .iter_mut()
        .find(|entry| entry["name"] == user)?;
    entry.pointer_mut("/user/auth-provider/config")
}

/// Saves tokens as kubectl does: under its lock file, and in place, which keeps the file's owner, mode and
/// links.
fn save(user: &str, tokens: &ProviderConfig) -> Result<(), BoxError> {
    let (path, _) = load(user).ok_or("no file defines the user")?;

    let lock = path.with_added_extension("lock");
    fs::File::create_new(&lock).map_err(|error| format!("{}: {error}", lock.display()))?;
    let result = write_tokens(&path, user, tokens);
    fs::remove_file(lock)?;
    result
}

/// Writes the user's new tokens into the kubeconfig at `path`. The caller holds the lock file.
fn write_tokens(path: &Path, user: &str, tokens: &ProviderConfig) -> Result<(), BoxError> {
    let text = with_tokens(&fs::read_to_string(path)?, user, tokens)?;
    Ok(fs::write(path, text)?)
}

/// Returns the kubeconfig with the user's new tokens. Its comments and layout stay, unless no edit of the
/// text gives exactly the intended settings.
fn with_tokens(text: &str, user: &str, tokens: &ProviderConfig) -> Result<String, BoxError> {
    // The parser's message would quote the file.
    let mut document: Value =
        serde_saphyr::from_str(text).map_err(|_| "the file is not valid YAML")?;
    let mut edited = Some(text.to_owned());

    for (name, token) in tokens {
        let old = settings_of(&mut document, user)
            .and_then(Value::as_object_mut)
            .ok_or("the user was removed")?
            .insert(name.clone(), token.as_str().into());

        edited = edited.and_then(|text| {
            edits(&text, name, old.as_ref().and_then(Value::as_str), token).find(|edit| {
                serde_saphyr::from_str::<Value>(edit).is_ok_and(|parsed| parsed == document)
            })
        });
    }

    match edited {
        Some(text) => Ok(text),
        None => Ok(serde_saphyr::to_string(&document)?),
    }
}

/// The texts in which one occurrence of the old token is replaced. Without an old token, the new one is added
/// before a refresh token, which every provider that was refreshed has.
fn edits<'a>(
    text: &'a str,
    name: &'a str,
    old: Option<&'a str>,
    token: &'a str,
) -> impl Iterator<Item = String> {
    let old = old.filter(|old| !old.is_empty());

    text.match_indices(old.unwrap_or(REFRESH_TOKEN))
        .map(move |(start, found)| {
            let (before, after) = (&text[..start], &text[start + found.len()..]);
            let indentation = before.rsplit('\n').next().unwrap_or_default();
            if old.is_some() {
                format!("{before}{token}{after}")
            } else {
                format!("{before}{name}: {token}\n{indentation}{found}{after}")
            }
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two users with the same first refresh token.
    fn kubeconfig(settings_of_b: &str) -> String {
        format!(
            "# mine\nusers:\n- name: a\n  user:\n    auth-provider:\n      config:\n        refresh-token: r1\n\
             - name: b # staging\n  user:\n    auth-provider:\n      config:\n        {settings_of_b}\n"
        )
    }

    fn refreshed(settings: &str, refresh_token: &str) -> String {
        let tokens = [(ID_TOKEN, "i2"), (REFRESH_TOKEN, refresh_token)];
        let tokens = tokens.map(|(name, token)| (name.to_owned(), token.to_owned()));
        with_tokens(&kubeconfig(settings), "b", &tokens.into()).unwrap()
    }

    #[test]
    fn a_refresh_changes_only_the_users_tokens() {
        for (before, after) in [
            (
                "{id-token: 'i1', refresh-token: r1} # note",
                "{id-token: 'i2', refresh-token: r2} # note",
            ),
            (
                "refresh-token: r1",
                "id-token: i2\n        refresh-token: r2",
            ),
        ] {
            assert_eq!(refreshed(before, "r2"), kubeconfig(after));
        }
    }

    #[test]
    fn a_token_that_needs_quotes_is_still_saved() {
        let text = refreshed("{id-token: i1, refresh-token: r1}", "a, b: #c");

        let mut document = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(
            settings_of(&mut document, "b").unwrap()[REFRESH_TOKEN],
            "a, b: #c"
        );
    }
}
