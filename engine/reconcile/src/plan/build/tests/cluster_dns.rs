//! CoreDNS is restored on every node after something has changed its placement.

use super::*;

const UPDATE: &str = "update shop/cluster-dns";

/// A cluster in its desired state, except that somebody has restored kubeadm's default CoreDNS.
fn with_default_coredns(manifest: &Manifest) -> Observation {
    let mut observed = built(manifest);
    view(&mut observed).dns.as_mut().unwrap().on_each_node = false;
    observed
}

#[test]
fn coredns_gets_onto_each_node_again() {
    let manifest = small_cluster(3, 1);
    let plan = planned(&manifest, &with_default_coredns(&manifest));
    assert_eq!(titles(&plan), [UPDATE]);
    assert_eq!(plan.steps[0].kind, Kind::ClusterDns);
    assert_eq!(titles(&planned(&manifest, &built(&manifest))), [""; 0]);

    // A cluster without CoreDNS stays without it.
    let mut observed = with_default_coredns(&manifest);
    view(&mut observed).dns = None;
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
}

#[test]
fn coredns_is_left_to_changes_of_control_planes() {
    let manifest = small_cluster(3, 1);
    let observed = with_default_coredns(&manifest);
    for (version, changes) in [("1.36.3", true), ("1.38.0", false)] {
        let plan = planned(&with_version(&manifest, version), &observed);
        let titles = titles(&plan);
        assert!(!titles.contains(&UPDATE.to_owned()), "{titles:#?}");
        let update = "update shop/cp/1/control-plane".to_owned();
        assert_eq!(titles.contains(&update), changes, "{version}");
    }
}
