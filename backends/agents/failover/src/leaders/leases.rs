//! Finds Leases that have expired, and releases them.
//!
//! A witness follows the same rule as every candidate in a leader election: it must have seen a Lease unchanged for the
//! Lease's duration, by its own clock, and writes only to that version. So no successor starts sooner than a standby
//! replica could have.

use crate::api::{self, is_object_name};
use http::Method;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Pod;
use kube::{Client, ResourceExt as _};
use serde_json::json;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

/// Lists all Leases except node Leases, from the API server's cache.
pub(super) const LIST_URL: &str = "/apis/coordination.k8s.io/v1/leases?resourceVersion=0&fieldSelector=metadata.namespace!%3Dkube-node-lease";

/// The Leases that have a holder, by path.
#[derive(Default)]
pub(super) struct LeaseWatch(BTreeMap<String, SeenLease>);

struct SeenLease {
    lease: Lease,
    /// When this version expires, or `None` if it needs no further action.
    expires: Option<Instant>,
}

impl LeaseWatch {
    pub(super) fn observe(&mut self, leases: Vec<Lease>) {
        let mut previous = std::mem::take(&mut self.0);
        for lease in leases.into_iter().filter(|it| holder_name(it).is_some()) {
            let path = path(&lease);
            let unchanged = previous.remove(&path);
            let unchanged =
                unchanged.filter(|it| it.lease.resource_version() == lease.resource_version());
            let seconds = lease.spec.as_ref().and_then(|it| it.lease_duration_seconds);
            let seconds = seconds.and_then(|it| u64::try_from(it).ok());
            let expires = seconds.map(|it| Instant::now() + Duration::from_secs(it));
            self.0
                .insert(path, unchanged.unwrap_or(SeenLease { lease, expires }));
        }
    }

    pub(super) fn expired(&self) -> Vec<Lease> {
        let seen = self.0.values();
        let expired = seen.filter(|it| it.expires.is_some_and(|at| at <= Instant::now()));
        expired.map(|it| it.lease.clone()).collect()
    }

    /// Records that this version needs no further action.
    pub(super) fn finish(&mut self, lease: &Lease) {
        if let Some(seen) = self.0.get_mut(&path(lease)) {
            seen.expires = None;
        }
    }
}

fn path(lease: &Lease) -> String {
    let (namespace, name) = (lease.namespace().unwrap_or_default(), lease.name_any());
    format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}")
}

/// Returns the holder's pod name. Holders use that name as their identity, and most add `_` and a random number.
fn holder_name(lease: &Lease) -> Option<&str> {
    let identity = lease.spec.as_ref()?.holder_identity.as_deref()?;
    identity.split('_').next().filter(|it| is_object_name(it))
}

/// The pod that holds a Lease, if it is in the same namespace.
pub(super) async fn holder(client: &Client, lease: &Lease) -> io::Result<Option<Pod>> {
    let (namespace, name) = (
        lease.namespace().unwrap_or_default(),
        holder_name(lease).unwrap_or_default(),
    );
    let url = format!(
        "/api/v1/namespaces/{namespace}/pods?resourceVersion=0&fieldSelector=metadata.name%3D{name}"
    );
    Ok(api::list(client, &url).await?.pop())
}

/// Releases a Lease as its holder does on a graceful shutdown, unless it has changed since it was read.
pub(super) async fn release(client: &Client, lease: &Lease) -> io::Result<()> {
    let patch = json!({
        "metadata": {"resourceVersion": lease.resource_version()},
        "spec": {"holderIdentity": "", "leaseDurationSeconds": 1},
    });
    if api::send(client, Method::PATCH, &path(lease), &patch).await? {
        let namespace = lease.namespace().unwrap_or_default();
        eprintln!(
            "the expired Lease {namespace}/{} is released",
            lease.name_any()
        );
    }
    Ok(())
}

/// Passes the Lease of a pod to its successor without waiting for it to expire. The caller must have fenced the pod
/// `from`.
pub(super) async fn transfer(client: &Client, name: &str, from: &Pod, to: &str) -> io::Result<()> {
    let namespace = from.namespace().unwrap_or_default();
    let url = format!(
        "/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases?fieldSelector=metadata.name%3D{name}"
    );
    for lease in api::list::<Lease>(client, &url).await? {
        let patch = json!({
            "metadata": {"resourceVersion": lease.resource_version()},
            "spec": {"holderIdentity": to},
        });
        if holder_name(&lease) == from.metadata.name.as_deref()
            && api::send(client, Method::PATCH, &path(&lease), &patch).await?
        {
            eprintln!("the Lease {namespace}/{name} is passed to {to}");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn lease(name: &str, version: u32, spec: Value) -> Lease {
        let metadata =
            json!({"namespace": "shop", "name": name, "resourceVersion": version.to_string()});
        serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_expires_when_it_was_seen_unchanged_for_its_whole_duration() {
        let spec = |holder| json!({"holderIdentity": holder, "leaseDurationSeconds": 15, "renewTime": "2001-01-01T00:00:00.000000Z"});
        let (mut watch, mut expired) = (LeaseWatch::default(), Vec::new());
        for second in 0..30 {
            watch.observe(vec![
                lease("silent", 1, spec("db-1")),
                lease("renewed-until-10", second.min(10), spec("operator-5d_1f")),
                lease("renewed", second / 2, spec("db-2")),
                lease("released", 1, spec("")),
                lease("of-no-pod", 1, spec("../x")),
                lease("without-duration", 1, json!({"holderIdentity": "db-3"})),
            ]);
            for lease in watch.expired() {
                watch.finish(&lease);
                expired.push((second, holder_name(&lease).unwrap().to_owned()));
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(
            expired,
            [(15, "db-1".to_owned()), (25, "operator-5d".to_owned())]
        );
    }
}
