//! The choice among nodes that fit.

use super::*;
use std::collections::BTreeSet;

/// The nodes that at least one seed chooses for a pod.
fn chosen(cluster: &mut Cluster, template: PodTemplate) -> Vec<usize> {
    let (template, id) = (cluster.add_template(template), 0);
    let nodes = (0..60).filter_map(|seed| cluster.best_node(Pod { template, id }, seed));
    let nodes: BTreeSet<usize> = nodes.map(|node| node.0).collect();
    nodes.into_iter().collect()
}

#[test]
fn seed_chooses_among_the_emptiest_nodes() {
    let mut cluster = cluster(&["a1", "a2", "a3", "a4"]);
    put(&mut cluster, app("other", 2), &[1]);
    assert_eq!(chosen(&mut cluster, app("web", 1)), [0, 2, 3]);
}

#[test]
fn taint_outweighs_node_preference_which_outweighs_free_capacity() {
    let mut avoided = node("a2");
    let taint = Taint::new("spot", TaintEffect::PreferNoSchedule);
    avoided.taints.push(taint);
    let mut cluster = cluster_of([node("a1"), avoided, node("b1")]);
    let mut web = app("web", 1);
    let (weight, term) = (1, NodeSelectorTerm::label(label::ZONE, "a"));
    web.preferred_nodes.push(Weighted { weight, term });
    put(&mut cluster, app("other", 3), &[0]);
    assert_eq!(chosen(&mut cluster, web.clone()), [0]);
    put(&mut cluster, app("last", 1), &[0]);
    assert_eq!(chosen(&mut cluster, web), [2]);
}

#[test]
fn pods_of_one_owner_spread_over_zones_by_default() {
    let mut cluster = cluster(&["a1", "a2", "b1"]);
    let mut web = app("web", 0);
    web.owner_selector = of_app("web");
    put(&mut cluster, web.clone(), &[0]);
    assert_eq!(chosen(&mut cluster, web), [2]);
}

#[test]
fn preferences_of_bound_pods_count_too() {
    let mut cluster = cluster(&["a1", "a2", "b1"]);
    let term = in_zone_of("web");
    let mut db = app("db", 0);
    db.pod_anti_affinity.preferred = vec![Weighted { weight: 1, term }];
    put(&mut cluster, db, &[0]);
    put(&mut cluster, app("other", 2), &[2]);
    assert_eq!(chosen(&mut cluster, app("web", 1)), [2]);
}

#[test]
fn pod_could_be_wherever_its_own_rules_score_as_high() {
    let mut cluster = cluster(&["a1", "b1", "b2", "c1", "c2"]);
    let mut web = app("web", 1);
    web.owner_selector = of_app("web");
    let pod = put(&mut cluster, web, &[0, 1])[0];
    put(&mut cluster, app("other", 3), &[3]);
    put(&mut cluster, app("full", 4), &[4]);
    let nodes = cluster.equally_good_nodes(pod, NodeId(0));
    assert_eq!(nodes, [NodeId(0), NodeId(3)]);
}
