//! Operations of the orchestrator: an upgrade, a repair, and a crash of the orchestrator during the upgrade.

use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{Kubernetes, Manifest, NodePool, Role};
use quorate_model::topology::Topology;
use serde_json::{Value, json};

pub(super) fn failures(topology: &Topology) -> Vec<Failure> {
    let mut failures = upgrades(&topology.manifest);
    // With fewer than three control plane nodes, losing one loses the quorum, so none can be replaced.
    if topology.with_role(Role::ControlPlane).count() >= 3 {
        failures.extend(replaced_control_plane(&topology.manifest));
    }
    failures
}

fn upgrades(manifest: &Manifest) -> Vec<Failure> {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let Some(version) = kubernetes.and_then(next_patch) else {
        return Vec::new();
    };
    let upgrade = json!({"at": "5s", "upgrade": version});
    let crash = json!({"do": "orchestrator.crash", "when": "changing", "at": "30s"});
    let failure = |name: &str, title: &str, faults: Vec<Value>| Failure {
        name: name.to_owned(),
        title: title.to_owned(),
        course: FailureCourse::Unnoticed,
        faults,
        changes: vec![upgrade.clone()],
    };
    vec![
        failure("upgrade", "Kubernetes upgrade", Vec::new()),
        failure(
            "orchestrator-killed",
            "Quorate killed during an upgrade",
            vec![crash],
        ),
    ]
}

/// Returns the next patch release. Its upgrade works like that of a minor release, and is valid from any version.
pub(crate) fn next_patch(kubernetes: &Kubernetes) -> Option<String> {
    let (minor, patch) = kubernetes.version.rsplit_once('.')?;
    let patch: u32 = patch.parse().ok()?;
    Some(format!("{minor}.{}", patch + 1))
}

fn replaced_control_plane(manifest: &Manifest) -> Option<Failure> {
    let pools = manifest.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.roles.contains(&Role::ControlPlane));
    let (created, existing): (Vec<&NodePool>, Vec<&NodePool>) =
        pools.partition(|pool| pool.hosts.is_empty());
    // An existing host has no provider that could destroy it.
    let target = match (created.first(), existing.is_empty()) {
        (None, _) => return None,
        (Some(_), true) => json!({"role": "control-plane", "pick": "one"}),
        (Some(pool), false) => json!({"pool": pool.name, "pick": "one"}),
    };
    Some(Failure {
        name: "control-plane-replaced".to_owned(),
        title: "control plane node lost with its disk, and replaced".to_owned(),
        course: FailureCourse::Repaired,
        faults: vec![json!({"do": "node.destroy", "where": target})],
        changes: Vec::new(),
    })
}
