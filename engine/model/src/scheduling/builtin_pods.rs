//! The resources that the pods of built-in add-ons use on a node.

use quorate_manifest::manifest::{Builtin, Manifest, NodePool, Role};
use quorate_placement::ResourceList;

/// Subtracts the requests of built-in add-ons from the allocatable resources of a node in this pool.
pub(super) fn reserve(manifest: &Manifest, pool: &NodePool, allocatable: &mut ResourceList) {
    let is_control_plane = pool.roles.contains(&Role::ControlPlane);
    for builtin in manifest.spec.builtins() {
        let requests = match builtin {
            Builtin::NetworkPolicy => ResourceList::default(),
            _ if !is_control_plane => continue,
            // The provisioner's single pod prefers control plane nodes, and may be on any of them.
            Builtin::LocalStorage => ResourceList::default(),
            Builtin::MetricsServer => ResourceList::new(100, 200 << 20),
        };
        let requests = requests.with(ResourceList::PODS, 1);
        for (resource, amount) in &mut allocatable.0 {
            *amount = amount.saturating_sub(requests.get(resource));
        }
    }
}
