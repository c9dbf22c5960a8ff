//! Follows whether the API server can store every field of this version. Under an outdated CustomResourceDefinition it
//! silently drops fields from specs and statuses, so that a verdict could be wrong.
//!
//! The schemas come from the OpenAPI document, which every user may read. An operator that serves only some namespaces
//! may not read the CRDs themselves. Start with [`ServedCrds`].

use std::{collections::BTreeMap, fmt, time::Duration};

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{GROUP, VERSION, crd},
    util::text::and_more,
};
use http::{
    HeaderValue, Request, StatusCode,
    header::{ACCEPT, ETAG, IF_NONE_MATCH},
};
use kube::{Client, ResourceExt, client::Body};
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use crate::crd_drift::unstorable;

/// The time between two reads. The API server sends the document only if it has changed.
const INTERVAL: Duration = Duration::from_secs(5);
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of missing fields that a message names.
const MAX_NAMED: usize = 5;

/// A CRD that lacks fields or values of this version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutdatedCrd {
    name: String,
    lacks: Vec<String>,
}

impl fmt::Display for OutdatedCrd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (named, others) = self.lacks.split_at(self.lacks.len().min(MAX_NAMED));
        write!(
            f,
            "the CustomResourceDefinition {} is older than this operator: it lacks {}{}. Upgrade the chart that \
             installs it, or run: fencedlock crds | kubectl apply --server-side -f -",
            self.name,
            named.join(", "),
            and_more(others.len())
        )
    }
}

/// Whether the operator may work under the served CRDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CrdState {
    /// The API server has not answered yet.
    Unread,
    /// None is known to be outdated. They may be missing: the guards of their boundaries must then be opened.
    Usable,
    Outdated(Vec<OutdatedCrd>),
}

impl CrdState {
    /// One message for each reason why the operator is not ready.
    pub(crate) fn problems(&self) -> Vec<String> {
        match self {
            Self::Unread => vec!["still reading the CustomResourceDefinitions".to_owned()],
            Self::Usable => Vec::new(),
            Self::Outdated(crds) => crds.iter().map(ToString::to_string).collect(),
        }
    }
}

/// Reads the served schemas, and publishes their [`CrdState`].
pub(crate) struct ServedCrds {
    client: Client,
    /// Identifies the document that was compared last.
    etag: Option<HeaderValue>,
    state: watch::Sender<CrdState>,
}

impl ServedCrds {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            etag: None,
            state: watch::Sender::new(CrdState::Unread),
        }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<CrdState> {
        self.state.subscribe()
    }

    /// Keeps the state up to date after a first [`Self::refresh`]. Never returns.
    pub(crate) async fn follow(mut self) {
        loop {
            sleep(INTERVAL).await;
            self.refresh().await;
        }
    }

    /// Reads the schemas once. A failure leaves the state as it is.
    pub(crate) async fn refresh(&mut self) {
        let before = self.state.borrow().clone();
        let next = match timeout(READ_TIMEOUT, self.read()).await {
            Ok(Ok(Some(state))) => state,
            Ok(Ok(None)) if before == CrdState::Unread => CrdState::Usable,
            Ok(Err(error)) if before == CrdState::Unread => {
                let error = apiserver::error_message(&error);
                tracing::warn!(error, "could not read the CustomResourceDefinitions");
                return;
            }
            Err(_) if before == CrdState::Unread => {
                tracing::warn!("timed out reading the CustomResourceDefinitions");
                return;
            }
            Ok(_) | Err(_) => return,
        };
        if next == before {
            return;
        }

        for problem in next.problems() {
            tracing::error!("the operator is not ready, because {problem}");
        }
        if next == CrdState::Usable && before != CrdState::Unread {
            tracing::info!("the CustomResourceDefinitions were upgraded");
        }
        self.state.send_replace(next);
    }

    /// Returns `None` if there is no news: the document is unchanged, forbidden, or lacks a kind. An API server that
    /// is starting has yet to publish the kinds, so their absence does not show that an outdated CRD is gone.
    pub(crate) async fn read(&mut self) -> kube::Result<Option<CrdState>> {
        let mut request = Request::get(format!("/openapi/v3/apis/{GROUP}/{VERSION}"))
            .header(ACCEPT, "application/json");
        if let Some(etag) = &self.etag {
            request = request.header(IF_NONE_MATCH, etag);
        }
        let request = request
            .body(Body::empty())
            .map_err(kube::Error::HttpError)?;

        let (head, body) = self.client.send(request).await?.into_parts();
        let body = body.collect_bytes().await?;
        match head.status {
            StatusCode::OK => {}
            StatusCode::NOT_MODIFIED | StatusCode::NOT_FOUND | StatusCode::FORBIDDEN => {
                return Ok(None);
            }
            status => {
                let cause = format!("the API server answered {status}");
                return Err(kube::Error::Service(cause.into()));
            }
        }

        let document: Document = serde_json::from_slice(&body).map_err(kube::Error::SerdeError)?;
        self.etag = head.headers.get(ETAG).cloned();
        Ok(document.state())
    }
}

/// The OpenAPI document of an API group's version.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    components: Components,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Components {
    schemas: BTreeMap<String, Value>,
}

impl Document {
    /// `None` if a kind is missing, and no other is outdated.
    fn state(&self) -> Option<CrdState> {
        let mut outdated = Vec::new();
        let mut is_complete = true;

        for expected in crd::all().into_iter().flatten() {
            let Some(served) = self.schema_of(&expected.spec.names.kind) else {
                is_complete = false;
                continue;
            };

            let lacks = unstorable(&expected, served);
            if !lacks.is_empty() {
                let name = expected.name_any();
                outdated.push(OutdatedCrd { name, lacks });
            }
        }

        if outdated.is_empty() {
            is_complete.then_some(CrdState::Usable)
        } else {
            Some(CrdState::Outdated(outdated))
        }
    }

    fn schema_of(&self, kind: &str) -> Option<&Value> {
        let mut schemas = self.components.schemas.values();
        schemas.find(|schema| schema["x-kubernetes-group-version-kind"][0]["kind"] == kind)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use http::Response;
    use serde_json::json;

    use super::*;

    /// A document with these kinds. If `is_outdated`, their statuses have no fields.
    fn document(kinds: &[&str], is_outdated: bool) -> String {
        let mut schemas = json!({});
        for crd in crd::all().unwrap() {
            let kind = crd.spec.names.kind.as_str();
            let mut schema = json!(crd.spec.versions[0].schema)["openAPIV3Schema"].take();
            schema["x-kubernetes-group-version-kind"] = json!([{"kind": kind}]);
            if is_outdated {
                schema["properties"]["status"] = json!({});
            }
            if kinds.contains(&kind) {
                schemas[kind] = schema;
            }
        }

        json!({"components": {"schemas": schemas}}).to_string()
    }

    #[tokio::test]
    async fn only_a_complete_and_current_document_ends_the_wait_for_an_upgrade() {
        let both = ["FencedLock", "WriteBoundary"];
        let answer = watch::Sender::new((0, String::new()));
        let answers = answer.subscribe();
        let server = tower::service_fn(move |_: Request<Body>| {
            let (code, body): (u16, String) = answers.borrow().clone();
            let response = Response::builder().status(code);
            let response = response.body(Body::from(body.into_bytes())).unwrap();
            std::future::ready(Ok::<_, Infallible>(response))
        });
        let mut crds = ServedCrds::new(Client::new(server, "n"));

        for (case, code, body, problems) in [
            ("no answer yet", 503, String::new(), 1),
            ("not installed", 404, String::new(), 0),
            ("outdated", 200, document(&both, true), 2),
            ("unchanged", 304, String::new(), 2),
            ("an API server starts", 404, String::new(), 2),
            (
                "it has published one kind",
                200,
                document(&both[..1], false),
                2,
            ),
            ("upgraded", 200, document(&both, false), 0),
            ("an outage", 503, String::new(), 0),
        ] {
            answer.send_replace((code, body));
            crds.refresh().await;

            assert_eq!(crds.state.borrow().problems().len(), problems, "{case}");
        }
    }
}
