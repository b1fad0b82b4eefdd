//! Keeps the successor of an evicted controller away from lost nodes that Kubernetes still considers ready.
//!
//! The taint only expresses a preference, so a leftover taint keeps no pod from running.

use crate::api::{self, mesh_node};
use crate::situation::Situation;
use crate::system::UndoMarker;
use http::Method;
use k8s_openapi::api::core::v1::{Node, Taint};
use kube::{Client, ResourceExt as _};
use quorate_failover::{LOST_TAINT, PeerHealth};
use serde_json::{Value, json};
use std::io;

pub(crate) const UNDO_MARKER: UndoMarker = UndoMarker("/var/lib/quorate-failover/tainted-nodes");

/// Taints all lost nodes.
pub(super) async fn add(client: &Client, nodes: &[Node], situation: &Situation) -> io::Result<()> {
    UNDO_MARKER.create()?;
    send(
        client,
        patches(nodes, situation, |state, is_tainted| {
            is_tainted || state.is_lost()
        }),
    )
    .await
}

/// Removes the taint from the nodes that respond.
pub(super) async fn remove(
    client: &Client,
    nodes: &[Node],
    situation: &Situation,
) -> io::Result<()> {
    // Every witness creates the undo marker, because the one that set the taint may be lost before the node returns.
    let is_any_tainted = nodes
        .iter()
        .any(|it| taints(it).any(|it| it.key == LOST_TAINT));
    if is_any_tainted {
        UNDO_MARKER.create()?;
    } else if UNDO_MARKER.exists() && !situation.has(PeerHealth::is_lost) {
        UNDO_MARKER.remove()?;
    }
    let keeps_taint = |state, is_tainted| is_tainted && state >= PeerHealth::Unknown;
    send(client, patches(nodes, situation, keeps_taint)).await
}

fn taints(node: &Node) -> impl Iterator<Item = &Taint> {
    node.spec.iter().flat_map(|it| &it.taints).flatten()
}

/// Returns node names with their patches. `should_taint` gets a node's state, and whether it has the taint.
fn patches(
    nodes: &[Node],
    situation: &Situation,
    should_taint: impl Fn(PeerHealth, bool) -> bool,
) -> Vec<(String, Value)> {
    let patch = |node: &Node| {
        let is_tainted = taints(node).any(|it| it.key == LOST_TAINT);
        if should_taint(
            situation.state_of(mesh_node(node).map(|it| it.1)),
            is_tainted,
        ) == is_tainted
        {
            return None;
        }
        let others = taints(node)
            .filter(|it| it.key != LOST_TAINT)
            .map(|it| json!(it));
        let lost_taint =
            (!is_tainted).then(|| json!({"key": LOST_TAINT, "effect": "PreferNoSchedule"}));
        let patch = json!({
            "metadata": {"resourceVersion": node.resource_version()},
            "spec": {"taints": others.chain(lost_taint).collect::<Vec<_>>()},
        });
        Some((node.name_any(), patch))
    };
    nodes.iter().filter_map(patch).collect()
}

async fn send(client: &Client, patches: Vec<(String, Value)>) -> io::Result<()> {
    for (name, patch) in patches {
        api::send(
            client,
            Method::PATCH,
            &format!("/api/v1/nodes/{name}"),
            &patch,
        )
        .await?;
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use PeerHealth::{Gone, Responds};
    use std::net::Ipv4Addr;

    /// Returns one node in each of these states, all with these taints.
    pub(in crate::leaders) fn nodes(
        states: &[PeerHealth],
        taints: &Value,
    ) -> (Vec<Node>, Situation) {
        let (mut nodes, mut situation) = (Vec::new(), Situation::default());
        for (n, state) in (0..).zip(states) {
            let address = Ipv4Addr::new(10, 88, 0, n);
            situation.states.insert(address, *state);
            let node = json!({
                "metadata": {"name": format!("node-{n}"), "resourceVersion": "7"},
                "spec": {"taints": taints},
                "status": {"addresses": [{"type": "InternalIP", "address": address}]},
            });
            nodes.push(serde_json::from_value(node).unwrap());
        }
        (nodes, situation)
    }

    #[test]
    fn the_taints_of_others_stay_when_ours_comes_and_goes() {
        let theirs = json!({"key": "gpu", "value": "yes", "effect": "NoSchedule"});
        let ours = json!({"key": LOST_TAINT, "effect": "PreferNoSchedule"});
        let (without, with) = (json!([theirs]), json!([theirs, ours]));
        for (before, changed, after) in [(&without, "node-0", &with), (&with, "node-1", &without)] {
            let (nodes, situation) = nodes(&[Gone, Responds], before);
            let patch = json!({"metadata": {"resourceVersion": "7"}, "spec": {"taints": after}});
            let found = patches(&nodes, &situation, |state, _| state.is_lost());
            assert_eq!(found, [(changed.to_owned(), patch)]);
        }
    }
}
