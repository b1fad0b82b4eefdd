//! Tests of StatefulSet pods, for each class and state of their volumes.

use super::*;

/// Deploys one pod with a volume. Returns the fixture, the workload and the pod's machine.
fn stateful(volumes: VolumeClass) -> (KubeFixture, WorkloadId, EndpointId) {
    let mut fixture = fixture(5, &[("a", 3)]);
    let (db, machine) = fixture.deploy_stateful(WorkloadSpec {
        volumes,
        ..spec("db", 1)
    });
    (fixture, db, machine)
}

#[test]
fn pod_leaves_a_lost_node_as_the_class_of_its_volume_allows() {
    for (class, by_itself, without_the_node) in [
        (VolumeClass::Released, 1, 1),
        (VolumeClass::Held, 0, 1),
        (VolumeClass::Local, 0, 0),
    ] {
        let (mut fixture, db, machine) = stateful(class);
        fixture.kill(machine);
        fixture.run(secs(3_600));
        assert_eq!(fixture.serving(db), by_itself, "{class:?}");
        fixture.kube.remove_node(&mut fixture.env, machine);
        fixture.run(secs(480));
        assert_eq!(fixture.serving(db), without_the_node, "{class:?}");
    }
}

#[test]
fn pod_with_a_local_volume_waits_for_its_drained_node() {
    let (mut fixture, db, machine) = stateful(VolumeClass::Local);
    fixture.kube.drain(&mut fixture.env, machine);
    fixture.run(secs(600));
    assert_eq!(fixture.kube.counts(db).pending, 1);
    fixture.kube.uncordon(&mut fixture.env, machine);
    fixture.run(secs(60));
    assert_eq!(fixture.kube.ready_nodes(db), [machine]);
}

#[test]
fn pod_runs_only_while_its_volume_is_writable() {
    let (mut fixture, db, machine) = stateful(VolumeClass::Held);
    fixture.kube.set_writable(&mut fixture.env, db, 0, false);
    fixture.run(secs(600));
    assert_eq!((fixture.serving(db), fixture.kube.counts(db).ready), (0, 0));
    fixture.kube.set_writable(&mut fixture.env, db, 0, true);
    fixture.run(secs(30));
    assert_eq!(fixture.kube.ready_nodes(db), [machine]);
}
