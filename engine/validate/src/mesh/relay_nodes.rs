//! Validates that machines behind different NATs have relay nodes, without which they cannot reach each other.

use super::machines::{MachineGroup, MeshMachines};
use crate::view::{ManifestView, error_or_warning, join_with_and};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Domain, NodePool, Role};
use std::collections::BTreeSet;

pub(super) fn validate(
    view: ManifestView<'_>,
    machines: &MeshMachines<'_>,
    found: &mut Vec<Finding>,
) {
    let networks = networks_of(machines.behind_nat());
    if networks.len() < 2 {
        return;
    }
    let path = view.spec_path("nodePools");
    if !machines.groups.iter().any(|it| it.is_public) {
        let names = join_with_and(networks);
        let message = format!("the machines in {names} cannot reach each other");
        found.push(
            Finding::error("no-relay-node", &path, message)
                .why("machines behind different NATs need a relay node with a public address")
                .fix("add a machine with a public address to each of these networks"),
        );
        return;
    }
    let can_fail_over = view.spec.failover.is_some_and(|it| it.relays);
    let is_spare_relay = |it: &MachineGroup<'_>| it.is_public && it.pool.relay_node != Some(false);
    let has_spare_relays = can_fail_over && machines.groups.iter().any(is_spare_relay);
    if !has_spare_relays {
        found.extend(fixed_relay_finding(view, machines));
    }
    let is_relay =
        |it: &MachineGroup<'_>| it.is_public && (!has_spare_relays || is_spare_relay(it));
    let need_relay = |groups: &[&MachineGroup<'_>]| networks_of(groups.iter().copied()).len() > 1;
    if let Some(domain) = machines.single_point_of_failure(is_relay, need_relay) {
        // Without a private pool, only existing hosts are behind NAT. That stays a warning, because earlier releases
        // accepted such manifests.
        let has_private_pool = view.spec.node_pools.iter().any(NodePool::is_private);
        let is_error = has_private_pool && view.must_survive(Domain::Node);
        let message = format!("the loss of {domain} leaves no relay node");
        found.push(
            error_or_warning(is_error, "relay-nodes-in-one-place", &path, message)
                .why("machines behind different NATs then cannot reach each other")
                .fix("add a machine with a public address at another provider"),
        );
    }
}

/// For a cluster that cannot switch to another relay node: reports the etcd members, or else the workers, that the loss
/// of one relay node would partition.
fn fixed_relay_finding(view: ManifestView<'_>, machines: &MeshMachines<'_>) -> Option<Finding> {
    let separate_networks = |role| {
        let groups = machines.behind_nat();
        let networks = networks_of(groups.filter(|it| it.pool.roles.contains(&role)));
        (networks.len() > 1).then(|| join_with_and(networks))
    };
    let path = view.spec_path("nodePools");
    let finding = if let Some(networks) = separate_networks(Role::ControlPlane) {
        let message = format!("the etcd members in {networks} depend on relay nodes");
        let is_error = view.must_survive(Domain::Node);
        error_or_warning(is_error, "etcd-behind-nat", &path, message)
            .why("nothing replaces a lost relay node, and members that it connected count as lost")
    } else {
        let networks = separate_networks(Role::Worker)?;
        let message = format!("the workers in {networks} depend on relay nodes");
        Finding::warning("workers-behind-nat", &path, message)
            .why("nothing replaces a lost relay node, and requests between their pods then fail")
    };
    Some(finding.fix("add `failover: {}` to `spec`, without `relays: false` or `relayNode: false`"))
}

fn networks_of<'a, 'b: 'a>(
    groups: impl Iterator<Item = &'a MachineGroup<'b>>,
) -> BTreeSet<&'a str> {
    groups.map(|it| it.network.as_str()).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use quorate_manifest::manifest::load;
    use serde_json::{Value, json};

    /// The cluster in which only the load balancers are public. Its pools are three of control planes, three of
    /// workers and three of load balancers, each in the order aws, gcp, azure.
    pub(crate) fn private_nodes() -> Value {
        let text = include_bytes!("../../../../scenarios/manifests/private-nodes.yaml");
        let manifest = load(text, None).manifest.expect("the example is valid");
        serde_json::to_value(manifest.spec).expect("manifests are data")
    }

    /// Existing hosts without Kubernetes, each at its own provider. `behind_nat` has one entry for each host.
    fn hosts(behind_nat: &[bool]) -> Value {
        let names = (0..behind_nat.len()).map(|at| format!("site{at}"));
        let providers = names
            .clone()
            .map(|it| json!({"name": it, "type": "static"}));
        let pools = names.zip(behind_nat).zip(1..).map(|((name, nat), number)| {
            let host = json!({"address": format!("192.0.2.{number}"), "behindNat": nat});
            json!({"name": name, "provider": name, "roles": [], "hosts": [host]})
        });
        json!({"providers": Vec::from_iter(providers), "nodePools": Vec::from_iter(pools)})
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let private = |code| case(code, "/spec", private_nodes());
        let no_failover = |code| private(code).and_set("failover", Value::Null);
        vec![
            case("no-relay-node", "/spec", hosts(&[true, true])).with_error(),
            case(
                "relay-nodes-in-one-place",
                "/spec",
                hosts(&[true, true, false]),
            )
            .with_warning(),
            private("relay-nodes-in-one-place")
                .and_set("nodePools/7/detourHub", false)
                .and_set("nodePools/8/detourHub", false)
                .with_error(),
            no_failover("etcd-behind-nat").with_error(),
            private("etcd-behind-nat").and_set("failover/detours", false),
            no_failover("workers-behind-nat")
                .and_set("nodePools/0/publicAddress", true)
                .and_set("nodePools/1/publicAddress", true)
                .with_warning(),
            private("keepalive-outlives-nat").and_set("mesh/keepalive", "0s"),
        ]
    }

    #[test]
    fn private_nodes_with_public_load_balancers_and_failover_have_no_findings() {
        assert_codes(vec![RuleCase::clean("/spec", private_nodes())]);
    }

    #[test]
    fn etcd_members_behind_one_nat_need_no_relay_node() {
        let members = RuleCase::clean("nodePools/3/hosts/0/behindNat", true)
            .and_set("nodePools/3/hosts/1/behindNat", true)
            .and_set("nodePools/3/roles", json!(["control-plane", "worker"]));
        assert_codes(vec![members.with("zero-slack-after-loss")]);
    }

    #[test]
    fn relay_nodes_at_two_providers_are_enough() {
        let spec = hosts(&[true, true, false, false]);
        assert_codes(vec![RuleCase::clean("/spec", spec)]);
    }
}
