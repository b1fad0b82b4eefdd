//! The advice for a mesh whose address range is too small.

use super::{Cluster, CniName};
use ipnet::Ipv4Net;

/// With the `bridge` plugin, each mesh address has a pod network with this many host bits.
const POD_BITS: u8 = 8;

impl Cluster {
    /// Returns the advice for a mesh that has no address left.
    #[must_use]
    pub fn full_mesh_advice(&self) -> String {
        self.larger_mesh_advice(self.mesh.cidr.prefix_len().saturating_sub(1))
    }

    /// Returns the advice for a mesh that needs the shorter prefix length `prefix`. The `bridge` plugin numbers pod
    /// networks from the first address of the mesh, and an existing cluster cannot change its pod networks.
    #[must_use]
    pub fn larger_mesh_advice(&self, prefix: u8) -> String {
        let first_address = self.mesh.cidr.network();
        let larger_cidr = Ipv4Net::new_assert(first_address, prefix.min(32)).trunc();
        let advice = format!("set `spec.mesh.cidr` to `{larger_cidr}`");
        let kubernetes = self.kubernetes.as_ref();
        let Some(bridged) = kubernetes.filter(|it| it.cni.name == CniName::Bridge) else {
            return advice;
        };
        let pod_prefix = prefix.saturating_sub(POD_BITS);
        if bridged.pod_cidr.prefix_len() > pod_prefix {
            format!(
                "make the pools smaller, or for a new cluster {advice} and give `podCidr` a prefix of \
                 /{pod_prefix}; with the `bridge` plugin, a larger mesh needs a larger pod range, which \
                 an existing cluster cannot change"
            )
        } else if larger_cidr.network() == first_address {
            advice
        } else {
            format!(
                "make the pools smaller, or for a new cluster {advice}; with the `bridge` plugin, the \
                 mesh of an existing cluster must keep its first address"
            )
        }
    }
}
