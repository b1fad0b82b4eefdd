//! Reports the nodes on which cluster DNS is not ready.

use super::notes::Notes;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;

/// Adds a note on CoreDNS, if it was observed. Omits the nodes that an incident explains (`is_explained`).
pub(super) fn add_notes(
    notes: &mut Notes,
    observed: &Observation,
    is_explained: impl Fn(&ResourceId) -> bool,
) {
    let cluster = observed
        .cluster
        .as_ref()
        .and_then(|view| view.as_ref().ok());
    let Some((cluster, dns)) = cluster.and_then(|view| Some((view, view.dns.as_ref()?))) else {
        return;
    };
    let nodes = cluster.nodes.iter().map(|node| &node.machine);
    let unready = nodes.filter(|node| !dns.machines.contains(node));
    let (explained, unready): (Vec<_>, Vec<_>) = unready.partition(|node| is_explained(node));
    let unready: Vec<&str> = unready.iter().map(|node| node.as_str()).collect();
    match unready.as_slice() {
        [] if !explained.is_empty() => {}
        [] => notes.healthy.push("cluster DNS".to_owned()),
        _ => notes.problems.push(format!(
            "Cluster DNS is not ready on {}.",
            unready.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{ClusterDns, ClusterView, NodeView};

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
            missing: Default::default(),
            evicting_taints: Vec::new(),
        };
        let notes_for = |ready: Option<usize>| {
            let view = ClusterView {
                nodes: machines.iter().map(node).collect(),
                dns: ready.map(|ready| ClusterDns {
                    machines: machines[..ready].into(),
                    on_each_node: true,
                }),
                ..ClusterView::default()
            };
            let observed = Observation {
                cluster: Some(Ok(view)),
                ..Observation::default()
            };
            let mut notes = Notes::default();
            add_notes(&mut notes, &observed, |_| false);
            [notes.healthy.concat(), notes.problems.concat()]
        };
        assert_eq!(notes_for(None), ["", ""]);
        assert_eq!(notes_for(Some(2)), ["cluster DNS", ""]);
        assert_eq!(
            notes_for(Some(1)),
            ["", "Cluster DNS is not ready on shop/w/1."]
        );
    }
}
