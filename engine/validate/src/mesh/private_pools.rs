//! Whether clients and Quorate can reach the pools that have no public address.

use super::machines::{MachineGroup, MeshMachines};
use crate::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{LbKind, NodePool, Role};
use quorate_model::domains::{networks_without_jump_node, pool_network};

pub(super) fn validate(
    view: ManifestView<'_>,
    machines: &MeshMachines<'_>,
    found: &mut Vec<Finding>,
) {
    check_entry_points(view, found);
    check_jump_nodes(view, machines, found);
}

/// Reports load balancers and API servers that clients cannot reach. DNS records point only to load balancers, so this
/// also keeps private addresses out of DNS.
fn check_entry_points(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        if pool.is_private() && pool.roles.contains(&Role::LoadBalancer) {
            let message = format!(
                "clients cannot connect to the load balancers of `{}`, which have no public address",
                pool.name
            );
            let path = path.field("publicAddress");
            found.push(
                Finding::error("load-balancer-behind-nat", &path, message)
                    .why("clients and DNS records use the public addresses of load balancers")
                    .fix("remove `publicAddress` from this pool"),
            );
        }
    }
    let control_planes = || view.pools_with_role(Role::ControlPlane);
    if control_planes().next().is_some()
        && control_planes().all(NodePool::is_private)
        && !view.listeners().any(|(_, it)| it.kind == LbKind::Api)
    {
        let message = "the Kubernetes API has no public address";
        found.push(
            Finding::warning("api-behind-nat", &view.spec_path("loadBalancers"), message)
                .why("kubectl then needs a route to the private network, such as a VPN")
                .fix("add a load balancer with a listener of kind `api`"),
        );
    }
}

fn check_jump_nodes(view: ManifestView<'_>, machines: &MeshMachines<'_>, found: &mut Vec<Finding>) {
    let without_jump_node = networks_without_jump_node(view.spec);
    for network in &without_jump_node {
        let mut pools = view.pools();
        let pool = pools.find(|(_, it)| it.is_private() && pool_network(it) == *network);
        let (path, _) = pool.expect("the network has a private pool");
        let message = format!("the network {network} has no public machine to use as a jump node");
        found.push(
            Finding::warning("no-jump-node", &path.field("publicAddress"), message)
                .why(
                    "the first `apply`, and every repair that creates a machine there, then need \
                     a direct route to its private addresses, such as a VPN",
                )
                .fix("add a pool with a public address in that region, such as a load balancer"),
        );
    }
    let need_jump_node = |survivors: &[&MachineGroup<'_>]| {
        let mut groups = survivors.iter();
        groups.any(|it| it.pool.is_private() && !without_jump_node.contains(&it.network))
    };
    if let Some(domain) = machines.single_point_of_failure(|it| it.is_public, need_jump_node) {
        let message = format!("the loss of {domain} leaves no jump node");
        let path = view.spec_path("nodePools");
        found.push(
            Finding::warning("jump-nodes-in-one-place", &path, message)
                .why("without a VPN, Quorate then cannot reach the private machines")
                .fix("add a machine with a public address in another zone or at another provider"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::mesh::relay_nodes::tests::private_nodes;
    use crate::rule_cases::{RuleCase, case};
    use serde_json::{Value, json};

    /// A private control plane node and a private worker at aws, with `public_workers` public workers.
    fn one_region(public_workers: u32) -> Value {
        let all = private_nodes();
        let mut public = all["nodePools"][6].clone();
        public["roles"] = json!(["worker"]);
        public["count"] = json!(public_workers);
        json!({
            "kubernetes": all["kubernetes"],
            "providers": [all["providers"][0]],
            "nodePools": [all["nodePools"][0], all["nodePools"][3], public],
        })
    }

    fn in_one_region(code: &'static str, public_workers: u32) -> RuleCase {
        case(code, "/spec", one_region(public_workers))
            .with("majority-in-one-location")
            .with("workers-in-one-place")
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("load-balancer-behind-nat", "/spec", private_nodes())
                .and_set("nodePools/6/publicAddress", false)
                .with("no-jump-node")
                .with_error(),
            in_one_region("api-behind-nat", 2).with_warning(),
            in_one_region("no-jump-node", 1)
                .and_set("nodePools/2/publicAddress", false)
                .with("api-behind-nat")
                .with_warning(),
            in_one_region("jump-nodes-in-one-place", 1)
                .with("api-behind-nat")
                .with_warning(),
        ]
    }
}
