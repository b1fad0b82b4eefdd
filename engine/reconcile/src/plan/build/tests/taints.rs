//! A new NoExecute taint requires a drain, and is blocked while the evicted pods fit on no other node.

use super::*;
use crate::plan::PlanOverview;
use quorate_fixtures::with_data;
use quorate_model::call::{PodGroup, PodsView, Verb};
use quorate_placement::{PodTemplate, Toleration};
use serde_json::{Value, json};

const TAINT: &str = "dedicated=batch:NoExecute";

/// Three workers in pool `w`, each with a one-core pod, and `others` workers in `other`. Each node fits 3.6 cores.
fn cluster(others: u32) -> Manifest {
    let mut manifest = Manifest::clone(&small_manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("w", "a", 3, &["worker"]),
        ("other", "a", others, &["worker"]),
    ]));
    let web = json!([{"name": "web", "replicas": 3, "requests": {"cpu": 1, "memory": "1Gi"}}]);
    manifest.spec.workloads = serde_json::from_value(web).unwrap();
    manifest
}

fn with_taint(manifest: &Manifest, pool: usize, value: &str, effect: &str) -> Manifest {
    let mut new = manifest.clone();
    let taints = json!([{"key": "dedicated", "value": value, "effect": effect}]);
    new.spec.node_pools[pool].taints = serde_json::from_value(taints).unwrap();
    new
}

fn tainted(manifest: &Manifest) -> Manifest {
    with_taint(manifest, 1, "batch", "NoExecute")
}

fn tolerating(manifest: &Manifest, toleration: Value) -> Manifest {
    let mut new = manifest.clone();
    new.spec.workloads[0].tolerations = vec![serde_json::from_value(toleration).unwrap()];
    new
}

fn running(manifest: &Manifest) -> Observation {
    let mut observed = built(manifest);
    observed.assume_pods(&desired(manifest).topology);
    observed
}

fn pods(observed: &mut Observation) -> &mut PodsView {
    view(observed).pods.as_mut().unwrap()
}

/// Puts one more pod on the last node, `shop/w/3`.
fn add_pod(observed: &mut Observation, template: PodTemplate) -> &mut PodGroup {
    let view = pods(observed);
    view.templates.push(Arc::new(template));
    let on_node = &mut view.nodes.last_mut().unwrap().pods;
    on_node.push(PodGroup {
        workload: "ops/extra".to_owned(),
        template: view.templates.len() - 1,
        count: 1,
        ..PodGroup::default()
    });
    on_node.last_mut().unwrap()
}

fn drained(plan: &Plan) -> Vec<String> {
    let drains = plan.steps.iter().filter(|step| step.verb == Verb::Drain);
    drains.map(|step| step.resource.to_string()).collect()
}

/// Asserts that no existing node is drained or tainted, and returns the reasons.
fn block_reasons(plan: &Plan) -> String {
    let is_node = |step: &&Step| matches!(step.kind, Kind::Worker | Kind::ControlPlane);
    let mut changes = plan.steps.iter().filter(is_node);
    assert!(
        changes.all(|it| it.verb == Verb::Create),
        "{:#?}",
        titles(plan)
    );
    let blocked = plan
        .blocked
        .iter()
        .map(|it| format!("{}: {}\n", it.resource, it.reason));
    blocked.collect()
}

const WORKERS: [&str; 3] = ["shop/w/1/worker", "shop/w/2/worker", "shop/w/3/worker"];

#[test]
fn nodes_are_drained_and_tainted_one_by_one_after_new_workers_have_joined() {
    let observed = running(&cluster(0));
    let plan = planned(&tainted(&cluster(2)), &observed);
    assert_eq!(drained(&plan), WORKERS);
    for (number, worker) in WORKERS.iter().enumerate() {
        let drain = format!("drain {worker}");
        assert_requires(&plan, &format!("update {worker}"), &drain);
        assert_requires(&plan, &drain, "create shop/other/1/worker");
        assert_requires(&plan, &drain, "create shop/other/2/worker");
        for earlier in &WORKERS[..number] {
            assert_requires(&plan, &drain, &format!("update {earlier}"));
        }
        let step = find_step(&plan, &drain);
        assert_eq!(
            step.reason,
            format!("pods that do not tolerate {TAINT} are evicted")
        );
        assert!(step.desired.is_some() && step.data.is_some(), "{step:?}");
    }
    let overview = PlanOverview::of(&plan, &[], &observed)
        .sentences()
        .join(" ");
    assert_contains(&overview, "Drains shop/w/1, shop/w/2 and shop/w/3 of");
}

#[test]
fn another_value_or_effect_is_a_new_taint_and_other_changes_are_not() {
    let toleration = json!({"key": "dedicated", "operator": "Exists"});
    let open = tolerating(&cluster(1), toleration);
    let with = |(value, effect)| with_taint(&open, 1, value, effect);
    let batch = ("batch", "NoExecute");
    for (old, new, is_drained) in [
        (("web", "NoExecute"), batch, true),
        (("batch", "NoSchedule"), batch, true),
        (batch, ("batch", "NoSchedule"), false),
        (("web", "NoSchedule"), ("batch", "NoSchedule"), false),
        (batch, batch, false),
    ] {
        let mut manifest = with(new);
        manifest.spec.node_pools[1]
            .labels
            .insert("tier".into(), "gold".into());
        let plan = planned(&manifest, &running(&with(old)));
        at(&plan, "update shop/w/1/worker");
        let expected = if is_drained { 3 } else { 0 };
        assert_eq!(drained(&plan).len(), expected, "{old:?} {new:?}");
    }
}

#[test]
fn no_node_gets_the_taint_while_one_pod_fits_nowhere() {
    let why = block_reasons(&planned(&tainted(&cluster(0)), &running(&cluster(0))));
    let cause = format!(
        "shop/w/1/worker: the taint {TAINT} is blocked: it would evict a pod of web, which fits on no"
    );
    assert!(why.contains(&cause), "{why}");
    assert!(why.contains("add a toleration to the pod, or nodes that can take it"));
    let open = tolerating(&cluster(0), json!({"key": "dedicated", "value": "batch"}));
    assert_eq!(drained(&planned(&tainted(&open), &running(&open))), WORKERS);

    // The new worker has capacity for three cores, but not for four.
    let plan = planned(&tainted(&cluster(1)), &running(&cluster(0)));
    assert_eq!(drained(&plan), WORKERS);
    let mut crowded = cluster(0);
    crowded.spec.workloads[0].replicas = 4;
    let plan = planned(&tainted(&cluster(1)), &running(&crowded));
    at(&plan, "create shop/other/1/worker");
    let why = block_reasons(&plan);
    assert!(
        why.contains("lacks CPU") && why.contains("is blocked until shop/w/3"),
        "{why}"
    );
}

#[test]
fn autoscaled_pool_grows_for_the_pods_that_a_taint_evicts() {
    let mut new = tainted(&cluster(0));
    let pool = &mut new.spec.node_pools[2];
    pool.autoscale = serde_json::from_value(json!({"min": 0, "max": 5})).unwrap();
    let plan = planned(&new, &running(&cluster(0)));
    assert_requires(&plan, "drain shop/w/1/worker", "create shop/other/1/worker");
    assert!(!titles(&plan).contains(&"create shop/other/2".to_owned()));
}

#[test]
fn pod_on_a_local_volume_blocks_the_taint_unless_it_tolerates_it_for_ever() {
    let old = with_data(None, &[("w", 3), ("other", 0)]);
    let new = tainted(&with_data(None, &[("w", 3), ("other", 3)]));
    let why = block_reasons(&planned(&new, &running(&old)));
    assert_contains(&why, "it would evict a pod of db");

    let toleration = json!({"key": "dedicated", "value": "batch"});
    let mut observed = running(&tolerating(&old, toleration));
    assert_eq!(drained(&planned(&new, &observed)), WORKERS);
    for template in &mut pods(&mut observed).templates {
        Arc::make_mut(template).tolerations[0].seconds = Some(600);
    }
    assert!(block_reasons(&planned(&new, &observed)).contains("a pod of db"));
}

#[test]
fn node_that_was_left_drained_gets_its_taint_although_the_others_wait_for_it() {
    let toleration = json!({"key": "dedicated", "operator": "Exists"});
    let old = tolerating(&super::databases::with_database(), toleration);
    let mut observed = running(&old);
    let node = &mut view(&mut observed).nodes[2];
    (node.drained, node.schedulable) = (true, false);
    let plan = planned(&tainted(&old), &observed);
    assert_requires(&plan, "update shop/w/2/worker", "drain shop/w/2/worker");
}

#[test]
fn volume_replicas_block_a_taint_that_the_storage_does_not_tolerate() {
    for engine in ["longhorn", "rook-ceph"] {
        let old = with_data(Some(engine), &[("w", 3), ("other", 0)]);
        let new = tainted(&with_data(Some(engine), &[("w", 3), ("other", 3)]));
        let mut observed = running(&old);
        let why = block_reasons(&planned(&new, &observed));
        assert!(
            why.contains("the node has replicas of") && why.contains("default/data-db-0"),
            "{why}"
        );
        assert!(why.contains("add a new pool with the taint and remove this one"));
        let replaced = tainted(&with_data(Some(engine), &[("new", 3), ("other", 3)]));
        let plan = planned(&replaced, &observed);
        assert_eq!(plan.blocked, []);
        assert_requires(&plan, "delete shop/w/3", "evacuate shop/w/3/storage");

        let manager = PodTemplate {
            labels: [("longhorn.io/component".into(), "instance-manager".into())].into(),
            tolerations: vec![Toleration::default()],
            ..PodTemplate::default()
        };
        let group = add_pod(&mut observed, manager).clone();
        for node in &mut pods(&mut observed).nodes {
            node.pods.push(group.clone());
        }
        assert_eq!(drained(&planned(&new, &observed)), WORKERS);
    }
}

#[test]
fn unknown_pods_and_critical_daemons_block_the_taint() {
    let new = tainted(&cluster(2));
    assert!(block_reasons(&planned(&new, &built(&cluster(0)))).contains("its pods are unknown"));

    let mut observed = running(&cluster(0));
    add_pod(&mut observed, PodTemplate::default()).unknown_rule =
        Some("it has resource claims".into());
    assert!(block_reasons(&planned(&new, &observed)).contains("because it has resource claims"));

    let mut observed = running(&cluster(0));
    let mut daemon = PodTemplate::default().of_daemon_set();
    add_pod(&mut observed, daemon.clone());
    assert_eq!(drained(&planned(&new, &observed)), WORKERS);
    daemon.priority = 2_000_001_000;
    add_pod(&mut observed, daemon);
    let why = block_reasons(&planned(&new, &observed));
    assert!(why.contains("ops/extra, which is critical for the node; add a toleration"));
    let critical = pods(&mut observed).templates.last_mut().unwrap();
    Arc::make_mut(critical)
        .tolerations
        .push(Toleration::default());
    assert_eq!(drained(&planned(&new, &observed)), WORKERS);
}

#[test]
fn control_plane_node_with_workloads_is_drained_once() {
    let mut old = cluster(1);
    old.spec.node_pools[0].roles.push(Role::Worker);
    let plan = planned(&with_taint(&old, 0, "batch", "NoExecute"), &running(&old));
    let nodes = [1, 2, 3].map(|number| format!("shop/cp/{number}/control-plane"));
    assert_eq!(drained(&plan), nodes);
    assert_requires(
        &plan,
        "update shop/cp/3/worker",
        "drain shop/cp/3/control-plane",
    );
}

#[test]
fn upgrade_with_a_new_taint_drains_all_pods_once() {
    let mut new = tainted(&cluster(1));
    kubernetes(&mut new).version = "1.35.3".to_owned();
    let plan = planned(&new, &running(&cluster(0)));
    assert_eq!(drained(&plan), WORKERS);
    assert_eq!(plan.steps[at(&plan, "drain shop/w/1/worker")].desired, None);
    assert_requires(&plan, "drain shop/w/1/worker", "create shop/other/1/worker");
}

#[test]
fn check_reports_a_new_taint_without_a_drain() {
    let (new, observed) = (tainted(&cluster(2)), running(&cluster(0)));
    let mut plan = planned(&new, &observed);
    let drain = at(&plan, "drain shop/w/2/worker");
    plan.steps[drain].verb = Verb::Read;
    let expected = format!("update shop/w/2/worker sets the taint {TAINT} without a drain");
    assert_eq!(problems(&plan, &observed, &new, 3), [expected]);
}
