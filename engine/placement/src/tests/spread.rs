//! Topology spread constraints.

use super::*;

fn web(change: impl FnOnce(&mut SpreadConstraint)) -> PodTemplate {
    let mut constraint = SpreadConstraint {
        topology_key: label::ZONE.to_owned(),
        selector: of_app("web"),
        ..SpreadConstraint::default()
    };
    change(&mut constraint);
    PodTemplate {
        spread: vec![constraint],
        ..app("web", 1)
    }
}

#[test]
fn the_full_domain_limits_the_others() {
    let mut cluster = cluster(&["a1", "b1", "b2"]);
    let scheduled = deploy(&mut cluster, web(|it| it.max_skew = 2), 12);
    assert_eq!(scheduled.pending.len(), 2);
    assert_eq!(loads(&cluster)[0], 4);
}

#[test]
fn lost_zone_blocks_unless_taints_are_honored_or_its_nodes_are_deleted() {
    for (policy, state, nodes) in [
        (InclusionPolicy::Ignore, NodeState::Unreachable, ""),
        (InclusionPolicy::Honor, NodeState::Unreachable, "a1 b1"),
        (InclusionPolicy::Ignore, NodeState::Deleted, "a1 b1"),
    ] {
        let mut cluster = cluster(&["a1", "b1", "c1"]);
        let web = web(|it| it.node_taints_policy = policy);
        let lost = put(&mut cluster, web.clone(), &[0, 1, 2])[2];
        cluster.set_state(NodeId(2), state);
        cluster.terminate(lost, NodeId(2));
        assert_eq!(fitting(&mut cluster, web), nodes, "{policy:?} {state:?}");
    }
}

#[test]
fn node_affinity_limits_the_domains_unless_it_is_ignored() {
    for (policy, pending) in [(InclusionPolicy::Honor, 0), (InclusionPolicy::Ignore, 2)] {
        let mut web = web(|it| it.node_affinity_policy = policy);
        web.node_selector = labels(&[(label::ZONE, "a")]);
        let scheduled = deploy(&mut cluster(&["a1", "b1"]), web, 3);
        assert_eq!(scheduled.pending.len(), pending);
    }
}

#[test]
fn too_few_domains_count_as_an_empty_one() {
    for (min_domains, pending) in [(2, 0), (3, 2)] {
        let web = web(|it| it.min_domains = min_domains);
        let scheduled = deploy(&mut cluster(&["a1", "b1"]), web, 4);
        assert_eq!(scheduled.pending.len(), pending);
    }
}

#[test]
fn only_pods_of_the_namespace_and_the_revision_count() {
    let mut cluster = cluster(&["a1", "b1"]);
    let revision = |hash: &str, keys: &[&str]| {
        let mut pod =
            web(|it| it.match_label_keys = keys.iter().map(|k| (*k).to_owned()).collect());
        pod.labels.extend(labels(&[("hash", hash)]));
        pod
    };
    put(&mut cluster, revision("old", &[]), &[0]);
    assert_eq!(fitting(&mut cluster, revision("new", &[])), "b1");
    assert_eq!(fitting(&mut cluster, revision("new", &["hash"])), "a1 b1");
    let mut elsewhere = revision("old", &[]);
    elsewhere.namespace = "other".to_owned();
    assert_eq!(fitting(&mut cluster, elsewhere), "a1 b1");
}

#[test]
fn node_without_the_label_takes_no_pod() {
    let mut bare = node("b1");
    bare.labels.remove(label::ZONE);
    let mut cluster = cluster_of([node("a1"), bare]);
    assert_eq!(deploy(&mut cluster, web(|_| ()), 6).pending.len(), 2);
    assert_eq!(loads(&cluster), [4, 0]);
}
