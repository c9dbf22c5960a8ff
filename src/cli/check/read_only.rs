//! The client with which backends read the cluster for the caller.

use http::{Method, Request, Response, StatusCode};
use kube::{Client, client::Body};
use serde_json::Value;
use tower::BoxError;

/// A client that sends only GET requests. A forbidden one fails with the API server's message, which names the missing
/// permission. A backend that saw the status 403 would report it as a missing permission of the operator.
pub(in crate::cli) fn client(caller: &Client) -> Client {
    let inner = caller.clone();
    let forward = move |request: Request<Body>| send(inner.clone(), request);
    Client::new(tower::service_fn(forward), caller.default_namespace())
}

async fn send(caller: Client, request: Request<Body>) -> Result<Response<Body>, BoxError> {
    if request.method() != Method::GET {
        return Err(BoxError::from("a check sends only GET requests"));
    }

    let response = caller.send(request).await?;
    if response.status() != StatusCode::FORBIDDEN {
        return Ok(response);
    }

    let body = response.into_body().collect_bytes().await?;
    let status: Value = serde_json::from_slice(&body).unwrap_or_default();
    let message = status["message"]
        .as_str()
        .unwrap_or("the request is forbidden")
        .to_owned();
    Err(BoxError::from(message))
}
