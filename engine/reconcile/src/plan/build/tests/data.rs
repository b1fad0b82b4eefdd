//! Machines with volume replicas: how they are removed, upgraded and blocked.

use super::*;
use crate::plan::DataEffect;
use quorate_fixtures::with_data;
use quorate_model::call::{ClusterView, MachineState, VolumeReplicaState};
use quorate_model::observation::Revival;
use quorate_model::resource::ResourceId;

/// Makes a machine unreachable and its node not ready. Without a `state`, its provider does not list it.
pub(super) fn break_machine(observed: &mut Observation, name: &str, state: Option<MachineState>) {
    let machine = ResourceId::new(format!("shop/{name}"));
    let unreachable = retryable("no ssh");
    observed.machines.insert(machine.clone(), Err(unreachable));
    for list in observed.providers.values_mut().flatten() {
        list.retain(|listed| listed.id != machine || state.is_some());
        for listed in list.iter_mut().filter(|listed| listed.id == machine) {
            listed.state = state.unwrap();
        }
    }
    let view = view(observed);
    for node in &mut view.nodes {
        node.ready &= node.machine != machine;
    }
    let volumes = view.data.volumes.iter_mut();
    let replicas = volumes.flat_map(|volume| &mut volume.replicas);
    for replica in replicas.filter(|replica| replica.machine == machine) {
        replica.state = VolumeReplicaState::Unknown;
    }
}

/// Makes a machine lost: it runs, has been unreachable for the whole repair timeout, and a restart has not helped.
pub(super) fn lose(observed: &mut Observation, name: &str) {
    break_machine(observed, name, Some(MachineState::Running));
    let machine = ResourceId::new(format!("shop/{name}"));
    observed.history.lost.insert(machine.clone());
    observed.history.revivals.insert(machine, Revival::Failed);
}

/// The machines that a plan deletes or resets.
pub(super) fn removed(plan: &Plan) -> Vec<String> {
    let steps = plan.steps.iter().filter(|step| step.removes_machine());
    steps
        .map(|step| step.resource.machine().to_string())
        .collect()
}

/// What the step with this title does to data.
fn data_effect<'a>(plan: &'a Plan, title: &str) -> &'a DataEffect {
    find_step(plan, title).data.as_ref().unwrap()
}

pub(super) fn upgraded(manifest: &Manifest) -> Manifest {
    let mut new = manifest.clone();
    let kubernetes = new.spec.kubernetes.as_mut().unwrap();
    (kubernetes.version, kubernetes.upgrade.max_surge) = ("1.36.1".to_owned(), 0);
    new
}

#[test]
fn storage_workers_are_evacuated_and_removed_one_at_a_time() {
    for engine in ["longhorn", "rook-ceph"] {
        let old = with_data(Some(engine), &[("w", 3)]);
        let plan = planned(&with_other_machines(&old), &built(&old));
        for (step, earlier) in [
            ("evacuate shop/w/1/storage", "create shop/w/4/worker"),
            ("read shop/w/1/storage", "evacuate shop/w/1/storage"),
            ("drain shop/w/1/worker", "read shop/w/1/storage"),
            ("delete shop/w/1", "drain shop/w/1/worker"),
            ("delete shop/w/1/storage", "delete shop/w/1"),
            ("evacuate shop/w/2/storage", "delete shop/w/1/storage"),
            ("evacuate shop/w/3/storage", "delete shop/w/2"),
        ] {
            assert_requires(&plan, step, earlier);
        }
        // 60 GiB at 125 MB/s.
        let wait = find_step(&plan, "read shop/w/1/storage");
        assert_eq!(wait.expected.as_secs(), 525);
        let last = data_effect(&plan, "delete shop/w/3");
        assert_eq!(last.tolerance, plan.data_tolerance);
        assert!(last.lost.is_empty(), "{:?}", last.lost);
        assert_eq!(plan.data_tolerance.as_ref().unwrap().durable, 2);
    }
}

#[test]
fn machine_with_a_local_volume_stays_until_the_manifest_allows_its_loss() {
    let old = with_data(None, &[("w", 2)]);
    let mut new = with_other_machines(&old);
    let plan = planned(&new, &built(&old));
    assert_eq!(removed(&plan), ["shop/w/2"]);
    assert_eq!(
        block_reason(&plan, "shop/w/1"),
        "cannot be removed: moving default/data-db-0 to another node stops all pods of a workload for about 15s; \
         to accept that, add the PersistentVolumeClaims to spec.volumes.mayInterrupt"
    );
    assert!(!titles(&plan).contains(&"drain shop/w/1/worker".to_owned()));
    for name in ["w/1", "default/data-db-0"] {
        new.spec.volumes.may_lose = vec![name.to_owned()];
        let plan = planned(&new, &built(&old));
        let delete = data_effect(&plan, "delete shop/w/1");
        assert_eq!(delete.lost, ["default/data-db-0"]);
    }
}

#[test]
fn plan_names_lost_local_volumes_before_and_after_the_repair() {
    let manifest = with_data(None, &[("w", 2)]);
    let lost = |observed: &Observation| planned(&manifest, observed).lost_volumes;
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", Some(MachineState::Stopped));
    assert_eq!(lost(&observed), []);
    break_machine(&mut observed, "w/1", None);
    let reason = &lost(&observed)[0].reason;
    assert_contains(reason, "gone, with the data of default/data-db-0");
    break_provider(&mut observed, "a");
    assert_eq!(lost(&observed), []);

    let mut repaired = built(&manifest);
    let data = &mut view(&mut repaired).data;
    data.stranded.insert(data.volumes[0].name.clone());
    let reason = &lost(&repaired)[0].reason;
    assert_contains(reason, "default/data-db-0 do not start");
    view(&mut repaired).data.volumes[0].claims.clear();
    assert_eq!(lost(&repaired), []);
}

#[test]
fn old_workers_that_are_cut_off_keep_their_replicas() {
    let old = with_data(Some("longhorn"), &[("w", 3)]);
    let mut observed = built(&old);
    break_machine(&mut observed, "w/1", Some(MachineState::Running));
    break_machine(&mut observed, "w/2", Some(MachineState::Running));
    break_machine(&mut observed, "w/3", Some(MachineState::Stopped));
    let mut new = old.clone();
    new.spec.node_pools[1].name = "big".to_owned();
    new.spec.node_pools[1].image = Some("newer".to_owned());
    let plan = planned(&new, &observed);
    assert_eq!(removed(&plan), [""; 0]);
    assert!(block_reason(&plan, "shop/w/2").contains("last replica"));
    // The machine's replica can move only while the machine is running.
    at(&plan, "start shop/w/3");
}

#[test]
fn ready_node_is_drained_although_ssh_does_not_respond() {
    let old = with_data(None, &[("w", 2)]);
    let mut observed = built(&old);
    let refused = retryable("connection refused");
    observed.machines.insert(id("w/2"), Err(refused));
    let plan = planned(&with_data(None, &[("w", 1)]), &observed);
    assert_requires(&plan, "delete shop/w/2", "drain shop/w/2/worker");
}

#[test]
fn lost_workers_with_replicas_are_replaced_one_at_a_time_and_forgotten_first() {
    let manifest = with_data(Some("longhorn"), &[("w", 3)]);
    let mut observed = built(&manifest);
    lose(&mut observed, "w/1");
    lose(&mut observed, "w/2");
    let plan = planned(&manifest, &observed);
    assert_eq!(removed(&plan), ["shop/w/1"]);
    assert_eq!(
        block_reason(&plan, "shop/w/2"),
        "the node has volume replicas, so it will be replaced after shop/w/1"
    );
    assert_requires(&plan, "delete shop/w/1/storage", "delete shop/w/1");
    assert_requires(&plan, "create shop/w/1", "delete shop/w/1/storage");
    assert_requires(&plan, "read shop/storage", "create shop/w/1/worker");
}

#[test]
fn lost_worker_with_the_last_replica_is_blocked() {
    let mut manifest = with_data(Some("longhorn"), &[("w", 3)]);
    manifest.spec.repair.max_unhealthy = 3;
    let mut observed = built(&manifest);
    lose(&mut observed, "w/1");
    lose(&mut observed, "w/2");
    // Kubernetes has not noticed the loss of the third worker yet.
    let ClusterView { nodes, data, .. } = view(&mut observed).clone();
    break_machine(&mut observed, "w/3", Some(MachineState::Stopped));
    (view(&mut observed).nodes, view(&mut observed).data) = (nodes, data);
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), ["start shop/w/3", "await shop/w/3"]);
    assert!(
        block_reason(&plan, "shop/w/1")
            .starts_with("cannot be replaced: the node has the last replica of")
    );
}

#[test]
fn lost_worker_is_blocked_while_its_replicas_are_unknown() {
    let mut manifest = with_data(Some("rook-ceph"), &[("w", 3)]);
    let mut observed = built(&manifest);
    lose(&mut observed, "w/1");
    view(&mut observed).data.unread = Some("no answer".to_owned());
    let plan = planned(&manifest, &observed);
    assert!(block_reason(&plan, "shop/w/1").contains("cannot be read (no answer)"));
    observed.cluster = Some(Err(retryable("no leader")));
    let plan = planned(&manifest, &observed);
    assert!(block_reason(&plan, "shop/w/1").contains("may have the last replica"));
    manifest.spec.volumes.may_lose = vec!["w/1".to_owned()];
    assert_eq!(removed(&planned(&manifest, &observed)), ["shop/w/1"]);
}

#[test]
fn storage_keeps_the_last_replicas_of_machines_that_are_not_listed() {
    let manifest = with_data(Some("longhorn"), &[("w", 3)]);
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", None);
    break_machine(&mut observed, "w/2", None);
    let plan = planned(&manifest, &observed);
    assert_requires(&plan, "create shop/w/1", "delete shop/w/1/storage");
    assert_requires(&plan, "create shop/w/2", "delete shop/w/2/storage");
    break_machine(&mut observed, "w/3", None);
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(
        block_reason(&plan, "shop/w/3").starts_with("the machine is gone, and cannot be recreated")
    );
}

#[test]
fn worker_is_not_recreated_before_longhorn_can_forget_it() {
    let manifest = with_data(Some("longhorn"), &[("w", 3)]);
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", None);
    view(&mut observed).data.unread = Some("no answer".to_owned());
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
    observed.cluster = Some(Err(retryable("no leader")));
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(
        block_reason(&plan, "shop/w/1")
            .starts_with("will be created once the cluster is reachable")
    );
}

#[test]
fn interrupted_removal_is_finished_or_undone_in_the_storage() {
    let four = with_data(Some("longhorn"), &[("w", 4)]);
    let mut observed = built(&four);
    view(&mut observed).data.nodes[3].evacuating = true;
    assert_eq!(
        titles(&planned(&four, &observed)),
        ["update shop/w/4/storage"]
    );

    let three = with_data(Some("longhorn"), &[("w", 3)]);
    let nodes = view(&mut observed).data.nodes.clone();
    let mut observed = built(&three);
    view(&mut observed).data.nodes = nodes;
    assert_eq!(
        titles(&planned(&three, &observed)),
        ["delete shop/w/4/storage"]
    );
}

#[test]
fn upgrade_drains_one_worker_with_replicas_at_a_time_across_pools() {
    let old = with_data(Some("rook-ceph"), &[("x", 1), ("y", 1), ("z", 1)]);
    let plan = planned(&upgraded(&old), &built(&old));
    assert_requires(&plan, "drain shop/y/1/worker", "update shop/x/1/worker");
    assert_requires(&plan, "drain shop/z/1/worker", "update shop/y/1/worker");
    let drain = data_effect(&plan, "drain shop/z/1/worker");
    assert_eq!(drain.tolerance.as_ref().unwrap().writable, 0);
}

#[test]
fn upgrade_stops_no_writes_unless_the_manifest_allows_it() {
    let old = with_data(Some("rook-ceph"), &[("w", 3)]);
    let mut observed = built(&old);
    break_machine(&mut observed, "w/3", Some(MachineState::Running));
    let mut new = upgraded(&old);
    let plan = planned(&new, &observed);
    assert!(block_reason(&plan, "shop/w/1/worker").contains("would not be writable"));
    assert!(!titles(&plan).contains(&"drain shop/w/1/worker".to_owned()));
    new.spec.volumes.may_interrupt = vec!["w/1".to_owned()];
    let plan = planned(&new, &observed);
    let drain = data_effect(&plan, "drain shop/w/1/worker");
    assert_eq!(drain.interrupted, ["Ceph's monitors", "default/data-db-0"]);

    // A local volume is left to the disruption budget of its pod.
    let local = with_data(None, &[("w", 1)]);
    let plan = planned(&upgraded(&local), &built(&local));
    at(&plan, "drain shop/w/1/worker");
}

#[test]
fn upgrade_does_not_start_if_a_control_plane_cannot_be_drained() {
    let mut old = with_data(Some("rook-ceph"), &[("w", 2)]);
    old.spec.node_pools[0].roles.push(Role::Worker);
    let mut observed = built(&old);
    let plan = planned(&upgraded(&old), &observed);
    at(&plan, "drain shop/cp/1/control-plane");
    break_machine(&mut observed, "w/2", Some(MachineState::Running));
    let plan = planned(&upgraded(&old), &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(block_reason(&plan, "shop/w/1/host").starts_with("shop/cp/1 cannot be drained"));
    assert!(block_reason(&plan, "shop/w/1/host").ends_with("set the version back for now"));
    let left = planned(&old, &observed).blocked;
    assert!(
        left.iter()
            .all(|it| it.resource.machine().as_str() == "shop/w/2"),
        "{left:?}"
    );
    let mut new = upgraded(&old);
    new.spec.volumes.may_interrupt = vec!["cp/1".to_owned()];
    let plan = planned(&new, &observed);
    at(&plan, "drain shop/cp/1/control-plane");
}

#[test]
fn cluster_does_not_converge_while_its_storage_cannot_provision_a_volume() {
    let manifest = with_data(Some("rook-ceph"), &[("w", 3)]);
    let mut observed = built(&manifest);
    view(&mut observed).data.unusable = Some("no OSD".to_owned());
    let plan = planned(&manifest, &observed);
    assert_eq!(
        block_reason(&plan, "shop/storage"),
        "the storage cannot provision a volume: no OSD"
    );
    view(&mut observed).storage = None;
    let plan = planned(&manifest, &observed);
    assert_requires(&plan, "read shop/storage", "create shop/storage");
    assert_eq!(plan.steps[1].until, Some(WaitCondition::StorageUsable));
}

#[test]
fn another_storage_engine_is_refused() {
    let old = with_data(Some("longhorn"), &[("w", 3)]);
    let new = with_data(Some("rook-ceph"), &[("w", 3)]);
    let preview = Preview::of(&Arc::new(new.clone()), &built(&old)).unwrap();
    assert_eq!(preview.plan.steps, []);
    assert_eq!(
        preview.refused,
        quorate_model::fixed_settings::changed_fixed_settings(&old, &new)
    );
    assert_eq!(
        preview.refused[0].to_string(),
        "spec.storage.engine is longhorn in the running cluster and cannot be changed to rook-ceph"
    );
}

#[test]
fn remains_of_a_machine_are_replaced_under_its_name() {
    let manifest = with_data(Some("longhorn"), &[("w", 3)]);
    let mut observed = built(&manifest);
    break_machine(&mut observed, "w/1", Some(MachineState::Error));
    let listed = observed.providers.values_mut().flatten().flatten();
    listed
        .filter(|it| it.state == MachineState::Error)
        .for_each(|it| it.fingerprint = 0);
    let plan = planned(&manifest, &observed);
    assert_requires(&plan, "create shop/w/1", "delete shop/w/1/storage");
}

/// The manifest that replaces three workers, and a cluster that has both them and their successors.
fn halfway(storage: Option<&str>) -> (Manifest, Observation) {
    let new = with_other_machines(&with_data(storage, &[("w", 3)]));
    let mut observed = built(&with_data(storage, &[("w", 6)]));
    let mut bigger = new.clone();
    bigger.spec.node_pools[1].count = Some(6);
    let made = built(&bigger);
    let is_new = |id: &ResourceId| ["shop/w/4", "shop/w/5", "shop/w/6"].contains(&id.as_str());
    let lists = observed.providers.values_mut().flatten();
    for listed in lists.flatten().filter(|listed| is_new(&listed.id)) {
        let mut all = made.listed().map(|(_, made)| made);
        listed.fingerprint = all.find(|made| made.id == listed.id).unwrap().fingerprint;
    }
    (new, observed)
}

#[test]
fn old_worker_stays_if_its_successor_has_stopped_while_it_joined() {
    for (parts, removals) in [(&["host"][..], 2), (&["host", "worker"], 3)] {
        let (new, mut observed) = halfway(None);
        view(&mut observed).data.volumes.clear();
        break_machine(&mut observed, "w/4", Some(MachineState::Stopped));
        let made = parts.iter().map(|it| ResourceId::new("shop/w/4").child(it));
        observed.history.created.extend(made);
        let plan = planned(&new, &observed);
        assert_eq!(removed(&plan).len(), removals, "{parts:?}");
    }
}

#[test]
fn successor_stays_when_an_old_machine_stops_or_is_gone() {
    for state in [Some(MachineState::Stopped), None] {
        let (new, mut observed) = halfway(Some("longhorn"));
        break_machine(&mut observed, "w/1", state);
        let plan = planned(&new, &observed);
        let expected = ["shop/w/1", "shop/w/2", "shop/w/3"];
        assert_eq!(removed(&plan), expected[usize::from(state.is_none())..]);
        assert!(!titles(&plan).contains(&"create shop/w/1".to_owned()));
    }
}
