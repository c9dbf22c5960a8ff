//! Keeps the operator from believing the refusals of an API server that is starting.
//!
//! Such a server listens before it has loaded RBAC, and answers 403 to everything for about a second.

use std::time::Duration;

use http::{Method, Request, StatusCode};
use kube::{Client, client::Body};
use tokio::{sync::watch, time::Instant};

/// For how long after a failed connection the API server may still be starting.
const STARTUP: Duration = Duration::from_secs(15);

/// Wraps a client, so that a read that is refused soon after a failed connection fails like that connection, and is retried.
/// Writes are left alone, because a proof expects them to be refused.
pub(super) fn tolerate(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    let failed_at = watch::Sender::new(None::<Instant>);
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        let failed_at = failed_at.clone();
        async move {
            let is_read = request.method() == Method::GET;
            let response = client.send(request).await.inspect_err(|_| {
                failed_at.send_replace(Some(Instant::now()));
            })?;

            let may_be_starting = failed_at.borrow().is_some_and(|at| at.elapsed() < STARTUP);
            if is_read && may_be_starting && response.status() == StatusCode::FORBIDDEN {
                return Err(kube::Error::Service(
                    "the API server refused a read, and may still be starting".into(),
                ));
            }
            Ok(response)
        }
    });
    Client::new(service, namespace)
}

#[cfg(test)]
mod tests {
    use std::io;

    use http::Response;

    use super::*;

    /// Whether the caller sees the 403 of a server that cannot be reached for the path `/down`.
    async fn is_refused(client: &Client, method: Method, path: &str) -> bool {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .body(Body::empty());
        client.send(request.unwrap()).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_read_soon_after_a_failed_connection_is_not_refused() {
        let server = tower::service_fn(|request: Request<Body>| async move {
            if request.uri().path() == "/down" {
                return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
            }
            Ok(Response::builder().status(403).body(Body::empty()).unwrap())
        });
        let client = tolerate(Client::new(server, "shop"));
        assert!(is_refused(&client, Method::GET, "/leases").await);

        assert!(!is_refused(&client, Method::GET, "/down").await);
        assert!(!is_refused(&client, Method::GET, "/leases").await);
        assert!(is_refused(&client, Method::PATCH, "/leases").await);

        tokio::time::advance(STARTUP).await;
        assert!(is_refused(&client, Method::GET, "/leases").await);
    }
}
