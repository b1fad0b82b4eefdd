//! Random faults and operations: all counts stay consistent, and the cluster recovers.

use super::pod::PodPhase;
use super::*;
use quorate_model::random::SeededRng;

/// Checks all incremental counts against a scan of all pods.
fn audit(fixture: &KubeFixture) {
    let kube = &fixture.kube;
    for (at, state) in kube.workloads.iter().enumerate() {
        let pods = || state.pods.iter().map(|id| &kube.pods[id]);
        let live = || pods().filter(|pod| !pod.terminating);
        let ready = live().filter(|pod| pod.ready).count() as u32;
        let pending = live().filter(|pod| pod.node.is_none()).count() as u32;
        let unready = live().count() as u32 - ready - pending;
        let counts = WorkloadCounts {
            desired: state.spec.replicas,
            ready,
            pending,
            unready,
        };
        assert_eq!(state.counts, counts);
        for (machine, node) in kube.nodes.iter().enumerate() {
            let Some(node) = node else { continue };
            let here = || pods().filter(|pod| pod.node == Some(EndpointId::at(machine)));
            let placed = here().filter(|pod| !pod.terminating).count();
            let running = here().filter(|pod| pod.phase == PodPhase::Running).count();
            let known = kube.scheduler.pods_on(node.id).iter();
            let known = known.filter(|it| !it.terminating && it.pod.template == state.template);
            assert_eq!(known.count(), placed);
            assert_eq!(node.running[at] as usize, running);
        }
    }
    for node in kube.nodes.iter().flatten() {
        let of = |id: &PodId| &kube.scheduler.template(kube.pods[id].template).requests;
        let cpu: u64 = node
            .pods
            .iter()
            .map(|id| of(id).get(ResourceList::CPU))
            .sum();
        assert_eq!(kube.scheduler.free(node.id, ResourceList::CPU) + cpu, 4_000);
    }
}

/// Checks that running containers of two nodes never use one volume, unless it was detached by
/// force.
fn assert_no_shared_volume(fixture: &KubeFixture) {
    let mut users: BTreeMap<(WorkloadId, u32), EndpointId> = BTreeMap::new();
    for pod in fixture.kube.pods.values() {
        let alive = pod
            .node
            .filter(|machine| fixture.env.machine_runs(*machine));
        if let (PodPhase::Running, Some(machine), Some(volume)) = (pod.phase, alive, pod.volume()) {
            let other = users.insert(volume, machine);
            assert!(other.is_none_or(|other| other == machine), "{volume:?}");
        }
    }
}

/// Registers a node with the role and the zone that it had at the start.
fn register(fixture: &mut KubeFixture, machine: EndpointId) {
    match machine.0 {
        0..3 => fixture.add(machine, &format!("cp{}", machine.0), true),
        3..6 => fixture.add(machine, "a", false),
        _ => fixture.add(machine, "b", false),
    }
}

/// Makes a random change. Returns whether it may detach a volume from a running container.
fn disturb(fixture: &mut KubeFixture, draw: &mut SeededRng) -> bool {
    let machine = EndpointId(draw.below(9) as u16);
    let workload = WorkloadId(draw.below(2) as u16);
    match draw.below(13) {
        0 | 1 => fixture.kill(machine),
        2 | 3 if fixture.env.dead.contains(&machine) => fixture.boot(machine),
        2 | 3 => {}
        4 => drop(fixture.env.cut.insert(machine)),
        5 => drop(fixture.env.cut.remove(&machine)),
        6 => fixture.env.quorum = !fixture.env.quorum,
        7 => fixture
            .kube
            .scale(&mut fixture.env, workload, draw.below(9) as u32),
        8 => drop(fixture.kube.drain(&mut fixture.env, machine)),
        9 => fixture.kube.remove_node(&mut fixture.env, machine),
        10 => register(fixture, machine),
        11 => {
            fixture.kube.set_out_of_service(&mut fixture.env, machine);
            return true;
        }
        // The end of a pause: the machine runs again without booting.
        _ => drop(fixture.env.dead.remove(&machine)),
    }
    false
}

#[test]
fn random_faults_keep_counts_consistent_and_the_cluster_recovers() {
    for seed in 0..150 {
        let mut fixture = fixture(seed, &[("a", 3), ("b", 3)]);
        fixture.deploy(spec("web", 6));
        fixture.deploy(WorkloadSpec {
            has_volume: true,
            ..spec("db", 3)
        });
        let mut draw = Seed(seed).stream("chaos", "test");
        let mut forced = false;
        for _ in 0..60 {
            forced |= disturb(&mut fixture, &mut draw);
            fixture.run(draw.exponential(secs(40)));
            audit(&fixture);
            let force = |note: &KubeNote| matches!(note, KubeNote::ForceDetached { .. });
            forced |= !fixture.times(force).is_empty();
            if !forced {
                assert_no_shared_volume(&fixture);
            }
        }
        heal(&mut fixture);
        fixture.run(secs(1_500));
        audit(&fixture);
        assert_no_shared_volume(&fixture);
        for workload in [WorkloadId(0), WorkloadId(1)] {
            let counts = fixture.kube.counts(workload);
            assert_eq!(counts.ready, counts.desired, "seed {seed} {counts:?}");
            assert_eq!(fixture.serving(workload), counts.desired, "seed {seed}");
            let machines = fixture.kube.ready_nodes(workload);
            for via in (0..9).map(EndpointId) {
                assert_eq!(fixture.kube.endpoints(via, workload), machines);
            }
        }
    }
}

fn heal(fixture: &mut KubeFixture) {
    fixture.env.quorum = true;
    fixture.env.cut.clear();
    for machine in (0..9).map(EndpointId) {
        if fixture.env.dead.contains(&machine) {
            fixture.boot(machine);
        }
        register(fixture, machine);
    }
}
