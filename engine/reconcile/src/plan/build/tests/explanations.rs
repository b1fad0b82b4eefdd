//! A plan explains what it does: the fields that updates change, and its overview.

use super::*;
use crate::engine::earlier_states;
use crate::plan::{PlanOverview, name_differences};

/// The plan for a change of the three-clouds manifest, and its overview. The old manifest is not the last known one.
pub(super) fn explained(change: impl FnOnce(&mut Manifest)) -> (Plan, PlanOverview) {
    let (old, mut new) = (three_clouds(), three_clouds());
    change(&mut new);
    let observed = built(&old);
    let mut plan = planned(&new, &observed);
    let fingerprint = plan.fingerprint();
    let earlier = earlier_states(&[new, old].map(Arc::new), &observed);
    name_differences(&mut plan, &earlier, &observed);
    assert_eq!(plan.fingerprint(), fingerprint);
    let overview = PlanOverview::of(&plan, &earlier, &observed);
    (plan, overview)
}

#[test]
fn updates_name_their_fields_with_old_and_new_values() {
    let (plan, overview) = explained(|new| {
        let spec = &mut new.spec;
        spec.kubernetes.as_mut().unwrap().cert_sans = vec!["k8s.example.com".to_owned()];
        spec.node_pools[3]
            .labels
            .insert("tier".to_owned(), "gold".to_owned());
        spec.load_balancers[1].listeners[0].target_port = Some(31443);
        spec.dns[0].ttl = quorate_manifest::units::Duration(Span::from_secs(30));
        spec.storage.as_mut().unwrap().replicas = 2;
    });
    for (id, change) in [
        ("control-aws/1/control-plane", "names +k8s.example.com"),
        ("rack/1/worker", "labels.tier base -> gold"),
        (
            "lb-htz/1/balancer",
            "forwards[web/https].target_port 30443 -> 31443",
        ),
        ("storage", "replicas 3 -> 2"),
    ] {
        let reason = &plan.steps[at(&plan, &format!("update shop/{id}"))].reason;
        assert_eq!(*reason, format!("differs from the manifest: {change}"));
    }
    let name = plan.steps.iter().find(|step| step.kind == Kind::RecordSet);
    assert!(name.unwrap().reason.ends_with("ttl_s 60 -> 30"), "{name:?}");
    assert_eq!(
        overview.sentences(),
        [
            "No machines are created or deleted.",
            "No step is irreversible."
        ]
    );
}

#[test]
fn another_system_disk_replaces_machines_as_another_image_does() {
    let size = Some(quorate_manifest::units::Bytes(100 << 30));
    // A control plane node and a worker node with volume replicas, both at AWS.
    for pool in [1, 5] {
        let (resized, _) = explained(|new| new.spec.node_pools[pool].system_disk = size);
        let (replaced, _) = explained(|new| new.spec.node_pools[pool].image = Some("b".to_owned()));
        assert!(!resized.steps.is_empty());
        assert_eq!(titles(&resized), titles(&replaced));
    }
    let (at_hetzner, _) = explained(|new| new.spec.node_pools[4].system_disk = size);
    assert!(at_hetzner.steps.is_empty());
}

#[test]
fn overview_has_the_types_of_new_and_old_machines() {
    let (_, overview) =
        explained(|new| new.spec.node_pools[4].machine_type = Some("cx53".to_owned()));
    assert_eq!(
        overview.sentences(),
        [
            "Creates 2 machines: 2 cx53 in workers-htz.",
            "Deletes 2 machines: 2 cx43 in workers-htz.",
            "Volume replicas move away from shop/workers-htz/1 and shop/workers-htz/2.",
            "4 steps cannot be undone: delete shop/workers-htz/1, delete shop/workers-htz/1/storage, \
             delete shop/workers-htz/2 and 1 more.",
        ]
    );
}
