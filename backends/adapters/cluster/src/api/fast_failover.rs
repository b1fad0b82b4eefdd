//! Finds the databases that have opted in to fast failover.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use quorate_model::call::FAST_FAILOVER;
use std::collections::BTreeSet;

/// The controllers of the pods with the `FAST_FAILOVER` label, as `namespace/name`.
pub(super) fn controllers(pods: &[Pod]) -> BTreeSet<String> {
    let controller = |pod: &Pod| {
        pod.labels().get(FAST_FAILOVER).filter(|it| *it == "true")?;
        let mut owners = pod.owner_references().iter();
        let owner = owners.find(|owner| owner.controller == Some(true))?;
        Some(format!("{}/{}", pod.namespace()?, owner.name))
    };
    pods.iter().filter_map(controller).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_value_true_opts_in() {
        let pods = [("db", "true"), ("cache", "false")].map(|(name, value)| {
            let owner = json!({"apiVersion": "v1", "kind": "Cluster", "name": name, "uid": "1", "controller": true});
            let metadata = json!({"namespace": "shop", "labels": {FAST_FAILOVER: value}, "ownerReferences": [owner]});
            serde_json::from_value(json!({"metadata": metadata})).unwrap()
        });
        assert_eq!(Vec::from_iter(controllers(&pods)), ["shop/db"]);
    }
}
