//! Moves a monitor out of a failure domain that has two of them.
//!
//! The monitor is removed from Ceph's map, and Rook starts another where the spread constraint of the CephCluster
//! prefers it. Rook's own `mon.zones` cannot be given to a running cluster: its monitors have no zone, and Rook then
//! replaces none of them any more (`findAvailableZone` in `pkg/operator/ceph/cluster/mon/mon.go`).

use super::Ceph;
use super::answers::CephState;
use super::command::CephCommand;
use super::rook::Rook;
use crate::api::unschedulable;
use crate::storage::places::Places;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use quorate_model::call::ApiError;
use quorate_model::storage::{MONITOR_REST, monitor_to_move};

impl Rook {
    /// Whether a new monitor could start on a node, if that had none.
    fn admits_monitor(&self, node: &Node, places: &Places) -> bool {
        let name = node.name_any();
        let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
        places.is_ready(&name)
            && !unschedulable(node)
            && taints.all(|taint| taint.effect == "PreferNoSchedule")
            && !self.evacuations.contains_key(&name)
    }

    /// The nodes that can take a new monitor.
    pub(super) fn free_for_monitor<'a>(
        &'a self,
        places: &'a Places<'a>,
    ) -> impl Iterator<Item = &'a Node> {
        let is_taken = |node: &Node| self.monitors.values().any(|it| *it == node.name_any());
        let nodes = places.nodes.iter();
        nodes.filter(move |node| self.admits_monitor(node, places) && !is_taken(node))
    }
}

impl Ceph {
    /// The name and the node of the monitor that should move now. None while any monitor is missing, new, or on a
    /// node that is in trouble or leaves.
    pub(super) fn crowded_monitor<'a>(
        &'a self,
        state: &'a CephState,
        places: &Places,
    ) -> Option<(&'a str, &'a str)> {
        let rook = &self.rook;
        let label = rook.monitor_domain.as_ref()?;
        let domain = |node: &Node| node.labels().get(label).cloned();
        let rested_before = Timestamp::now().as_second() - MONITOR_REST.as_secs() as i64;
        let mut monitors = Vec::new();
        for name in state.quorum.members() {
            let (on, created) = (rook.monitors.get(name)?, rook.monitor_created.get(name)?);
            let node = places.node(on)?;
            let is_at_rest = state.quorum.quorum_names.iter().any(|it| it == name)
                && created.as_second() <= rested_before
                && rook.admits_monitor(node, places);
            monitors.push(is_at_rest.then_some((created, name, on.as_str(), domain(node)?))?);
        }
        let wanted = rook.wanted_monitors as usize;
        if wanted < 3 || monitors.len() != wanted || rook.monitors.len() != wanted {
            return None;
        }
        monitors.sort();
        let domains: Vec<_> = monitors.iter().map(|it| it.3.clone()).collect();
        let free = rook.free_for_monitor(places).filter_map(domain);
        let (_, name, node, _) = monitors[monitor_to_move(&domains, free)?];
        Some((name, node))
    }

    /// Does nothing unless the monitor on this node is still the one that should move.
    ///
    /// # Errors
    /// `Busy`: Ceph does not answer.
    pub(super) async fn move_monitor(
        &self,
        requests: &ApiRequests,
        places: &Places<'_>,
        node: &str,
    ) -> Result<(), ApiError> {
        let crowded = self.crowded_monitor(self.answered()?, places);
        if let Some((name, _)) = crowded.filter(|(_, on)| *on == node) {
            let ceph = CephCommand::new(requests, &self.rook)?;
            ceph.run(&["mon", "remove", name]).await?;
        }
        Ok(())
    }
}
