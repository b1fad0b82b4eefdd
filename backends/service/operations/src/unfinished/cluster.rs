//! The unfinished operations that an observation shows.

use super::OperationKind::{Addon, CaRotation, CertificateRenewal, VolumeMove, VolumeRestore};
use super::{CommandLine, UnfinishedOperation};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::list_names;
use quorate_model::call::{CaRotationStage, MovePhase, VolumeGroupView};
use quorate_model::observation::Observation;
use std::collections::BTreeSet;

/// The operations that the nodes and the cluster record. This function does not report unreachable nodes or an
/// unreachable cluster.
pub fn observed(
    observation: &Observation,
    manifest: &Manifest,
    command: CommandLine<'_>,
) -> Vec<UnfinishedOperation> {
    let mut cas = observation
        .machines
        .values()
        .flatten()
        .filter_map(|it| it.cas);
    let rotation = cas.any(|it| it.stage != CaRotationStage::Alone).then(|| {
        let what = "the rotation of the cluster's CAs; nodes still trust the old CAs".to_owned();
        UnfinishedOperation::new(CaRotation, what, command("apply"))
    });
    let renewals = (observation.machines.iter())
        .filter(|(_, report)| report.as_ref().is_ok_and(|it| it.is_renewing))
        .map(|(machine, _)| {
            let what = format!("the renewal of the certificates of {machine}");
            UnfinishedOperation::new(CertificateRenewal, what, command("apply"))
        });
    let groups = observation
        .cluster()
        .into_iter()
        .flat_map(|it| &it.data.volume_groups);
    let claims = observation
        .cluster()
        .into_iter()
        .flat_map(|it| &it.data.backups.restoring);
    let restores = claims.map(|claim| {
        let what = format!("the restore of {claim}, which may have no PersistentVolume");
        UnfinishedOperation::new(
            VolumeRestore,
            what,
            format!("{} {claim} --in-place", command("volume restore")),
        )
    });
    groups
        .filter_map(|group| volume_move(group, command))
        .chain(restores)
        .chain(rotation)
        .chain(renewals)
        .chain(addons(observation, manifest, command))
        .chain(foreign_releases(observation))
        .collect()
}

fn volume_move(group: &VolumeGroupView, command: CommandLine<'_>) -> Option<UnfinishedOperation> {
    let moving = group.moving.as_ref()?;
    let state = match moving.phase {
        MovePhase::Copying => "the data is being copied",
        MovePhase::Stopping | MovePhase::Syncing | MovePhase::Binding => {
            "its pods cannot start until the move continues"
        }
        MovePhase::Starting => "the previous copy stays until its pods are Ready",
    };
    let what = format!(
        "the move of {} from {} to {}; {state}",
        group.names(),
        group.machine,
        moving.target
    );
    Some(UnfinishedOperation::new(VolumeMove, what, command("apply")))
}

/// The unfinished installations and upgrades of add-ons. Skips add-ons that were removed from the manifest: no command
/// finishes them, and the plan lists them as remaining.
fn addons(
    observation: &Observation,
    manifest: &Manifest,
    command: CommandLine<'_>,
) -> Option<UnfinishedOperation> {
    let view = &observation.cluster()?.addons;
    let builtins = manifest.spec.builtins().map(|it| it.name().to_owned());
    let declared = manifest.spec.addons.iter().map(|it| it.name.clone());
    let mut names: BTreeSet<String> = declared.chain(builtins).collect();
    if let Some(why) = view.unknown.as_ref().filter(|_| !names.is_empty()) {
        let fix = "check that the API server works, and run this command again".to_owned();
        return Some(UnfinishedOperation::unknown(
            Addon,
            "a change of an add-on",
            why,
            fix,
        ));
    }
    names.retain(|name| {
        view.installed
            .get(name)
            .is_some_and(|it| it.fingerprint.is_none())
    });
    let noun = match names.len() {
        0 => return None,
        1 => "add-on",
        _ => "add-ons",
    };
    let what = format!(
        "the installation or upgrade of the {noun} {}",
        list_names(&names)
    );
    Some(UnfinishedOperation::new(Addon, what, command("apply")))
}

/// Unfinished Helm releases that were changed outside Quorate after their add-on was ready. No plan covers them.
fn foreign_releases(observation: &Observation) -> Vec<UnfinishedOperation> {
    let Some(view) = observation.cluster().map(|it| &it.addons) else {
        return Vec::new();
    };
    let is_ready = |name: &str| {
        view.installed
            .get(name)
            .is_some_and(|it| it.fingerprint.is_some())
    };
    let unfinished = view
        .releases
        .iter()
        .filter(|(name, it)| it.is_unfinished() && is_ready(name));
    unfinished.map(|(name, it)| {
        let namespace = &it.namespace;
        UnfinishedOperation {
            kind: Addon,
            unknown: false,
            what: format!("revision {} of the Helm release {namespace}/{name} ({})", it.revision, it.status),
            command: None,
            fix: format!("unless Helm is still running, return to a working revision with `helm rollback {name} REVISION --namespace {namespace}`"),
            blocks_changes: false,
        }
    }).collect()
}
