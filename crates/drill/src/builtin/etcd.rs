//! Revokes leases through etcd's JSON gateway, without TLS or a login.

use std::collections::BTreeSet;

use kube::{Client, Config};
use serde_json::{Value, json};

use crate::relay::Route;

pub(super) struct Etcd(Client);

#[derive(Debug, thiserror::Error)]
pub(super) enum EtcdError {
    #[error(transparent)]
    Address(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Answer(#[from] kube::Error),
}

impl Etcd {
    pub(super) fn connect(route: &Route) -> Result<Self, EtcdError> {
        let url = format!("http://{}", route.first_server()).parse()?;
        Ok(Self(Client::try_from(Config::new(url))?))
    }

    /// The IDs, as decimal text.
    pub(super) async fn leases(&self) -> Result<BTreeSet<Vec<u8>>, EtcdError> {
        let answer = self.call("leases", &json!({})).await?;
        let leases = answer["leases"].as_array().into_iter().flatten();
        Ok(leases
            .filter_map(|lease| Some(lease["ID"].as_str()?.into()))
            .collect())
    }

    pub(super) async fn revoke(&self, id: &[u8]) -> Result<(), EtcdError> {
        match self
            .call("revoke", &json!({"ID": String::from_utf8_lossy(id)}))
            .await
        {
            // It has just expired.
            Err(EtcdError::Answer(kube::Error::Api(_))) if !self.leases().await?.contains(id) => {
                Ok(())
            }
            result => result.map(drop),
        }
    }

    /// An ID as a client sends it: in JSON, and as a variable-length integer of Protocol Buffers.
    pub(super) fn encodings(id: &[u8]) -> Vec<Vec<u8>> {
        let Ok(number) = String::from_utf8_lossy(id).parse::<i64>() else {
            return Vec::new();
        };

        let rests = std::iter::successors(Some(number.cast_unsigned()), |rest| {
            (*rest >= 0x80).then_some(rest >> 7)
        });
        let byte = |rest: u64| rest.to_le_bytes()[0] & 0x7f | u8::from(rest >= 0x80) << 7;
        vec![id.to_vec(), rests.map(byte).collect()]
    }

    async fn call(&self, method: &str, body: &Value) -> Result<Value, EtcdError> {
        let request = http::Request::post(format!("/v3/lease/{method}"))
            .body(body.to_string().into_bytes())?;
        Ok(self.0.request(request).await?)
    }
}
