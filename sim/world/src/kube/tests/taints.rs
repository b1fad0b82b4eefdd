//! Tests of NoExecute taints that a manifest adds to nodes with pods.

use super::*;
use quorate_placement::Toleration;

const WORKER: EndpointId = EndpointId(3);

fn batch() -> Taint {
    Taint::new("batch", TaintEffect::NoExecute)
}

/// One worker with three workloads, which tolerate the taint not at all, for a minute, and forever.
fn three_workloads() -> (KubeFixture, [WorkloadId; 3]) {
    let mut fixture = fixture(1, &[("a", 1)]);
    let for_ever = Toleration::exists("batch", TaintEffect::NoExecute);
    let minute = Toleration {
        seconds: Some(60),
        ..for_ever.clone()
    };
    let workloads = [
        ("none", None),
        ("minute", Some(minute)),
        ("ever", Some(for_ever)),
    ];
    let ids = workloads.map(|(name, toleration)| {
        let mut spec = spec(name, 1);
        spec.template.tolerations.extend(toleration);
        spec.min_available = Some(u32::from(name == "ever"));
        fixture.deploy(spec)
    });
    (fixture, ids)
}

fn set_taints(fixture: &mut KubeFixture, taints: Vec<Taint>) {
    let mut spec = node_spec(WORKER, "a", false);
    spec.node.taints = taints;
    fixture.kube.add_node(&mut fixture.env, WORKER, &spec);
}

fn evicted(fixture: &KubeFixture, id: WorkloadId) -> Vec<Time> {
    fixture.times(|note| matches!(note, KubeNote::Evicted { workload, .. } if *workload == id))
}

#[test]
fn taint_evicts_pods_at_once_or_after_their_seconds() {
    let (mut fixture, [none, minute, ever]) = three_workloads();
    let started = fixture.env.now();
    set_taints(&mut fixture, vec![batch()]);
    fixture.run(secs(30));
    set_taints(&mut fixture, vec![batch()]);
    fixture.run(secs(170));
    assert_eq!(evicted(&fixture, none), [started]);
    assert_eq!(evicted(&fixture, minute)[0], started + secs(60));
    assert_eq!(
        evicted(&fixture, minute).len(),
        3,
        "its successors come to the same node"
    );
    assert_eq!(evicted(&fixture, ever), []);
}

#[test]
fn removed_taint_evicts_no_more() {
    let (mut fixture, [_, minute, _]) = three_workloads();
    set_taints(&mut fixture, vec![batch()]);
    fixture.run(secs(30));
    set_taints(&mut fixture, Vec::new());
    fixture.run(secs(300));
    assert_eq!(evicted(&fixture, minute), []);
}

#[test]
fn drain_for_a_taint_leaves_the_pods_that_tolerate_it_for_ever() {
    let (mut fixture, workloads) = three_workloads();
    fixture
        .kube
        .drain_for(&mut fixture.env, WORKER, Some(vec![batch()]));
    fixture.until(|it| !it.env.drained.is_empty());
    assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
    assert_eq!(workloads.map(|it| evicted(&fixture, it).len()), [1, 1, 0]);
}
