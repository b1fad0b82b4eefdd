//! Random changes to clusters with data and random failures. The check must accept every plan, and no plan may delete
//! all replicas of a volume that it has not moved.

use super::data::{break_machine, lose};
use super::*;
use quorate_fixtures::with_data;
use quorate_model::call::{
    MachineState, MaintenanceReport, ReplicaState, VolumeReplicaState, VolumeReplicaView,
    VolumeSystem,
};
use quorate_model::random::{Seed, SeededRng};
use quorate_model::resource::ResourceId;
use serde_json::json;

fn pick<T: Copy>(rng: &mut SeededRng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}

fn cluster(rng: &mut SeededRng) -> Manifest {
    let engine = pick(rng, &[None, Some("longhorn"), Some("rook-ceph")]);
    let mut manifest = with_data(engine, &[("x", pick(rng, &[1, 2, 3])), ("y", 2)]);
    manifest.spec.workloads[0].replicas = pick(rng, &[1, 3]);
    if rng.below(2) == 0 {
        let replication = serde_json::from_value(json!({"lag": "0s", "failover": "30s"}));
        let data = manifest.spec.workloads[0].data.as_mut().unwrap();
        data.replication = replication.unwrap();
    }
    manifest.spec.repair.max_unhealthy = 5;
    let window = json!({"window": {"start": "02:00", "duration": "4h"}});
    manifest.spec.maintenance = serde_json::from_value(window).unwrap();
    if rng.below(3) == 0 {
        manifest.spec.node_pools[0].roles.push(Role::Worker);
    }
    manifest
}

fn change(manifest: &mut Manifest, rng: &mut SeededRng) {
    let (pool, name) = pick(rng, &[(1, "x/1"), (2, "y/2"), (2, "default/data-db-0")]);
    let spec = &mut manifest.spec;
    match rng.below(6) {
        0 => spec.node_pools[pool].machine_type = Some("cx53".to_owned()),
        1 => spec.node_pools[pool].count = Some(1),
        2 => spec.node_pools[pool].name.push('z'),
        3 => spec.kubernetes.as_mut().unwrap().version = "1.36.1".to_owned(),
        4 => spec.volumes.may_lose.push(name.to_owned()),
        _ => spec.volumes.may_interrupt.push(name.to_owned()),
    }
}

fn damage(observed: &mut Observation, rng: &mut SeededRng) {
    let name = pick(rng, &["x/1", "y/1", "y/2"]);
    let machine = ResourceId::new(format!("shop/{name}"));
    let states = [
        ReplicaState::CatchingUp,
        ReplicaState::Unknown,
        ReplicaState::Retiring,
    ];
    let databases = view(observed).data.databases.iter_mut();
    for replica in databases.flat_map(|it| &mut it.replicas) {
        if replica.machine == machine && rng.below(2) == 0 {
            replica.state = pick(rng, &states);
        }
    }
    match rng.below(8) {
        0 => lose(observed, name),
        1 => break_machine(observed, name, None),
        2 => break_machine(observed, name, Some(MachineState::Stopped)),
        3 => break_machine(observed, name, Some(MachineState::Running)),
        4 => {
            for node in &mut view(observed).nodes {
                node.drained |= node.machine == machine;
            }
        }
        5 => {
            let volumes = view(observed).data.volumes.iter_mut();
            let replicated = volumes.filter(|volume| volume.system != VolumeSystem::Local);
            for replica in replicated.flat_map(|volume| &mut volume.replicas) {
                if replica.machine == machine && replica.state == VolumeReplicaState::Good {
                    replica.state = VolumeReplicaState::Rebuilding;
                }
            }
        }
        6 => view(observed).data.unread = Some("no answer".to_owned()),
        _ => {
            if let Some(Ok(report)) = observed.machines.get_mut(&machine) {
                report.maintenance = Some(MaintenanceReport {
                    reboot: true,
                    ..MaintenanceReport::default()
                });
            }
        }
    }
}

/// Asserts that each volume that loses a replica keeps a healthy one, is moved, or is reported as lost. Returns whether
/// the plan deletes any replica.
fn assert_data_survive(plan: &Plan, observed: &Observation, seed: u64) -> bool {
    let has_step = |machine: &ResourceId, fits: &dyn Fn(&Step) -> bool| {
        let mut steps = plan.steps.iter();
        steps.any(|step| step.resource.machine() == *machine && fits(step))
    };
    let is_deleted = |machine| has_step(machine, &Step::removes_machine);
    let databases = observed.cluster().unwrap().data.databases.iter();
    let replicas: Vec<_> = databases.flat_map(|it| &it.replicas).collect();
    let effects = plan.steps.iter().filter_map(|step| step.data.as_ref());
    let lost: Vec<_> = effects.flat_map(|data| &data.lost).collect();
    let volumes = observed.cluster().unwrap().data.volumes.iter();
    let touched = volumes.filter(|volume| volume.replicas.iter().any(|it| is_deleted(&it.machine)));
    let checked = touched.inspect(|volume| {
        let is_good = |replica: &&VolumeReplicaView| replica.state == VolumeReplicaState::Good;
        let good = || volume.replicas.iter().filter(is_good);
        let stays = good().any(|replica| !is_deleted(&replica.machine));
        let is_replica = replicas.iter().any(|it| it.volumes.contains(&volume.name));
        let until = match volume.system {
            VolumeSystem::Local => is_replica.then_some(WaitCondition::Replicated),
            _ => Some(WaitCondition::Evacuated),
        };
        let waits = |step: &Step| match until {
            Some(_) => step.until == until,
            None => step.moves_volumes() && step.resource.moved_volume() == Some(&volume.name),
        };
        let moves = good().any(|replica| has_step(&replica.machine, &waits));
        let is_reported = crate::data_guard::describe_volume(volume)
            .iter()
            .all(|name| lost.contains(&name));
        assert!(
            stays || moves || is_reported,
            "seed {seed}: {volume:?} {:#?}",
            titles(plan)
        );
        assert!(
            !is_reported || !plan.permissions.may_lose.is_empty(),
            "seed {seed}"
        );
    });
    checked.count() > 0
}

#[test]
fn random_plans_pass_the_check_and_keep_the_data() {
    let mut deleting = 0;
    for seed in 0..1_500 {
        let rng = &mut Seed(seed).stream("plan", "data");
        let mut manifest = cluster(rng);
        let mut observed = built(&manifest);
        (0..rng.below(4)).for_each(|_| change(&mut manifest, rng));
        (0..rng.below(4)).for_each(|_| damage(&mut observed, rng));
        let preview = Preview::of(&Arc::new(manifest), &observed).unwrap();
        assert_eq!(
            preview.problems,
            [],
            "seed {seed}: {:#?}",
            titles(&preview.plan)
        );
        deleting += u32::from(assert_data_survive(&preview.plan, &observed, seed));
    }
    assert!(deleting > 200, "only {deleting} plans delete a copy");
}
