//! Longer round-trip times change the timing of a running etcd cluster, one member at a time.

use super::*;
use crate::quorum::MemberChange;
use quorate_model::catalog::{COLUMNS, read_distances};
use quorate_model::resource::ResourceSpec;

/// Returns the manifest with a measured round-trip time between two of its control plane nodes.
fn with_round_trip(manifest: &Manifest, ms: u32) -> Manifest {
    let row = format!("hetzner,fsn1,aws,eu-central-1,{ms},0.2,p50,2026-11-22,measured,measured");
    let mut manifest = manifest.clone();
    manifest.spec.distances = read_distances(&format!("{COLUMNS}\n{row}\n")).unwrap();
    manifest
}

#[test]
fn longer_round_trip_updates_etcd_members_one_by_one() {
    let old = three_clouds();
    let mut observed = built_cluster(&old);
    for ms in [1, 40, 100] {
        let same = plan(&desired(&with_round_trip(&old, ms)), &observed);
        assert_eq!(
            titles(&same),
            [""; 0],
            "{ms} ms: the defaults are good enough"
        );
    }
    let far = with_round_trip(&old, 130);
    let plan = run(&desired(&far), &mut observed);
    let mut updates = Vec::new();
    for (at, step) in (0..).zip(&plan.steps) {
        let spec = step.desired.as_ref().map(|resource| &resource.spec);
        match (step.verb, spec) {
            (
                Verb::Update,
                Some(ResourceSpec::EtcdMember {
                    heartbeat_ms: 150,
                    election_ms: 1_500,
                    ..
                }),
            ) => updates.push(at),
            (Verb::MoveLeader, _) => {}
            (verb, _) => panic!("{verb} {}", step.resource),
        }
    }
    assert_eq!(updates.len(), 3, "{:#?}", titles(&plan));
    for pair in updates.windows(2) {
        let step = &plan.steps[pair[1] as usize];
        assert!(step.after.contains(&pair[0]), "{:#?}", titles(&plan));
        assert!(matches!(step.change, Some(MemberChange::Restart(_))));
    }
    assert_eq!(remaining(&desired(&far), &observed), [""; 0]);
}

#[test]
fn joined_worker_is_blocked_with_the_right_reason() {
    let manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    let error = retryable("no leader");
    observed.cluster = Some(Err(error));
    let reasons = |observed: &Observation| -> Vec<_> {
        let plan = plan(&desired(&manifest), observed);
        let workers = plan.blocked.iter();
        let workers = workers.filter(|blocked| blocked.resource.as_str().ends_with("/worker"));
        workers.map(|blocked| blocked.reason.clone()).collect()
    };
    assert_eq!(reasons(&observed), [""; 0], "they are as desired");
    for host in observed.machines.values_mut().flatten() {
        for (kind, fingerprint) in &mut host.installed {
            if *kind == Kind::Worker {
                *fingerprint ^= 1;
            }
        }
    }
    let changed = reasons(&observed);
    assert!(!changed.is_empty());
    assert!(
        changed
            .iter()
            .all(|why| why.starts_with("the node has joined")),
        "{changed:?}"
    );
    for host in observed.machines.values_mut().flatten() {
        host.installed.retain(|(kind, _)| *kind != Kind::Worker);
    }
    let absent = reasons(&observed);
    assert_eq!(absent.len(), changed.len());
    assert!(
        absent.iter().all(|why| why.ends_with("cannot join")),
        "{absent:?}"
    );
}
