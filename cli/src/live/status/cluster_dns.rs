//! Which nodes answer names inside the cluster.

use quorate_engine::observation::Observation;

/// A line about CoreDNS; empty if the cluster has none, or was not observed.
pub(super) fn text(seen: &Observation) -> String {
    let cluster = seen.cluster.as_ref().and_then(|view| view.as_ref().ok());
    let Some((cluster, dns)) = cluster.and_then(|view| Some((view, view.dns.as_ref()?))) else {
        return String::new();
    };
    let nodes = cluster.nodes.iter().map(|node| &node.machine);
    let without = nodes.filter(|node| !dns.machines.contains(node));
    let without: Vec<&str> = without.map(|node| node.as_str()).collect();
    match without.as_slice() {
        [] => "Cluster DNS is ready on every node.\n\n".to_owned(),
        _ => format!("Cluster DNS is not ready on {}.\n\n", without.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_engine::resource::ResourceId;
    use quorate_engine::seam::{ClusterDns, ClusterView, NodeView};

    #[test]
    fn nodes_without_cluster_dns_are_named() {
        let machines = ["shop/cp/1", "shop/w/1"].map(ResourceId::new);
        let node = |machine: &ResourceId| NodeView {
            machine: machine.clone(),
            ready: true,
            schedulable: true,
            drained: false,
            control_plane: false,
            version: String::new(),
            pods: 0,
            load_permille: 0,
            budgets: Vec::new(),
            evicting_taints: Vec::new(),
        };
        let said = |ready: Option<usize>| {
            let view = ClusterView {
                nodes: machines.iter().map(node).collect(),
                dns: ready.map(|ready| ClusterDns {
                    machines: machines[..ready].into(),
                    on_each_node: true,
                }),
                ..ClusterView::default()
            };
            text(&Observation {
                cluster: Some(Ok(view)),
                ..Observation::default()
            })
        };
        assert_eq!(said(None), "");
        assert_eq!(said(Some(2)), "Cluster DNS is ready on every node.\n\n");
        assert_eq!(said(Some(1)), "Cluster DNS is not ready on shop/w/1.\n\n");
    }
}
