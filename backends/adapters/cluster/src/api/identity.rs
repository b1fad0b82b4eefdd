//! Sets the provider ID and the instance type label of a Node. Existing values are kept: the ID is immutable, and pods
//! may select the label.

use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, MissingIdentity};
use quorate_model::kubelet::{INSTANCE_TYPE, instance_type};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use serde_json::{Value, json};

impl<R: JobRunner> ClusterAccess<R> {
    /// Sets a Node's missing provider ID and instance type. See [`quorate_node::ClusterStep::Identify`].
    pub(crate) async fn identify(
        &self,
        addresses: &PublicAddresses,
        machine: &ResourceId,
        machine_type: &str,
    ) -> Result<(), ApiError> {
        let nodes = ResourceClient::nodes(&self.api(addresses).await?, REQUEST_TIMEOUT);
        let name = node_name(machine);
        let node = nodes.get(&name).await?;
        if let Some(patch) = with_identity(None, &node, machine, machine_type) {
            nodes.merge(&name, &patch).await?;
        }
        Ok(())
    }

    /// Returns a machine's type if its pool has only one. Otherwise empty, because only the provider knows the type.
    pub(super) fn declared_type(&self, machine: &ResourceId) -> &str {
        let mut pools = self.manifest.spec.node_pools.iter();
        let pool = pools.find(|it| it.name == machine.pool() && it.machine_types.is_empty());
        pool.and_then(|it| it.machine_type.as_deref())
            .unwrap_or_default()
    }
}

pub(super) fn missing_identity(node: &Node) -> MissingIdentity {
    let id = node.spec.as_ref().and_then(|it| it.provider_id.as_deref());
    MissingIdentity {
        provider_id: id.is_none_or(str::is_empty),
        instance_type: !node.labels().contains_key(INSTANCE_TYPE),
    }
}

/// Adds a Node's missing provider ID and instance type to a merge patch. A label in the patch takes precedence.
pub(super) fn with_identity(
    mut patch: Option<Value>,
    node: &Node,
    machine: &ResourceId,
    machine_type: &str,
) -> Option<Value> {
    let missing = missing_identity(node);
    if missing.provider_id {
        patch.get_or_insert_default()["spec"]["providerID"] = json!(machine.provider_id());
    }
    if let Some(value) = instance_type(machine_type).filter(|_| missing.instance_type) {
        let label = &mut patch.get_or_insert_default()["metadata"]["labels"][INSTANCE_TYPE];
        if label.is_null() {
            *label = json!(value);
        }
    }
    patch
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fake_cluster::merge;

    fn identified(mut node: Value, patch: Option<Value>) -> Value {
        let typed = serde_json::from_value(node.clone()).unwrap();
        if let Some(patch) =
            with_identity(patch, &typed, &ResourceId::new("shop/aws/1"), "m6i.large")
        {
            merge(&mut node, &patch);
        }
        node
    }

    /// Whether Hetzner's cloud controller manager deletes a Node that is not ready and is not a server in its project.
    /// It searches by name if there is no ID, and by number if the ID has one of its two schemes. Any other ID is an
    /// error (`lookupServer` in `hcloud/instances.go`), after which the node lifecycle controller skips the Node.
    fn hetzner_deletes(node: &Value) -> bool {
        let id = node["spec"]["providerID"].as_str().unwrap_or_default();
        id.is_empty() || id.starts_with("hcloud://") || id.starts_with("hrobot://")
    }

    #[test]
    fn hetzners_rule_keeps_the_node_of_another_cloud() {
        let node = json!({"metadata": {"name": "shop-aws-1"}});
        assert!(hetzner_deletes(&node));
        let node = identified(node, None);
        assert!(!hetzner_deletes(&node));
        assert_eq!(node["spec"]["providerID"], "quorate://shop/aws/1");
        assert_eq!(node["metadata"]["labels"][INSTANCE_TYPE], "m6i.large");
    }

    #[test]
    fn values_of_the_user_stay() {
        let metadata = json!({"labels": {INSTANCE_TYPE: "large"}});
        let node = json!({"metadata": metadata, "spec": {"providerID": "aws:///a/i-1"}});
        assert_eq!(identified(node.clone(), None), node);
        let of_pool = Some(json!({"metadata": metadata}));
        assert_eq!(
            identified(json!({"metadata": {}}), of_pool)["metadata"],
            metadata
        );
    }
}
