//! Pods that are cut off: a machine's network plugin (CNI) no longer routes packets to its pods, or from them to other
//! machines. The machine's own network works, so its node stays Ready.
//!
//! kube-proxy therefore still routes new node port connections to all ready pods, including those that do not respond.
//! Reddit's outage of 2023-03-14 is an example.

use super::MachineFault;
use crate::ids::EndpointId;
use crate::world::shared::SharedState;

impl SharedState {
    /// Whether a node forwards the packets that arrive at its node ports.
    #[inline(always)]
    pub(crate) fn forwards_packets(&self, node: EndpointId) -> bool {
        self.machine_faults.is_empty() || !self.machine_faults.has(node, MachineFault::NoForwarding)
    }

    /// Whether packets from `node` reach the pods on `pod_node`, which may be the same node.
    #[inline(always)]
    pub(crate) fn reaches_pod(&self, node: EndpointId, pod_node: EndpointId) -> bool {
        let cut = |at| {
            self.machine_faults.has(at, MachineFault::PodsCutOff) || !self.forwards_packets(at)
        };
        self.machine_faults.is_empty() || node == pod_node || !(cut(node) || cut(pod_node))
    }

    /// Like `reaches_pod`, but the underlying network must also carry packets in both directions.
    #[inline(always)]
    pub(crate) fn is_open_for_pods(&self, from: EndpointId, to: EndpointId) -> bool {
        from == to
            || (self.net.is_open_both_ways(self.now(), from, to) && self.reaches_pod(from, to))
    }
}
