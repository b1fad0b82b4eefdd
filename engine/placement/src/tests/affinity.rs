//! Pod affinity and anti-affinity.

use super::*;

fn with_affinity(name: &str, others: &[&str]) -> PodTemplate {
    let mut pod = app(name, 1);
    pod.pod_affinity.required = others.iter().map(|it| in_zone_of(it)).collect();
    pod
}

fn with_anti_affinity(name: &str, term: PodAffinityTerm) -> PodTemplate {
    let mut pod = app(name, 1);
    pod.pod_anti_affinity.required.push(term);
    pod
}

#[test]
fn anti_affinity_works_in_both_directions() {
    let mut cluster = cluster(&["a1", "a2", "b1", "c1"]);
    let db = with_anti_affinity("db", in_zone_of("batch"));
    put(&mut cluster, db, &[0]);
    put(&mut cluster, app("web", 1), &[2]);
    assert_eq!(fitting(&mut cluster, app("batch", 1)), "b1 c1");
    let batch = with_anti_affinity("batch", in_zone_of("web"));
    assert_eq!(fitting(&mut cluster, batch), "c1");
}

#[test]
fn terminating_pod_on_a_lost_node_keeps_its_successor_out_of_the_zone() {
    let mut cluster = cluster(&["a1", "a2", "b1"]);
    let db = with_anti_affinity("db", in_zone_of("db"));
    let lost = put(&mut cluster, db.clone(), &[0, 2])[0];
    cluster.set_state(NodeId(0), NodeState::Unreachable);
    cluster.terminate(lost, NodeId(0));
    assert_eq!(fitting(&mut cluster, db.clone()), "");
    cluster.set_state(NodeId(0), NodeState::Deleted);
    assert_eq!(fitting(&mut cluster, db), "a2");
}

#[test]
fn terms_see_their_own_namespace_unless_they_name_others() {
    let mut cluster = cluster(&["a1", "b1"]);
    let mut db = app("db", 1);
    db.namespace = "data".to_owned();
    put(&mut cluster, db, &[0]);
    for (namespaces, nodes) in [
        (Namespaces::Own, "a1 b1"),
        (Namespaces::Named(["data".to_owned()].into()), "b1"),
        (Namespaces::All, "b1"),
    ] {
        let term = PodAffinityTerm {
            namespaces,
            ..in_zone_of("db")
        };
        let web = with_anti_affinity("web", term);
        assert_eq!(fitting(&mut cluster, web), nodes);
    }
}

#[test]
fn first_pod_of_a_group_goes_anywhere_and_the_others_follow() {
    let mut cluster = cluster(&["a1", "b1"]);
    let scheduled = deploy(&mut cluster, with_affinity("job", &["job"]), 5);
    assert_eq!(scheduled.pending.len(), 1);
    assert!(loads(&cluster).contains(&0));
}

#[test]
fn one_pod_has_to_match_all_required_terms() {
    let mut cluster = cluster(&["a1", "b1"]);
    put(&mut cluster, app("db", 1), &[0]);
    put(&mut cluster, app("cache", 1), &[0]);
    assert_eq!(fitting(&mut cluster, with_affinity("web", &["db"])), "a1");
    assert_eq!(
        fitting(&mut cluster, with_affinity("web", &["db", "cache"])),
        ""
    );
}

#[test]
fn pod_is_retried_when_its_affinity_target_is_bound() {
    let mut cluster = cluster(&["a1", "b1"]);
    let templates =
        [with_affinity("web", &["db"]), app("db", 1)].map(|it| cluster.add_template(it));
    let scheduled = cluster.schedule(templates.map(|template| Pod { template, id: 0 }), 1);
    assert_eq!(scheduled.pending, []);
    assert_eq!(scheduled.bound[0].1, scheduled.bound[1].1);
}
