//! Trials, and the autoscaler's queries.

use super::*;

#[test]
fn trial_rolls_everything_back() {
    let mut cluster = cluster(&["a1", "b1"]);
    let mut web = app("web", 2);
    web.owner_selector = of_app("web");
    let web = put(&mut cluster, web, &[0, 0, 1]);
    let before = format!("{cluster:?}");
    let pending = cluster.trial(|cluster| {
        cluster.set_state(NodeId(0), NodeState::Unreachable);
        cluster.terminate(web[0], NodeId(0));
        cluster.trial(|inner| inner.unbind(web[2], NodeId(1)));
        cluster.unbind(web[1], NodeId(0));
        let cordoned = Node {
            unschedulable: true,
            ..node("a1")
        };
        cluster.update_node(NodeId(0), cordoned);
        cluster.schedule(web[..2].to_vec(), 1).pending.len()
    });
    assert_eq!(pending, 1);
    assert_eq!(format!("{cluster:?}"), before);
}

#[test]
fn pods_move_away_only_if_all_of_them_fit() {
    let mut cluster = cluster(&["a1", "a2", "a3"]);
    let web = put(&mut cluster, app("web", 2), &[0, 0, 1]);
    put(&mut cluster, app("other", 3), &[2]);
    let refused = cluster.move_pods_away(NodeId(0), &web[..2], 1);
    assert_eq!(refused.map_err(|(pod, _)| pod), Err(web[1]));
    assert_eq!(loads(&cluster), [2, 1, 1]);
    cluster.add_node(node("a4"));
    assert_eq!(cluster.move_pods_away(NodeId(0), &web[..2], 1), Ok(()));
    assert_eq!(loads(&cluster).iter().sum::<usize>(), 4);
    assert_eq!(cluster.state(NodeId(0)), NodeState::Deleted);
}

#[test]
fn sample_of_a_large_cluster_does_not_miss_the_only_node() {
    for size in [1, 2, 101, 360, 1_000] {
        let mut cluster = cluster_of((0..size).map(|at| node(&format!("a{at}"))));
        let scheduled = deploy(&mut cluster, app("whole", 4), size + 1);
        assert_eq!((scheduled.bound.len(), scheduled.pending.len()), (size, 1));
    }
}

/// Twelve nodes in three zones, and a template for each kind of rule that counts pods.
fn cluster_with_counting_rules() -> Cluster {
    let mut cluster =
        cluster_of((0..12).map(|at| node(&format!("{}{at}", ["a", "b", "c"][at % 3]))));
    let mut templates = ["default", "ignores", "honors", "apart"].map(|name| app(name, 1));
    templates[0].owner_selector = of_app("default");
    for (at, policy) in [(1, InclusionPolicy::Ignore), (2, InclusionPolicy::Honor)] {
        let selector = Some(LabelSelector::of(templates[at].labels.clone()));
        templates[at].priority = at as i32;
        templates[at].spread.push(SpreadConstraint {
            max_skew: 1,
            topology_key: label::ZONE.to_owned(),
            when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
            selector,
            node_taints_policy: policy,
            ..SpreadConstraint::default()
        });
    }
    templates[3].pod_anti_affinity.required = vec![in_zone_of("apart")];
    for template in templates {
        cluster.add_template(template);
    }
    cluster
}

#[test]
fn running_sums_change_no_decision() {
    let lose = |cluster: &mut Cluster, step: usize, state| {
        let mut lost = Vec::new();
        for node in (0..12).step_by(step).map(NodeId) {
            cluster.set_state(node, state);
            for bound in cluster.pods_on(node).to_vec() {
                cluster.terminate(bound.pod, node);
                lost.push(bound.pod);
            }
        }
        cluster.schedule(lost, 1)
    };
    let [recounted, cached] = [0, 4].map(|with_sums| {
        let mut cluster = cluster_with_counting_rules();
        (0..with_sums).for_each(|at| cluster.expect_many_pods(TemplateId(at)));
        let all = (0..4).flat_map(|at| pods(TemplateId(at), 12));
        let mut decisions = vec![cluster.schedule(all, 1)];
        for name in ["d1", "d2"] {
            for state in [NodeState::Unreachable, NodeState::Deleted] {
                decisions.extend((2..8).map(|step| cluster.trial(|it| lose(it, step, state))));
            }
            cluster.add_node(node(name));
        }
        decisions
    });
    assert!(recounted.iter().any(|it| !it.preempted.is_empty()));
    assert_eq!(recounted, cached);
}

#[test]
fn node_that_refuses_one_pod_stays_open_to_different_ones() {
    let mut cluster = cluster_with_counting_rules();
    cluster.set_state(NodeId(0), NodeState::Unreachable);
    let mut tied = app("tied", 1);
    tied.node_selector = labels(&[(label::ZONE, "b")]);
    let more = [tied, app("large", 3)].map(|it| cluster.add_template(it));
    let templates = [more[0], more[1], TemplateId(3), TemplateId(0)];
    let all: Vec<Pod> = (0..20)
        .flat_map(|id| templates.map(|template| Pod { template, id }))
        .collect();
    let together = cluster.trial(|it| it.schedule(all.clone(), 1));
    let singly = all.iter().flat_map(|pod| cluster.schedule([*pod], 1).bound);
    assert!(!together.pending.is_empty());
    assert_eq!(together.bound, singly.collect::<Vec<_>>());
}

#[test]
fn preemption_opens_a_full_node_for_the_next_pod() {
    let mut cluster = cluster(&["a1", "a2"]);
    put(&mut cluster, app("batch", 4), &[0, 1]);
    let mut web = app("web", 1);
    web.priority = 1;
    let scheduled = deploy(&mut cluster, web, 2);
    assert_eq!((scheduled.bound.len(), scheduled.preempted.len()), (2, 1));
}
