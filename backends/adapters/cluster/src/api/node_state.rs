//! Reads the role, the readiness and the cordon of one node.

use k8s_openapi::api::core::v1::Node;

/// kubeadm's label and taint keys for control plane nodes. `MASTER` was used until 1.24.
pub(crate) const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
pub(super) const MASTER: &str = "node-role.kubernetes.io/master";
/// Annotates a node that Quorate has cordoned. The value may list the database replicas being removed from the node.
pub(crate) const DRAINED: &str = "quorate.dev/drained";

/// Whether a node is ready, or `None` if its kubelet has stopped reporting.
pub(crate) fn node_ready(node: &Node) -> Option<bool> {
    let conditions = node
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    let mut ready = conditions.filter(|condition| condition.type_ == "Ready");
    match ready.next()?.status.as_str() {
        "True" => Some(true),
        "False" => Some(false),
        _ => None,
    }
}

pub(crate) fn is_cordoned(node: &Node) -> bool {
    node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true)
}

/// Whether a node is ready and not cordoned.
pub(crate) fn is_schedulable(node: &Node) -> bool {
    node_ready(node) == Some(true) && !is_cordoned(node)
}

pub(crate) fn is_control_plane(node: &Node) -> bool {
    let labels = node.metadata.labels.as_ref();
    labels.is_some_and(|labels| {
        [CONTROL_PLANE, MASTER]
            .iter()
            .any(|label| labels.contains_key(*label))
    })
}

/// Whether Quorate has drained a node.
pub(super) fn is_drained(node: &Node) -> bool {
    let annotations = node.metadata.annotations.as_ref();
    annotations.is_some_and(|all| all.contains_key(DRAINED))
}

pub(crate) fn internal_addresses(node: &Node) -> impl Iterator<Item = std::net::Ipv4Addr> {
    let addresses = node
        .status
        .iter()
        .flat_map(|status| status.addresses.iter().flatten());
    addresses
        .filter(|address| address.type_ == "InternalIP")
        .filter_map(|address| address.address.parse().ok())
}
