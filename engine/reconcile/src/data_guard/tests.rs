//! Tests of the rule for volume replicas: individual cases, and an exhaustive check of all small volumes.

use super::*;
use crate::tests::ready_node;
use Disruption::{Destroy, Evacuate, Forget, Interrupt};
use VolumeSystem::{Ceph, CephMonitors, Local, Longhorn};
use quorate_manifest::manifest::VolumeConsent;
use quorate_model::call::{NodeView, StorageNodeView, VolumeReplicaView};

pub(crate) fn worker(number: usize) -> ResourceId {
    ResourceId::new(format!("shop/w/{number}"))
}

/// A cluster with one volume, for the claim `shop/db`. Each letter is a worker, numbered from 1, whose replica is
/// `G`ood, `R`ebuilding or `U`nknown. `x` is a replica on a node that is not ready, `d` a healthy one on a drained
/// node, and `-` a worker without a replica.
pub(crate) fn cluster(
    system: VolumeSystem,
    (desired, needed): (u32, u32),
    workers: &str,
) -> ClusterView {
    let mut view = ClusterView::default();
    let mut replicas = Vec::new();
    for (at, letter) in workers.chars().enumerate() {
        let machine = worker(at + 1);
        let state = match letter {
            'G' | 'd' => Some(VolumeReplicaState::Good),
            'R' => Some(VolumeReplicaState::Rebuilding),
            'U' | 'x' => Some(VolumeReplicaState::Unknown),
            _ => None,
        };
        replicas.extend(state.map(|state| VolumeReplicaView {
            machine: machine.clone(),
            state,
        }));
        view.data.nodes.push(StorageNodeView {
            machine: machine.clone(),
            evacuating: false,
            in_use: None,
        });
        view.nodes.push(NodeView {
            ready: letter != 'x',
            schedulable: letter != 'd',
            drained: letter == 'd',
            ..ready_node(machine)
        });
    }
    view.data.volumes.push(VolumeView {
        system,
        name: "pvc-1".to_owned(),
        claims: vec!["shop/db".to_owned()],
        bytes: 1 << 30,
        desired,
        needed,
        unused: false,
        replicas,
    });
    view
}

fn verdict(view: &ClusterView, disruption: Disruption, approval: &VolumeConsent) -> &'static str {
    match DataGuard::of(view).allow(&worker(1), disruption, approval) {
        Ok(accepted) if !accepted.lost.is_empty() => "lost",
        Ok(accepted) if !accepted.interrupted.is_empty() => "interrupted",
        Ok(_) => "yes",
        Err(DataRefusal::Unreadable(_)) => "unread",
        Err(DataRefusal::LastReplica(_) | DataRefusal::OnlyReplica(_)) => "last",
        Err(DataRefusal::DatabaseReplica(_) | DataRefusal::Database(..)) => "database",
        Err(DataRefusal::Unwritable { .. }) => "unwritable",
        Err(DataRefusal::Rebuilding(_)) => "wait",
        Err(DataRefusal::AwaitsMove(_)) => "move",
    }
}

#[test]
fn guard_decides_for_the_first_worker() {
    let none = VolumeConsent::default();
    // Interrupt, evacuate, destroy.
    for (system, sizes, workers, expected) in [
        (Longhorn, (3, 1), "GGG", ["yes", "yes", "yes"]),
        (Longhorn, (3, 1), "GGx", ["yes", "yes", "yes"]),
        (Longhorn, (3, 1), "GGR", ["wait", "yes", "wait"]),
        (Longhorn, (3, 1), "GRx", ["wait", "yes", "last"]),
        (Longhorn, (3, 1), "Gxx", ["unwritable", "yes", "last"]),
        (Longhorn, (3, 1), "GUU", ["unwritable", "yes", "last"]),
        (Longhorn, (3, 1), "Gdd", ["unwritable", "yes", "unwritable"]),
        (Longhorn, (3, 1), "xdx", ["yes", "yes", "yes"]),
        (Longhorn, (3, 1), "ddx", ["yes", "yes", "yes"]),
        (Longhorn, (3, 1), "dxx", ["unwritable", "yes", "last"]),
        (Longhorn, (3, 1), "xxx", ["yes", "last", "last"]),
        (Longhorn, (3, 1), "xGx", ["yes", "yes", "yes"]),
        (Longhorn, (3, 1), "Rxx", ["yes", "last", "last"]),
        (Longhorn, (3, 1), "-xx", ["yes", "yes", "yes"]),
        (Longhorn, (1, 1), "G--", ["unwritable", "yes", "last"]),
        (Longhorn, (1, 0), "G--", ["yes", "yes", "last"]),
        (Ceph, (3, 2), "GGG", ["yes", "yes", "yes"]),
        (Ceph, (3, 2), "GGx", ["unwritable", "yes", "unwritable"]),
        (Ceph, (3, 2), "UGx", ["unwritable", "yes", "unwritable"]),
        (Ceph, (3, 2), "GGR", ["wait", "yes", "wait"]),
        (Ceph, (3, 2), "xGx", ["yes", "yes", "yes"]),
        (Ceph, (3, 2), "xGR", ["yes", "yes", "wait"]),
        (CephMonitors, (3, 2), "GGG", ["yes", "yes", "yes"]),
        (
            CephMonitors,
            (3, 2),
            "GGx",
            ["unwritable", "unwritable", "unwritable"],
        ),
        (CephMonitors, (3, 2), "xGx", ["yes", "last", "last"]),
        (Local, (1, 0), "G", ["yes", "last", "last"]),
        (Local, (1, 0), "x", ["yes", "last", "last"]),
    ] {
        let view = cluster(system, sizes, workers);
        let found = [Interrupt, Evacuate, Destroy].map(|step| verdict(&view, step, &none));
        assert_eq!(found, expected, "{system:?} {sizes:?} {workers}");
    }
}

#[test]
fn storage_never_forgets_the_last_replica_of_a_replicated_volume() {
    let none = VolumeConsent::default();
    let forget = |system, workers| verdict(&cluster(system, (3, 1), workers), Forget, &none);
    assert_eq!(forget(Longhorn, "xxx"), "last");
    assert_eq!(forget(Longhorn, "xGR"), "yes");
    assert_eq!(forget(Longhorn, "xdx"), "yes");
    assert_eq!(forget(Local, "x"), "yes");
}

#[test]
fn unused_volume_of_unknown_size_keeps_a_machine_that_exists_and_none_that_is_gone() {
    let mut view = cluster(Ceph, (1, 1), "x");
    view.data.volumes[0].unused = true;
    let found = [Destroy, Forget].map(|step| verdict(&view, step, &VolumeConsent::default()));
    assert_eq!(found, ["last", "yes"]);
    assert_eq!(DataGuard::of(&view).tolerance(), None);
}

/// For any states of the replicas: an allowed destruction leaves a healthy replica on a running node, and no allowed
/// step leaves a writable volume with fewer replicas than it needs.
#[test]
fn allowed_steps_keep_every_small_volume() {
    let none = VolumeConsent::default();
    let letters = ['G', 'R', 'U', 'x', '-'];
    let mut allowed = 0;
    for code in 0..5usize.pow(4) {
        let workers: String = (0..4)
            .map(|at| letters[code / 5usize.pow(at) % 5])
            .collect();
        let good = |from: usize| workers[from..].matches('G').count() as u32;
        for (system, needed) in [(Longhorn, 0), (Longhorn, 1), (Ceph, 2), (CephMonitors, 2)] {
            let view = cluster(system, (3, needed), &workers);
            for step in [Interrupt, Destroy] {
                if verdict(&view, step, &none) != "yes" || workers.starts_with('-') {
                    continue;
                }
                allowed += 1;
                assert!(step != Destroy || good(1) > 0, "{system:?} {workers}");
                assert!(
                    good(0) < needed || good(1) >= needed,
                    "{system:?} {workers}"
                );
            }
        }
    }
    assert!(allowed > 1_000, "{allowed}");
}

#[test]
fn only_a_name_of_the_machine_or_the_volume_overrides() {
    let view = cluster(Longhorn, (3, 1), "Gxx");
    let both = |lose: &str, interrupt: &str| {
        let approval = VolumeConsent {
            may_lose: vec![lose.to_owned()],
            may_interrupt: vec![interrupt.to_owned()],
        };
        [Interrupt, Destroy].map(|step| verdict(&view, step, &approval))
    };
    for name in ["w/1", "shop/w/1", "shop/db", "shop/d*", "shop/*", "pvc-1"] {
        assert_eq!(both(name, ""), ["interrupted", "lost"], "{name}");
        assert_eq!(both("", name), ["interrupted", "last"], "{name}");
    }
    for name in [
        "w/2", "w/*", "w", "*", "s*", "db", "shop/d", "other/*", "pvc-*",
    ] {
        assert_eq!(both(name, name), ["unwritable", "last"], "{name}");
    }
    // A Ceph pool can back many claims.
    let mut pool = cluster(Ceph, (3, 2), "Gxx");
    pool.data.volumes[0].claims.push("shop/queue".to_owned());
    let approval = VolumeConsent {
        may_lose: vec!["shop/db".to_owned()],
        ..VolumeConsent::default()
    };
    assert_eq!(verdict(&pool, Destroy, &approval), "last");
}

#[test]
fn unreadable_storage_counts_as_a_last_replica_on_each_of_its_nodes() {
    let none = VolumeConsent::default();
    let mut view = cluster(Ceph, (3, 2), "---");
    view.data.unread = Some("ceph does not answer".to_owned());
    for step in [Interrupt, Evacuate, Destroy, Forget] {
        assert_eq!(verdict(&view, step, &none), "unread", "{step:?}");
    }
    assert_eq!(DataGuard::of(&view).tolerance(), None);
    let approval = VolumeConsent {
        may_lose: vec!["w/1".to_owned()],
        ..VolumeConsent::default()
    };
    assert_eq!(verdict(&view, Destroy, &approval), "lost");
    view.data.nodes.remove(0);
    assert_eq!(verdict(&view, Destroy, &none), "yes");
}

#[test]
fn evacuation_finishes_when_replicas_have_moved_and_the_storage_agrees() {
    let left = |view: &ClusterView| DataGuard::of(view).pending_evacuation(&worker(1));
    let moving = Some("replicas of shop/db have to move".to_owned());
    assert_eq!(left(&cluster(Ceph, (3, 2), "GGGR")), moving);
    assert_eq!(left(&cluster(Ceph, (3, 2), "xGG-")), moving);
    assert_eq!(left(&cluster(Local, (1, 0), "G")), None);
    let mut moved = cluster(Ceph, (3, 2), "GGGG");
    assert_eq!(left(&moved), None);
    moved.data.nodes[0].in_use = Some("osd.0 is not safe to destroy".to_owned());
    assert_eq!(left(&moved), moved.data.nodes[0].in_use);
    moved.nodes[0].ready = false;
    assert_eq!(left(&moved), None);
}

#[test]
fn tolerance_is_that_of_the_weakest_volume() {
    let tolerance = |view: &ClusterView| {
        DataGuard::of(view)
            .tolerance()
            .map(|it| (it.writable, it.durable))
    };
    assert_eq!(tolerance(&cluster(Longhorn, (3, 1), "GGG")), Some((2, 2)));
    assert_eq!(tolerance(&cluster(Ceph, (3, 2), "GGGG")), Some((1, 2)));
    assert_eq!(tolerance(&cluster(Ceph, (3, 2), "GRx")), Some((-1, 0)));
    assert_eq!(tolerance(&cluster(Local, (1, 0), "G")), None);
    let mut two = cluster(Longhorn, (3, 1), "GGG");
    let mut weak = cluster(Longhorn, (3, 1), "GGR").data.volumes.remove(0);
    weak.claims = vec!["shop/queue".to_owned()];
    two.data.volumes.push(weak);
    let found = DataGuard::of(&two).tolerance().unwrap();
    assert_eq!(
        (found.weakest.as_str(), found.good, found.writable),
        ("shop/queue", 2, 1)
    );
}

#[test]
fn advice_of_refusals_helps_with_each_name_that_it_offers() {
    use super::databases::tests::database;
    let mut unread = cluster(Ceph, (3, 2), "GGG");
    unread.data.unread = Some("ceph does not answer".to_owned());
    for (view, step, field) in [
        (cluster(Longhorn, (3, 1), "Gxx"), Destroy, "mayLose"),
        (cluster(Ceph, (3, 2), "GGx"), Interrupt, "mayInterrupt"),
        (cluster(Ceph, (3, 2), "GGx"), Destroy, "mayInterrupt"),
        (database("CPC"), Destroy, "mayLose"),
        (database("CPx"), Interrupt, "mayInterrupt"),
        (database("RPx"), Destroy, "mayLose"),
        (unread, Destroy, "mayLose"),
    ] {
        let allow = |approval| DataGuard::of(&view).allow(&worker(1), step, &approval);
        let advice = allow(VolumeConsent::default())
            .unwrap_err()
            .with_remedy(&worker(1));
        assert!(
            advice.contains("add w/1") && advice.contains(field),
            "{advice}"
        );
        let claim = advice
            .contains("or the PersistentVolumeClaims")
            .then_some(&*view.data.volumes[0].claims[0]);
        for name in claim.into_iter().chain(["w/1"]) {
            let approval = serde_json::from_value(serde_json::json!({field: [name]})).unwrap();
            assert_eq!(allow(approval).err(), None, "{name}: {advice}");
        }
    }
}
