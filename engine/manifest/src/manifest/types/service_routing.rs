//! How a workload's Service chooses the pod for a connection.

use super::{Cluster, Kubernetes, LbRole, Workload};
use serde::{Deserialize, Serialize};

/// The first minor version of Kubernetes in which `trafficDistribution: PreferSameNode` is enabled by default.
pub const PREFER_SAME_NODE_MINOR: u32 = 34;

/// The ready endpoints among which kube-proxy chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ServiceRouting {
    /// All endpoints.
    #[default]
    AnyPod,
    /// The endpoints that the failover agents' topology hints assign to the node.
    PreferSameProvider,
    /// The endpoints with the node's zone label, or else all.
    PreferSameZone,
    /// The endpoints on the node, or else those with its zone label, or else all.
    PreferSameNode,
    /// Only the endpoints on the node, as with the traffic policy `Local`. Load balancers skip nodes that have none.
    Local,
}

impl Cluster {
    /// The routing of calls from other pods to a workload.
    #[must_use]
    pub fn internal_routing(&self, workload: &Workload) -> ServiceRouting {
        match &workload.object {
            Some(object) => object.internal_routing.unwrap_or(self.default_routing()),
            None => self.generated_routing(workload),
        }
    }

    /// The routing of requests from load balancers to a workload.
    #[must_use]
    pub fn external_routing(&self, workload: &Workload) -> ServiceRouting {
        let has_load_balancer_service =
            || !workload.is_database() && self.own_listener(workload).is_some_and(|it| it.service);
        match &workload.object {
            Some(object) => object.external_routing.unwrap_or(self.default_routing()),
            None if has_load_balancer_service() => ServiceRouting::Local,
            None => self.generated_routing(workload),
        }
    }

    /// The listener that a workload's clients use. Returns `None` if other workloads share the listener, because a
    /// gateway then owns its port.
    #[must_use]
    pub fn own_listener(&self, workload: &Workload) -> Option<&LbRole> {
        let through = &workload.traffic.as_ref()?.through;
        let traffic = self.workloads.iter().flat_map(|it| &it.traffic);
        let is_alone = traffic.filter(|it| it.through == *through).count() == 1;
        let (balancer, listener) = through.split_once('/').filter(|_| is_alone)?;
        let balancer = self.load_balancers.iter().find(|it| it.name == balancer)?;
        balancer.listeners.iter().find(|it| it.name == listener)
    }

    /// The routing of a Service that has no setting of its own.
    fn default_routing(&self) -> ServiceRouting {
        if self.prefers_same_provider() {
            ServiceRouting::PreferSameProvider
        } else {
            ServiceRouting::AnyPod
        }
    }

    /// The routing of the Service that `quorate objects` writes. That Service gets its own `trafficDistribution` only
    /// in clusters without `PreferSameProvider`, which it would override.
    fn generated_routing(&self, workload: &Workload) -> ServiceRouting {
        let minor = self.kubernetes.as_ref().and_then(Kubernetes::minor);
        let can_prefer_node = minor >= Some(PREFER_SAME_NODE_MINOR) && !workload.is_database();
        match self.default_routing() {
            ServiceRouting::AnyPod if can_prefer_node => ServiceRouting::PreferSameNode,
            routing => routing,
        }
    }
}
