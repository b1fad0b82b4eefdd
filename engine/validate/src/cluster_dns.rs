//! Warns if cluster DNS depends on a single node.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Kubernetes;
use quorate_model::cluster_dns::is_on_each_node;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let kubernetes = view.spec.kubernetes.as_ref();
    if kubernetes.and_then(Kubernetes::minor).is_none() || is_on_each_node(view.manifest) {
        return;
    }
    let path = view.spec_path("kubernetes").field("version");
    let message = "cluster DNS depends on a single node";
    found.push(
        Finding::warning("cluster-dns-on-one-node", &path, message)
            .why(
                "kubeadm starts both CoreDNS pods on the first control plane node, and before \
                 Kubernetes 1.35 nodes cannot prefer a local pod; failover agents also need \
                 that pod to detect a node that stops forwarding",
            )
            .fix("use Kubernetes 1.35 or later"),
    );
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let path = "kubernetes/version";
        vec![
            case("cluster-dns-on-one-node", path, "1.34.9")
                .with("kubernetes-version-unsupported")
                .with_warning(),
        ]
    }

    #[test]
    fn cluster_dns_rule_reports_its_code() {
        assert_codes(cases());
    }
}
