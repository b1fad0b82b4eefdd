//! Priority and preemption.

use super::*;

fn ranked(name: &str, cores: u64, priority: i32) -> PodTemplate {
    PodTemplate {
        priority,
        ..app(name, cores)
    }
}

#[test]
fn higher_priority_is_scheduled_first() {
    let mut cluster = cluster(&["a1"]);
    let templates = [0, 9].map(|priority| cluster.add_template(ranked("any", 4, priority)));
    let [low, high] = templates.map(|template| Pod { template, id: 0 });
    let scheduled = cluster.schedule([low, high], 1);
    assert_eq!(
        (scheduled.pending, scheduled.preempted),
        (vec![low], vec![])
    );
}

#[test]
fn fewest_and_least_important_pods_are_preempted_and_rescheduled() {
    let mut cluster = cluster(&["a1", "a2", "a3"]);
    put(&mut cluster, ranked("middle", 3, 5), &[0]);
    let low = put(&mut cluster, ranked("low", 1, 1), &[1, 1, 1, 1]);
    put(&mut cluster, ranked("equal", 4, 9), &[2]);
    let scheduled = deploy(&mut cluster, ranked("high", 2, 9), 1);
    let victims = [(low[2], NodeId(1)), (low[3], NodeId(1))];
    assert_eq!(scheduled.preempted, victims);
    assert_eq!(scheduled.bound[1], (low[2], NodeId(0)));
    assert_eq!(scheduled.pending, [low[3]]);
}

#[test]
fn nothing_is_preempted_in_vain_or_against_the_policy() {
    let mut cluster = cluster(&["a1"]);
    put(&mut cluster, ranked("low", 4, 0), &[0]);
    let mut polite = ranked("polite", 1, 9);
    polite.never_preempts = true;
    for template in [polite, ranked("huge", 5, 9), ranked("equal", 1, 0)] {
        let scheduled = deploy(&mut cluster, template, 1);
        assert_eq!((scheduled.pending.len(), scheduled.preempted), (1, vec![]));
    }
}

#[test]
fn anti_affinity_preempts_a_pod_despite_free_capacity() {
    let mut cluster = cluster(&["a1"]);
    put(&mut cluster, app("other", 1), &[0]);
    let batch = put(&mut cluster, app("batch", 1), &[0]);
    let mut db = ranked("db", 1, 9);
    db.pod_anti_affinity.required.push(PodAffinityTerm {
        selector: of_app("batch"),
        topology_key: label::HOSTNAME.to_owned(),
        ..PodAffinityTerm::default()
    });
    assert_eq!(deploy(&mut cluster, db, 1).pending, batch);
}

#[test]
fn preempted_daemon_gets_no_other_node() {
    let mut cluster = cluster(&["a1", "a2"]);
    put(&mut cluster, app("agent", 1).of_daemon_set(), &[0]);
    put(&mut cluster, ranked("equal", 1, 9), &[1]);
    let scheduled = deploy(&mut cluster, ranked("high", 4, 9), 1);
    assert_eq!(scheduled.preempted.len(), 1);
    assert_eq!(loads(&cluster), [1, 1]);
}
