//! Moves a monitor out of a failure domain that has two of them.
//!
//! The monitor is removed from Ceph's map, and Rook starts another where the CephCluster's spread constraint prefers
//! it. Rook's own `mon.zones` cannot be added to a running cluster: the existing monitors have no zone, and Rook then
//! stops replacing them (`findAvailableZone` in `pkg/operator/ceph/cluster/mon/mon.go`).

use super::Ceph;
use super::command::CephCommand;
use super::responses::CephState;
use super::rook::Rook;
use crate::api::is_cordoned;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use quorate_model::call::ApiError;
use quorate_model::storage::{MONITOR_COOLDOWN, monitor_to_move};

impl Rook {
    /// Whether a new monitor could start on a node, assuming that the node has no monitor.
    fn admits_monitor(&self, node: &Node, lookup: &NodeLookup) -> bool {
        let name = node.name_any();
        let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
        lookup.is_ready(&name)
            && !is_cordoned(node)
            && taints.all(|taint| taint.effect == "PreferNoSchedule")
            && !self.evacuations.contains_key(&name)
    }

    /// The nodes that can take a new monitor.
    pub(super) fn free_for_monitor<'a>(
        &'a self,
        lookup: &'a NodeLookup<'a>,
    ) -> impl Iterator<Item = &'a Node> {
        let is_taken = |node: &Node| self.monitors.values().any(|it| *it == node.name_any());
        let nodes = lookup.nodes.iter();
        nodes.filter(move |node| self.admits_monitor(node, lookup) && !is_taken(node))
    }
}

impl Ceph {
    /// Returns the name and node of the monitor that should move now. `None` while any monitor is missing, new, or on a
    /// node that is unhealthy or being removed.
    pub(super) fn crowded_monitor<'a>(
        &'a self,
        state: &'a CephState,
        lookup: &NodeLookup,
    ) -> Option<(&'a str, &'a str)> {
        let rook = &self.rook;
        let label = rook.monitor_domain.as_ref()?;
        let domain = |node: &Node| node.labels().get(label).cloned();
        let stable_before = Timestamp::now().as_second() - MONITOR_COOLDOWN.as_secs() as i64;
        let mut monitors = Vec::new();
        for name in state.quorum.members() {
            let (host, created) = (rook.monitors.get(name)?, rook.monitor_created.get(name)?);
            let node = lookup.node(host)?;
            let is_stable = state.quorum.quorum_names.iter().any(|it| it == name)
                && created.as_second() <= stable_before
                && rook.admits_monitor(node, lookup);
            monitors.push(is_stable.then_some((created, name, host.as_str(), domain(node)?))?);
        }
        let desired = rook.desired_monitors as usize;
        if desired < 3 || monitors.len() != desired || rook.monitors.len() != desired {
            return None;
        }
        monitors.sort();
        let domains: Vec<_> = monitors.iter().map(|it| it.3.clone()).collect();
        let free = rook.free_for_monitor(lookup).filter_map(domain);
        let (_, name, node, _) = monitors[monitor_to_move(&domains, free)?];
        Some((name, node))
    }

    /// Moves the monitor on `node`, unless `crowded_monitor` no longer selects it.
    ///
    /// # Errors
    /// `Busy`: Ceph does not respond.
    pub(super) async fn move_monitor(
        &self,
        requests: &ApiRequests,
        lookup: &NodeLookup<'_>,
        node: &str,
    ) -> Result<(), ApiError> {
        let crowded = self.crowded_monitor(self.state_or_busy()?, lookup);
        if let Some((name, _)) = crowded.filter(|(_, host)| *host == node) {
            let ceph = CephCommand::new(requests, &self.rook)?;
            ceph.run(&["mon", "remove", name]).await?;
        }
        Ok(())
    }
}
