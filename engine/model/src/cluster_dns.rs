//! The placement of the pods of CoreDNS, which resolves names inside the cluster.
//!
//! This module does not know how those pods are deployed.

use quorate_manifest::manifest::{Kubernetes, Manifest};

/// The first minor release of Kubernetes in which a Service can prefer endpoints on the client's own node
/// (kubernetes/enhancements#3015). The feature is also enabled in 1.34, so an upgrade to 1.35 can use it before the
/// upgrade has finished.
const SAME_NODE_MINOR: u32 = 35;

/// Whether every node has a CoreDNS pod, which the node's other pods query first. In older releases, both CoreDNS pods
/// run on the first control plane node, where kubeadm starts them.
#[must_use]
pub fn is_on_each_node(manifest: &Manifest) -> bool {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor);
    minor.is_some_and(|minor| minor >= SAME_NODE_MINOR)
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
