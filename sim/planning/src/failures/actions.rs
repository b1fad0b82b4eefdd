//! The actions that are required after a loss.

use super::ClusterImpact;
use super::impact::{EntryPointImpact, ImpactLevel};
use crate::design::{Design, LostParts};
use crate::placement::RemainingMonitors;
use crate::recovery::{LostEtcdData, RestoreSource};
use quorate_manifest::manifest::Role;
use quorate_manifest::text::count_text;

/// The actions that the user or `quorate run` has to take while the loss lasts.
pub(super) fn required_actions(
    design: &Design,
    lost: &LostParts,
    impact: &ClusterImpact,
    etcd_data: Option<LostEtcdData>,
) -> Vec<String> {
    let mut actions = Vec::new();
    if let Some(LostEtcdData { from, .. }) = etcd_data {
        let or_restore = match from {
            RestoreSource::Snapshot => ", or restore etcd from its last snapshot",
            RestoreSource::SurvivingDisk => ", or restore etcd from the disk of a remaining member",
            RestoreSource::Nothing => "",
        };
        actions.push(format!("you: bring the lost members back{or_restore}"));
    }
    if !lost.dns.is_empty() {
        let names: Vec<&str> = lost.dns.iter().map(String::as_str).collect();
        actions.push(format!(
            "you: wait for {}, or move the DNS zone",
            names.join(", ")
        ));
    }
    actions.extend(data_actions(design, impact));
    let nodes = lost.nodes.iter().map(|at| &design.nodes()[*at]);
    let (existing, provisioned): (Vec<_>, Vec<_>) = nodes.partition(|node| node.existing.is_some());
    if !existing.is_empty() && existing.iter().any(|node| !node.roles.is_empty()) {
        actions.push("you: repair your own machines".to_owned());
    }
    let spec = &design.manifest.spec;
    let is_checked = |dns| spec.is_checked_by_orchestrator(dns);
    let mut entries = impact.api.iter().chain(&impact.ingress);
    let drops_addresses =
        entries.any(EntryPointImpact::is_partly_lost) && spec.dns.iter().any(is_checked);
    if lost.services.stops_orchestrator(spec) {
        let addresses = if drops_addresses {
            ", and DNS still returns the failed addresses"
        } else {
            ""
        };
        actions.push(format!(
            "you: start quorate run elsewhere; until then nothing is replaced{addresses}"
        ));
        return actions;
    }
    if drops_addresses {
        actions.push("quorate run: removes failed addresses from DNS".to_owned());
    }
    let has_control_plane = provisioned
        .iter()
        .any(|node| node.has_role(Role::ControlPlane));
    if !provisioned.is_empty()
        && impact
            .etcd
            .is_none_or(|etcd| etcd.level() != ImpactLevel::Down)
    {
        let what = if has_control_plane {
            "machines and etcd members"
        } else {
            "machines"
        };
        let exception = if impact.volumes.iter().any(|volume| volume.gone > 0) {
            ", except those with the last replica of a volume"
        } else {
            ""
        };
        actions.push(format!(
            "quorate run: replaces {what} if the provider's API responds{exception}"
        ));
    }
    actions
}

/// The required actions for volumes and their pods.
fn data_actions(design: &Design, impact: &ClusterImpact) -> Vec<String> {
    let mut actions = Vec::new();
    let lost_volumes = |data_lost: bool| {
        let volumes = impact
            .volumes
            .iter()
            .filter(|volume| volume.data_lost == data_lost);
        let lost_volumes: u32 = volumes.map(|volume| volume.gone).sum();
        (lost_volumes > 0).then(|| count_text(lost_volumes as usize, "volume"))
    };
    actions.extend(lost_volumes(true).map(|volumes| {
        format!("you: restore {volumes} from backups if the lost machines never come back")
    }));
    actions.extend(lost_volumes(false).map(|volumes| {
        format!(
            "you: if the lost machines never come back, give up {volumes} there, so that the \
             database makes new replicas"
        )
    }));
    let spec = &design.manifest.spec;
    let mut workloads = impact.workloads.iter().zip(&spec.workloads);
    let has_stuck_pods = workloads.any(|(pods, it)| pods.stuck > 0 && !spec.has_local_volumes(it));
    let are_blocked = has_stuck_pods
        && impact.has_quorum()
        && spec.storage.is_some()
        && !spec.moves_volumes_by_force();
    if are_blocked && spec.moves_volumes_with_fencing() {
        actions.push("quorate run: moves pods with volumes once the provider confirms that their machine is off".to_owned());
    }
    match impact.ceph_monitors.map(RemainingMonitors::level) {
        Some(ImpactLevel::Down) => {
            actions.push("you: restore the quorum of the Ceph monitors".to_owned());
        }
        _ if are_blocked => actions.push(
            "you: taint lost nodes that are off and not replaced with \
             node.kubernetes.io/out-of-service, so that pods with volumes move"
                .to_owned(),
        ),
        Some(_) | None => {}
    }
    actions
}
