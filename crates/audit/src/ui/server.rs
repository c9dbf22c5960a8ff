//! The UI's HTTP server: the page, its assets, and a stream of change events.

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc};

use axum::{
    Router,
    extract::{ConnectInfo, Request, State},
    http::{
        StatusCode, Uri,
        header::{
            ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY,
            SET_COOKIE, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
        },
    },
    response::{
        Html, IntoResponse, Response,
        sse::{Event, KeepAlive, Sse},
    },
};
use futures::stream;
use k8s_openapi::jiff::Timestamp;
use tokio::{net::TcpListener, sync::Mutex, task::spawn_blocking};

use super::{
    auth::{AuthOutcome, Authenticator},
    cache::ClusterCache,
    peer,
};
use crate::{
    assess::assessment::Assessment,
    page,
    page::{Filter, PageMode, SCRIPT, STYLE},
    report::html,
};

/// The shared state of the HTTP server.
pub struct UiServer {
    authenticator: Authenticator,
    cache: Arc<ClusterCache>,
    /// Called with the next login URL after a browser has logged in.
    on_login: fn(&str),
    /// The most recently requested cache version, and its assessment.
    evaluated: Mutex<(u64, Arc<Assessment>)>,
}

impl UiServer {
    pub fn new(authenticator: Authenticator, cache: Arc<ClusterCache>, on_login: fn(&str)) -> Self {
        Self {
            authenticator,
            cache,
            on_login,
            evaluated: Mutex::default(),
        }
    }

    /// Computes the assessment for the first page. Errors are ignored, because the first request reports them.
    pub async fn prepare(&self) {
        drop(self.assessment().await);
    }

    /// Serves requests indefinitely.
    pub async fn serve(self, listener: TcpListener) -> io::Result<()> {
        let service = self
            .router()
            .into_make_service_with_connect_info::<SocketAddr>();
        axum::serve(listener, service).await
    }

    fn router(self) -> Router {
        Router::new()
            .fallback(handle_request)
            .with_state(Arc::new(self))
    }

    /// Returns the assessment of the current version, computed once and shared by all requests.
    async fn assessment(&self) -> Result<Arc<Assessment>, tokio::task::JoinError> {
        let mut evaluated = self.evaluated.lock().await;
        let version = *self.cache.version.borrow();
        if evaluated.0 != version {
            let cache = Arc::clone(&self.cache);
            *evaluated = (
                version,
                Arc::new(spawn_blocking(move || cache.evaluate()).await?),
            );
        }
        Ok(Arc::clone(&evaluated.1))
    }

    async fn page(&self, query: &str) -> Result<String, tokio::task::JoinError> {
        self.cache.page_requested.notify_one();
        let filter = Filter::from_query(query);
        let assessment = self.assessment().await?;

        let render = move || html::render(&assessment, Timestamp::now(), &filter, PageMode::Served);
        spawn_blocking(render).await
    }

    /// Streams a server-sent event for each new version.
    fn changes(&self) -> Response {
        let versions = self.cache.version.subscribe();
        let next = |mut versions: tokio::sync::watch::Receiver<u64>| async {
            versions.changed().await.ok()?;
            let version = versions.borrow_and_update().to_string();
            Some((
                Ok::<_, Infallible>(Event::default().data(version)),
                versions,
            ))
        };
        Sse::new(stream::unfold(versions, next))
            .keep_alive(KeepAlive::default())
            .into_response()
    }

    async fn route(&self, url: &Uri) -> Response {
        match self
            .authenticator
            .relative_path(url.path())
            .unwrap_or("nothing")
        {
            "" => match self.page(url.query().unwrap_or_default()).await {
                Ok(page) => Html(page).into_response(),
                Err(error) => {
                    (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response()
                }
            },
            "style.css" => ([(CONTENT_TYPE, "text/css; charset=utf-8")], STYLE).into_response(),
            "script.js" => {
                ([(CONTENT_TYPE, "text/javascript; charset=utf-8")], SCRIPT).into_response()
            }
            "changes" => self.changes(),
            _ => (StatusCode::NOT_FOUND, "Not found.\n").into_response(),
        }
    }
}

/// Handles every request: authenticates it, routes it, and adds the security headers.
async fn handle_request(State(server): State<Arc<UiServer>>, request: Request) -> Response {
    let (parts, _) = request.into_parts();
    let client = parts.extensions.get::<ConnectInfo<SocketAddr>>();
    let is_own_user = |port| client.is_some_and(|client| peer::is_own_user(client.0, port));

    let without_key = [(LOCATION, "./")];
    let response = match server.authenticator.authenticate(&parts, is_own_user) {
        AuthOutcome::Launched => {
            let login = [(LOCATION, server.authenticator.login_url())];
            (StatusCode::SEE_OTHER, login).into_response()
        }
        AuthOutcome::Authenticated => server.route(&parts.uri).await,
        AuthOutcome::AlreadyLoggedIn => (StatusCode::SEE_OTHER, without_key).into_response(),
        AuthOutcome::LoggedIn(session_cookie) => {
            (server.on_login)(&server.authenticator.login_url());
            (
                StatusCode::SEE_OTHER,
                without_key,
                [(SET_COOKIE, session_cookie)],
            )
                .into_response()
        }
        AuthOutcome::Unauthorized => (
            StatusCode::FORBIDDEN,
            Html(page::login_required().into_string()),
        )
            .into_response(),
        AuthOutcome::WrongHost => {
            let message = "Wrong host or port. Use the URL that fencedlock ui printed.\n";
            (StatusCode::MISDIRECTED_REQUEST, message).into_response()
        }
        AuthOutcome::MethodNotAllowed => (
            StatusCode::METHOD_NOT_ALLOWED,
            [(ALLOW, "GET, HEAD")],
            "This page is read-only.\n",
        )
            .into_response(),
    };

    let policy = page::content_security_policy(PageMode::Served);
    let headers = [
        (CONTENT_SECURITY_POLICY, policy.as_str()),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
        (CACHE_CONTROL, "no-store"),
        (X_FRAME_OPTIONS, "DENY"),
    ];

    (
        headers,
        [("cross-origin-resource-policy", "same-origin")],
        response,
    )
        .into_response()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::{body::Body, http::Method};
    use tower::ServiceExt;

    use super::{
        super::cache::tests::{empty_cluster, keep_updated},
        *,
    };

    const PORT: u16 = 4711;

    /// Returns a router for an empty cluster, and the login path with the first key.
    async fn server() -> (Router, String) {
        server_for(Arc::new(empty_cluster(200).await.0))
    }

    fn server_for(cache: Arc<ClusterCache>) -> (Router, String) {
        let authenticator = Authenticator::new(PORT).unwrap();
        let url = authenticator.login_url();
        (
            UiServer::new(authenticator, cache, |_| ()).router(),
            url.strip_prefix("http://127.0.0.1:4711")
                .unwrap()
                .to_owned(),
        )
    }

    /// Resolves `path` relative to a login URL.
    fn relative_to(url: &str, path: &str) -> String {
        url.split_once('?').unwrap().0.to_owned() + path
    }

    async fn send(
        server: &Router,
        method: Method,
        path: &str,
        host: &str,
        cookie: &str,
    ) -> Response {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", host)
            .header("cookie", cookie);
        let response = server
            .clone()
            .oneshot(request.body(Body::empty()).unwrap())
            .await
            .unwrap();
        for (name, value) in [
            ("x-content-type-options", "nosniff"),
            ("referrer-policy", "no-referrer"),
            ("cache-control", "no-store"),
            ("x-frame-options", "DENY"),
            ("cross-origin-resource-policy", "same-origin"),
            (
                "content-security-policy",
                &page::content_security_policy(PageMode::Served),
            ),
        ] {
            assert_eq!(response.headers()[name], value, "{path}");
        }
        response
    }

    async fn get(server: &Router, path: &str, cookie: &str) -> u16 {
        send(server, Method::GET, path, "127.0.0.1:4711", cookie)
            .await
            .status()
            .as_u16()
    }

    /// Exchanges the key in a login URL for the session cookie.
    async fn log_in(server: &Router, url: &str) -> String {
        let response = send(server, Method::GET, url, "127.0.0.1:4711", "").await;
        assert_eq!(
            (response.status().as_u16(), &response.headers()["location"]),
            (303, &"./".parse().unwrap())
        );
        let cookie = response.headers()["set-cookie"].to_str().unwrap();
        let (cookie, attributes) = cookie.split_once("; ").unwrap();
        assert_eq!(
            attributes,
            format!("Path={}; HttpOnly; SameSite=Strict", relative_to(url, ""))
        );
        cookie.to_owned()
    }

    #[tokio::test]
    async fn every_route_requires_the_session_cookie() {
        let (server, url) = server().await;
        let session_cookie = log_in(&server, &url).await;
        for path in ["", "?q=a", "style.css", "script.js", "changes"] {
            assert_eq!(
                get(&server, &relative_to(&url, path), "").await,
                403,
                "{path}"
            );
            assert_eq!(
                get(
                    &server,
                    &relative_to(&url, path),
                    &format!("other=1; {session_cookie}")
                )
                .await,
                200,
                "{path}"
            );
            assert_eq!(
                get(&server, &format!("/{path}"), &session_cookie).await,
                403,
                "{path}"
            );
        }
        let secret = session_cookie.split_once('=').unwrap().1;
        for wrong in [
            format!("other={secret}"),
            "fencedlock=".into(),
            "fencedlock".into(),
            secret.into(),
            format!("{session_cookie}0"),
        ] {
            assert_eq!(
                get(&server, &relative_to(&url, ""), &wrong).await,
                403,
                "{wrong}"
            );
        }
        assert_eq!(
            get(&server, &relative_to(&url, "nothing"), &session_cookie).await,
            404
        );
    }

    /// Users cannot lock themselves out: the browser that used the URL can open it again, and a HEAD request
    /// does not consume the key.
    #[tokio::test]
    async fn login_url_works_for_only_one_browser() {
        let (server, url) = server().await;
        assert_eq!(
            send(&server, Method::HEAD, &url, "127.0.0.1:4711", "")
                .await
                .status(),
            403
        );
        assert_eq!(get(&server, &relative_to(&url, "?key="), "").await, 403);
        let session_cookie = log_in(&server, &url).await;
        assert_eq!(get(&server, &url, "").await, 403);
        let again = send(
            &server,
            Method::GET,
            &url,
            "127.0.0.1:4711",
            &session_cookie,
        )
        .await;
        assert_eq!(
            (again.status().as_u16(), again.headers().get("set-cookie")),
            (303, None)
        );
    }

    /// With DNS rebinding, another site's name resolves to this machine.
    #[tokio::test]
    async fn foreign_host_header_is_rejected() {
        let (server, url) = server().await;
        let session_cookie = log_in(&server, &url).await;
        for (host, status) in [
            ("127.0.0.1:4711", 200),
            ("localhost:4711", 200),
            ("evil.example:4711", 421),
            ("127.0.0.1.evil.example:4711", 421),
            ("127.0.0.1:4712", 421),
            ("127.0.0.1", 421),
            ("", 421),
        ] {
            assert_eq!(
                send(
                    &server,
                    Method::GET,
                    &relative_to(&url, ""),
                    host,
                    &session_cookie
                )
                .await
                .status(),
                status,
                "{host}"
            );
        }
    }

    #[tokio::test]
    async fn methods_other_than_get_and_head_are_rejected() {
        let (server, url) = server().await;
        let session_cookie = log_in(&server, &url).await;
        for method in [
            Method::POST,
            Method::PUT,
            Method::PATCH,
            Method::DELETE,
            Method::OPTIONS,
            Method::CONNECT,
        ] {
            assert_eq!(
                send(
                    &server,
                    method.clone(),
                    &relative_to(&url, ""),
                    "127.0.0.1:4711",
                    &session_cookie
                )
                .await
                .status(),
                405,
                "{method}"
            );
        }
    }

    /// A browser without JavaScript does not subscribe to change events.
    #[tokio::test(start_paused = true)]
    async fn page_request_triggers_a_relist_of_unwatched_kinds() {
        let (cache, list_counts) = empty_cluster(200).await;
        let cache = Arc::new(cache);
        let (server, url) = server_for(Arc::clone(&cache));
        let session_cookie = log_in(&server, &url).await;
        let mut lease_lists = Vec::new();
        for requests_page in [false, true, false] {
            if requests_page {
                assert_eq!(
                    get(&server, &relative_to(&url, ""), &session_cookie).await,
                    200
                );
            }
            keep_updated(&cache, Duration::from_hours(1)).await;
            lease_lists.push(list_counts.lock()["leases"]);
        }
        assert_eq!(lease_lists, [1, 2, 2]);
    }
}
