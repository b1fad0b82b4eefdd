//! Names inside the cluster, which CoreDNS answers: where its pods are.
//!
//! Does not know how they get there.

use quorate_manifest::manifest::{Kubernetes, Manifest};

/// The minor release of Kubernetes since which nodes can prefer their own pod of a service
/// (kubernetes/enhancements#3015). 1.34 has it switched on, too, so an upgrade to 1.35 can use it
/// before its end.
const PREFERS_SAME_NODE: u32 = 35;

/// Whether every node has a pod of CoreDNS, which its other pods ask first. In older releases both
/// pods are on the first control plane, where kubeadm starts them.
#[must_use]
pub fn is_on_each_node(manifest: &Manifest) -> bool {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor);
    minor.is_some_and(|minor| minor >= PREFERS_SAME_NODE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fixtures::manifest;
    use std::sync::Arc;

    #[test]
    fn each_node_has_coredns_since_1_35() {
        let mut manifest = Arc::unwrap_or_clone(manifest(&[("cp", "a", 1, &["control-plane"])]));
        for (version, expected) in [("v1.34.9", false), ("1.35.0", true), ("1.36.3", true)] {
            let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
            kubernetes.version = version.to_owned();
            assert_eq!(is_on_each_node(&manifest), expected, "{version}");
        }
        manifest.spec.kubernetes = None;
        assert!(!is_on_each_node(&manifest));
    }
}
