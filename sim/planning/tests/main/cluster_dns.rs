//! Cluster DNS responds after the loss of any provider.

use crate::common::table_of;
use crate::small_cluster::small_cluster;
use quorate_model::domains::DomainKind;
use quorate_planning::failures::impact::ImpactLevel;
use serde_json::json;

#[test]
fn cluster_dns_responds_at_once_if_each_node_has_coredns() {
    for (version, on_each_node) in [("1.35.2", true), ("1.34.9", false)] {
        let design = small_cluster(&json!({"kubernetes": {"version": version}}));
        let table = table_of(&design);
        // kubeadm starts CoreDNS on the first control plane, which is the first by name: `cp-a`.
        for (provider, is_first) in [("htz", false), ("aws", true), ("gcp", false)] {
            let at = design.domain(DomainKind::Provider, provider).unwrap();
            let row = table.row_of(&design.domains[at]).unwrap();
            assert_eq!(row.impact.cluster_dns, Some(ImpactLevel::Unaffected));
            let until = row.recovery.cluster_dns.unwrap().p50;
            if is_first && !on_each_node {
                // Its pods tolerate a lost node for 300 s.
                assert!(until > 300.0, "{until} s")
            } else {
                assert_eq!(until, 0.0, "{version} without {provider}")
            }
        }
    }
}
