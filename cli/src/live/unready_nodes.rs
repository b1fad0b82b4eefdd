//! Lists the nodes that Kubernetes reports as not ready. A plan may have no step for them, because the nodes of a new
//! cluster are only waiting for the pods of the network plugin.

use quorate_manifest::text::plain;
use quorate_model::observation::Observation;

/// The maximum number of nodes to name. More would bury the message.
const MAX_NAMES: usize = 10;

/// Returns a note about the nodes that are not ready. It is empty if there are none or the cluster was not observed.
pub(super) fn text(observed: &Observation) -> String {
    let cluster = observed
        .cluster
        .as_ref()
        .and_then(|view| view.as_ref().ok());
    let nodes = cluster.iter().flat_map(|view| &view.nodes);
    let unready = nodes.filter(|node| !node.ready);
    let unready: Vec<&str> = unready.map(|node| node.machine.as_str()).collect();
    if unready.is_empty() {
        return String::new();
    }
    let (named, others) = unready.split_at(unready.len().min(MAX_NAMES));
    let more = match others.len() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    format!(
        "Nodes that are not ready: {}{more}.\n  A new node becomes ready when its network plugin \
         pod is running. `kubectl describe nodes` shows the reason.\n\n",
        plain(&named.join(", "))
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{ClusterView, NodeView};
    use quorate_model::resource::ResourceId;

    #[test]
    fn only_unready_nodes_are_named() {
        let text_for = |unready: usize| {
            let node = |number: usize| NodeView {
                machine: ResourceId::new(format!("shop/w/{number}")),
                ready: number > unready,
                schedulable: true,
                drained: false,
                control_plane: false,
                version: String::new(),
                pods: 0,
                load_permille: 0,
                budgets: Vec::new(),
                missing: Default::default(),
                evicting_taints: Vec::new(),
            };
            let view = ClusterView {
                nodes: (1..=20).map(node).collect(),
                ..ClusterView::default()
            };
            text(&Observation {
                cluster: Some(Ok(view)),
                ..Observation::default()
            })
        };
        assert_eq!(text(&Observation::default()), "");
        assert_eq!(text_for(0), "");
        assert!(text_for(2).starts_with("Nodes that are not ready: shop/w/1, shop/w/2.\n"));
        assert!(text_for(13).contains("shop/w/10 and 3 more.\n"));
    }
}
