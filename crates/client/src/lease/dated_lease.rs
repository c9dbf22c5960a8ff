//! Reads a Lease together with the API server's current time.

use fencedlock_core::api::{LenientLease, lease_expiry};
use k8s_openapi::{
    api::coordination::v1::Lease,
    jiff::{Timestamp, fmt::rfc2822::DateTimeParser},
};
use kube::{
    Api,
    api::{GetParams, ListParams, ObjectList},
    client::Body,
    core::{Request, Status},
};
use serde::de::DeserializeOwned;

/// A Lease and the `Date` of the response that delivered it.
#[derive(Clone, Debug)]
pub struct DatedLease {
    /// The Lease.
    pub lease: Lease,
    pub(crate) server_now: Option<Timestamp>,
}

impl DatedLease {
    /// Gets the Lease; `None` if it does not exist. `Api::get` would discard the response headers.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn get(api: &Api<Lease>, name: &str) -> kube::Result<Option<Self>> {
        match send::<LenientLease>(api, Query::Name(name)).await {
            Ok((lease, server_now)) => Ok(Some(Self {
                lease: lease.into(),
                server_now,
            })),
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists the Leases that match a label selector.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn list(api: &Api<Lease>, selector: &str) -> kube::Result<Vec<Self>> {
        Self::list_with(api, &ListParams::default().labels(selector)).await
    }

    /// Lists the Leases that match these parameters.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn list_with(api: &Api<Lease>, params: &ListParams) -> kube::Result<Vec<Self>> {
        let (list, server_now) = send::<ObjectList<LenientLease>>(api, Query::List(params)).await?;
        Ok(list
            .into_iter()
            .map(|lease| Self {
                lease: lease.into(),
                server_now,
            })
            .collect())
    }

    /// The time at which the Lease expired by the API server's clock. `None` if it has not, or if that is
    /// uncertain.
    pub fn expired_at(&self) -> Option<Timestamp> {
        lease_expiry::expired_at(
            &self.lease.metadata,
            self.duration_seconds()?,
            self.server_now?,
        )
    }

    /// Whether the API server recorded a renewal within the Lease's duration.
    pub fn is_current(&self) -> bool {
        let expiry = self
            .duration_seconds()
            .and_then(|seconds| lease_expiry::expires_at(&self.lease.metadata, seconds));
        expiry
            .zip(self.server_now)
            .is_some_and(|(expiry, now)| now < expiry)
    }

    fn duration_seconds(&self) -> Option<i32> {
        self.lease.spec.as_ref()?.lease_duration_seconds
    }
}

enum Query<'a> {
    Name(&'a str),
    List(&'a ListParams),
}

/// Returns the body and the `Date` of a response.
async fn send<T: DeserializeOwned>(
    api: &Api<Lease>,
    query: Query<'_>,
) -> kube::Result<(T, Option<Timestamp>)> {
    let builder = Request::new(api.resource_url());
    let request = match query {
        Query::Name(name) => builder.get(name, &GetParams::default()),
        Query::List(params) => builder.list(params),
    };
    let request = request.map_err(kube::Error::BuildRequest)?;

    let (head, body) = api
        .clone()
        .into_client()
        .send(request.map(Body::from))
        .await?
        .into_parts();
    let body = body.collect_bytes().await?;

    if !head.status.is_success() {
        let not_json = |_| {
            Status::failure(String::from_utf8_lossy(&body).trim(), "")
                .with_code(head.status.as_u16())
        };
        return Err(kube::Error::Api(
            serde_json::from_slice(&body)
                .unwrap_or_else(not_json)
                .boxed(),
        ));
    }

    let date = head
        .headers
        .get("date")
        .and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
    Ok((
        serde_json::from_slice(&body).map_err(kube::Error::SerdeError)?,
        date,
    ))
}
