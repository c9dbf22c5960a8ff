//! Asks the API server who the operator is.

use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use kube::{Api, Client, api::PostParams};

use crate::error::StoreError;

/// The operator's identity, as authenticated by the API server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OperatorIdentity {
    pub user: String,
    /// The name of its pod, when its token is bound to one.
    pub pod_name: Option<String>,
    /// The pod's uid.
    pub pod_uid: Option<String>,
}

impl OperatorIdentity {
    pub async fn read(client: &Client) -> Result<Self, StoreError> {
        let api: Api<SelfSubjectReview> = Api::all(client.clone());
        let review = api
            .create(&PostParams::default(), &SelfSubjectReview::default())
            .await;
        let info = review
            .map_err(|error| StoreError::unreachable(error.to_string()))?
            .status
            .and_then(|status| status.user_info)
            .unwrap_or_default();

        let extra = |key: &str| {
            info.extra
                .as_ref()
                .and_then(|extra| extra.get(key)?.first().cloned())
        };
        let pod_name = extra("authentication.kubernetes.io/pod-name");
        let pod_uid = extra("authentication.kubernetes.io/pod-uid");

        Ok(Self {
            user: info.username.unwrap_or_default(),
            pod_name,
            pod_uid,
        })
    }
}
